#include "net/library/core.h"

#include <pthread.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <exception>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/library/closed_completion.h"
#include "net/library/endpoints.h"
#include "net/library/guarded.h"
#include "net/library/protobuf_check.h"
#include "net/library/waiter.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/simulation_events.h"
#include "net/tls/program_tls.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

using registry::HeldId;

// Counts forks on the way from the first client's process to this one.
std::atomic<uint64_t> forks = 0;

uint64_t ForksSoFar() {
  static const int watched =
      pthread_atfork(nullptr, nullptr, [] { forks.fetch_add(1); });
  static_cast<void>(watched);
  return forks.load();
}

// Until people hear for which function the end waits.
constexpr auto kPatience = std::chrono::seconds(1);

registry::ProgramOptions ProgramOptionsOf(const Settings& settings,
                                          std::vector<std::string> endpoints,
                                          bool in_memory) {
  registry::ProgramOptions options{
      .client = ClientOptionsOf(settings, std::move(endpoints)),
      .actors = {.lease = raft::Millis(settings.actor_lease_ms),
                 .host_crashes_max = settings.max_host_crashes,
                 .reports = true}};
  if (in_memory) options.client.cluster = raft::ClusterId();
  return options;
}

}  // namespace

// --------------------------------------------------------------------- Core

Core::Core(Settings settings)
    : settings_(std::move(settings)), forks_(ForksSoFar()) {
  if (const std::string why = net::WhyProtobufIsUnusable(); !why.empty()) {
    invalid_ = Problem(Code::kInvalid, "The Client cannot start: " + why + ".");
    return;
  }
  EndpointChoice choice = ChooseEndpoints(settings_.endpoints);
  if (!choice.refusal.empty()) {
    invalid_ = Problem(Code::kInvalid, choice.refusal);
    return;
  }
  if (choice.is_default) AddDefaultClient(this);
  std::vector<std::string> endpoints = std::move(choice.endpoints);
  if (endpoints.size() == 1 && MemoryCluster::IsMeant(endpoints[0])) {
    std::string trouble;
    memory_ = MemoryCluster::Open(endpoints[0], &trouble);
    if (memory_ == nullptr) {
      invalid_ =
          Problem(Code::kUnavailable,
                  "The in-memory cluster could not start: " + trouble + ".");
      return;
    }
    endpoints = {memory_->endpoint()};
  }
  invalid_ = CheckSettings(settings_, endpoints);
  if (invalid_.code != Code::kOk) return;
  net::TellSimulation(net::SimulationEvent::kSessionLease, settings_.lease_ms);
  net::TellSimulation(net::SimulationEvent::kActorLease,
                      settings_.actor_lease_ms);
  const std::string folder = TlsFolderOf(settings_);
  const absl::StatusOr<net::CallPolicy> policy =
      net::ReadCallPolicy(settings_.calls, folder);
  if (!policy.ok()) {
    invalid_ =
        Problem(Code::kInvalid, absl::StrCat(policy.status().message(), "."));
    return;
  }
  // A cluster in memory has no TLS, but its programs may require it for calls.
  const Background::Tls tls{
      .cluster_folder = memory_ == nullptr ? folder : "",
      .calls_folder = memory_ == nullptr || policy->mutual_tls ? folder : "",
      .policy = *policy};
  try {
    background_ = std::make_unique<Background>(
        ProgramOptionsOf(settings_, std::move(endpoints), memory_ != nullptr),
        ListenOf(settings_), tls,
        memory_ == nullptr ? SecretOf(settings_) : nullptr,
        [this](const Answer& what) { Report(what); });
    // It takes none of the program's signals.
    sigset_t all;
    sigfillset(&all);
    thread_ =
        StartThread("rareg-client", all,
                    [background = background_.get()] { background->Run(); });
  } catch (const std::exception&) {
    // Out of descriptors, say: told below.
  }
  if (thread_.joinable()) {
    queue_ = background_->queue();
    return;
  }
  background_.reset();
  invalid_ = Problem(
      Code::kUnavailable,
      "This raregistry::Client could not create a thread or a file descriptor. "
      "Check the limits of the process (ulimit -u and -n).");
}

Core::~Core() { Close(); }

bool Core::InForkedChild() const { return forks.load() != forks_; }

raft::Time Core::Deadline() const { return net::Now() + TimeoutOf(settings_); }

bool Core::Post(std::function<void(Background*)> work) {
  return queue_ != nullptr && queue_->Post(std::move(work));
}

// First the calls without a timeout return, because a callback may be waiting
// in one. Then the running callbacks finish, while the background thread still
// serves their requests. Then the program's names are released.
void Core::Close() {
  RemoveDefaultClient(this);
  if (closing_.exchange(true)) return;
  const LibraryWait waiting;  // the caller may be a server of another client
  // The servers get threads for their stops before the threads are finished.
  const auto ended = std::make_shared<WaiterFor<bool>>();
  if (Post([ended](Background* background) {
        background->EndWaits();
        ended->Answer(true);
      })) {
    ended->Wait();
  }
  const std::function<void()> finished = SayWhatRunsLong();
  FinishHosts();
  workers_.Finish();
  server_threads_->Drain();
  threads_.Finish();
  worker_.Finish();
  loss_threads_.Finish();
  functions_run_ = false;
  Post([deadline = Deadline()](Background* background) {
    background->Do(registry::EndProgram{deadline});
  });
  if (thread_.joinable()) thread_.join();
  finished();
  background_.reset();
  std::vector<std::function<void()>> late;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    late.swap(late_);
    closed_ = true;
  }
  for (const auto& then : late) then();
}

std::function<void()> Core::SayWhatRunsLong() {
  struct State {
    std::mutex mutex;
    std::condition_variable finished;
    bool over = false;
    std::thread says;
  };
  const auto state = std::make_shared<State>();
  sigset_t all;
  sigfillset(&all);
  state->says = StartThread("rareg-exit", all, [this, state = state.get()] {
    std::unique_lock<std::mutex> lock(state->mutex);
    if (!state->finished.wait_for(lock, kPatience,
                                  [state] { return state->over; })) {
      Post([run = functions_run_.load()](Background* background) {
        background->SayWhatRuns(run);
      });
    }
  });
  return [state] {
    {
      const std::lock_guard<std::mutex> lock(state->mutex);
      state->over = true;
      state->finished.notify_one();
    }
    if (state->says.joinable()) state->says.join();
  };
}

// Once the functions of the program have finished, Close tells it.
void Core::Report(const Answer& what) {
  std::function<void()> work = [this, what] {
    try {
      if (settings_.report && !what.bypasses_report) {
        return settings_.report(what);
      }
    } catch (...) {
      std::cerr << "raregistry: Options::report threw: " << WhatWasThrown()
                << std::endl;
    }
    std::cerr << "raregistry: ";
    PrintLine(std::cerr, what.message);
    std::cerr << std::endl;
  };
  if (!worker_.Run(work)) DoLater(std::move(work));
}

// A limit on these threads could deadlock callbacks that wait for each other.
void Core::ReportBlockedCallbacks() {
  if (net::Now() < report_blocked_at_) return;
  report_blocked_at_ = net::Now() + raft::Millis(60'000);
  Report(ManyCallbacksBlock(Threads::kCrowd));
}

bool Core::DoLater(std::function<void()> work) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!closed_) late_.push_back(std::move(work));
  return !closed_;
}

void Core::RunCallback(const std::function<void()>& work, Callbacks* of) {
  if (threads_.RunShort(work)) return;
  if (closed_) return work();
  const std::function<void()> later = of == nullptr ? work : of->Offer(work);
  if (!DoLater(later)) later();
}

void Core::RunCallback(const char* what, NameText about, Each then,
                       Answer result, Callbacks* of) {
  RunCallback(new Completion{what, std::move(about), std::move(then),
                             std::move(result)},
              of);
}

void Core::RunCallback(Completion* completion, Callbacks* of) {
  RunCallback(WorkOf(completion), of);
}

std::function<void()> Core::WorkOf(Completion* completion) {
  return [this, completion] {
    // What the function has captured ends here. On the background thread, a
    // destructor that asks the cluster would wait for itself.
    const std::unique_ptr<Completion> own(completion);
    Complete(own->what, own->about, own->result, own->then);
  };
}

void Core::Complete(const char* what, const NameText& about,
                    const Answer& result, const Each& then) {
  std::optional<ClosedCompletion> closed;
  const Answer* const passed =
      closed_ ? closed.emplace().Begin(what, about, result, &reported_retries_)
              : &result;
  if (passed == nullptr) return;
  CallGuarded(
      what, about, [this](const Answer& thrown) { Report(thrown); },
      [&] { then(*passed); });
}

std::shared_ptr<HeldState> Core::Hold(const NameText& name,
                                      const registry::Value& value,
                                      HeldId* held) {
  return Hold(std::make_shared<HeldState>(name),
              {.value = value, .deadline = Deadline()}, held);
}

std::shared_ptr<HeldState> Core::Lock(const NameText& name,
                                      const registry::Value& value,
                                      int64_t timeout_ms, HeldId* held) {
  registry::HoldName hold{.value = value,
                          .deadline = raft::Time::Never(),
                          .lock = true,
                          .waits = timeout_ms > 0};
  if (timeout_ms <= 0) {
    hold.deadline = Deadline();
  } else if (timeout_ms < kTimeoutMaxMs) {
    hold.deadline = net::Now() + raft::Millis(timeout_ms);
  }
  return Hold(std::make_shared<HeldState>(name, HeldFor::kLocking), hold, held);
}

std::shared_ptr<HeldState> Core::BeginHold(const NameText& name,
                                           const registry::Value& value,
                                           bool lock, HeldId* held) {
  return Hold(std::make_shared<HeldState>(
                  name, lock ? HeldFor::kLocking : HeldFor::kFinding),
              {.value = value,
               .deadline = raft::Time::Never(),
               .lock = lock,
               .waits = lock},
              held, /*blocks=*/false);
}

void Core::WaitThen(const std::shared_ptr<HeldState>& state, uint64_t wait,
                    Each then) {
  const bool waits = state->WaitThen(
      wait, [this, name = state->name(), of = state->callbacks(),
             then = state->callbacks()->Track(std::move(then))](
                const Answer& result) mutable {
        RunCallback("WaitThen", name, std::exchange(then, nullptr), result,
                    of.get());
      });
  if (!waits || state->token() == 0) return;
  Post([state](Background* background) { background->AwaitLease(state); });
}

std::shared_ptr<HeldState> Core::Hold(std::shared_ptr<HeldState> state,
                                      registry::HoldName hold, HeldId* held,
                                      bool blocks) {
  const NameText& name = state->name();
  if (!blocks) state->ReportFailureTo(std::bind_front(&Core::ReportEnd, this));
  Answer wrong = Check(name);
  if (wrong.code == Code::kOk) wrong = CheckValue(name, hold.value);
  std::optional<LibraryWait> waiting;
  if (wrong.code == Code::kOk && blocks && waiting.emplace().refused()) {
    wrong = TooManyWaits();
  }
  if (wrong.code != Code::kOk) {
    state->Over(std::move(wrong));
    return state;
  }
  *held = HeldId(++last_held_);
  hold.held = *held;
  hold.registry = name.registry;
  hold.kind = KindOf(name);
  hold.key = name.key;
  if (hold.lock) {
    state->GiveUpThrough(std::bind_front(&Core::GiveUpLock, this, *held));
  }
  if (!Post([hold = std::move(hold), state](Background* background) mutable {
        background->Hold(std::move(hold), state);
      })) {
    state->Over(TheClientHasEnded());
  } else if (blocks) {
    state->WaitUntilDecided();
  }
  return state;
}

void Core::Update(const HeldState& state, HeldId held, registry::Value value) {
  if (Answer wrong = CheckValue(state.name(), value); wrong.code != Code::kOk) {
    return Report(wrong);
  }
  if (state.WhyLockIsLost().has_value()) return;
  if (queue_ != nullptr) queue_->Update(held, std::move(value));
}

void Core::GiveBack(HeldId held) {
  Post([held](Background* background) { background->Release(held); });
}

Answer Core::Check(const NameText& name) const {
  if (invalid_.code != Code::kOk) return invalid_;
  return CheckName(name);
}

registry::AskAboutName Core::LookupOf(const NameText& name,
                                      raft::Time deadline) {
  return {
      .registry = name.registry,
      .kind = KindOf(name),
      .key = name.key,
      .body = registry::CallBody(std::in_place_type<registry::ReadOperation>,
                                 registry::Lookup{name.registry, name.key}),
      .deadline = deadline,
      .from_stop = HostedServer::Stopping()};
}

registry::CallResult Core::Await(BackgroundQueue::Request&& request) {
  const LibraryWait waiting;
  if (waiting.refused()) {
    return registry::Failure{registry::Error::kUnavailable,
                             std::string(kTooManyWaits)};
  }
  const auto waiter = std::make_shared<Waiter>();
  request.answered = [waiter](registry::CallResult&& result) {
    waiter->Answer(std::move(result));
  };
  queue_->Ask(std::move(request));
  return waiter->Wait();
}

registry::CallResult Core::Exchange(registry::AskAboutName ask) {
  ask.from_stop = HostedServer::Stopping();
  return Await({std::move(ask)});
}

Answer Core::Lookup(const NameText& name) {
  if (Answer wrong = Check(name); wrong.code != Code::kOk) return wrong;
  return OfLookup(name, Await({LookupOf(name, Deadline())}));
}

registry::Failure Core::TooManyRequests() {
  return {registry::Error::kUnavailable,
          "this client has too many pending requests"};
}

void Core::LookupThen(NameText name, int64_t timeout_ms, Each then) {
  auto* lookup = new Completion{"LookupThen", std::move(name), std::move(then)};
  lookup->result = Check(lookup->about);
  if (lookup->result.code != Code::kOk) return RunCallback(lookup);
  const auto finish = [this, lookup](registry::CallResult&& result) {
    if (lookup->place.has_value()) lookup->place->Release();
    lookup->result = OfLookup(lookup->about, std::move(result));
    RunCallback(lookup);
  };
  lookup->place = open_requests_.Admit(lookup->about.key.size());
  if (!lookup->place.has_value()) return finish(TooManyRequests());
  queue_->Ask({LookupOf(lookup->about, DeadlineAfter(timeout_ms)), finish});
}

Answer Core::Add(const NameText& name, int64_t difference) {
  if (Answer wrong = Check(name); wrong.code != Code::kOk) return wrong;
  registry::AskAboutName ask = LookupOf(name, Deadline());
  ask.body = registry::Operation(
      registry::UpdateValue{.registry = name.registry,
                            .key = name.key,
                            .change = registry::AddValue{difference},
                            .any_owner = true});
  return OfAdd(name, Await({std::move(ask)}));
}

// ------------------------------------------------------------------- views

std::shared_ptr<ViewState> Core::Watch(const NameText& name,
                                       const registry::KeyRange& range,
                                       bool once, uint64_t* watch, Each each,
                                       bool until_found) {
  auto state = std::make_shared<ViewState>(name.registry, name.unique,
                                           raft::Millis(settings_.lease_ms));
  Answer wrong = invalid_;
  if (wrong.code == Code::kOk) wrong = CheckRange(name.registry, range.from);
  if (wrong.code != Code::kOk) {
    if (!once && !until_found) ReportEnd(wrong);  // List and Wait return it.
    state->Over(std::move(wrong));
    return state;
  }
  *watch = ++last_watch_;
  std::shared_ptr<Watcher> watcher;
  if (each != nullptr) {
    watcher = std::make_shared<Watcher>(
        workers_.Add(), name, state->Track(std::move(each)), std::nullopt);
  }
  registry::WatchNames names{.view = registry::ViewId(*watch),
                             .registry = name.registry,
                             .kind = KindOf(name),
                             .range = range,
                             .once = once,
                             .from_stop = HostedServer::Stopping(),
                             .until_found = until_found};
  if (!Post([names, state, watcher](Background* background) {
        background->Watch(names, state, watcher);
      })) {
    state->Over(TheClientHasEnded());
  }
  return state;
}

std::shared_ptr<ViewState> Core::Monitor(const NameText& name,
                                         const Answer::Entry& registration,
                                         uint64_t* watch, Each ended) {
  auto state = std::make_shared<ViewState>(name.registry, name.unique,
                                           raft::Millis(settings_.lease_ms));
  if (const Answer wrong = Check(name); wrong.code != Code::kOk) {
    Report(wrong);
    return state;
  }
  // The monitor could never fire, and nothing would retire its worker.
  if (closed_) return state;
  *watch = ++last_watch_;
  auto watcher = std::make_shared<Watcher>(
      workers_.Add(), name, state->Track(std::move(ended)), registration);
  registry::WatchNames names{
      .view = registry::ViewId(*watch),
      .registry = name.registry,
      .kind = KindOf(name),
      .range = registry::KeyRange::OfKey(name.key),
      .until_gone = registry::Revision(registration.token),
      .follows_updates = !name.unique};
  Post([names, state, watcher = std::move(watcher)](Background* background) {
    background->Watch(names, state, watcher);
  });
  return state;
}

std::string Core::Trouble() const {
  return queue_ == nullptr ? "" : queue_->trouble();
}

Answer Core::ErrorOf(const HeldState& held) const {
  Answer error = held.Error(Trouble());
  if (error.code != Code::kWaiting || held.use() != HeldFor::kServing ||
      queue_ == nullptr) {
    return error;
  }
  const std::optional<registry::Failure> refusal = queue_->servers_refusal();
  return refusal.has_value() ? WhyStandbyWaits(held.name(), *refusal) : error;
}

void Core::EndWatch(uint64_t watch) {
  if (watch == 0) return;  // it never began
  Post([watch](Background* background) {
    background->EndWatch(registry::ViewId(watch));
  });
}

Answer Core::List(const NameText& name) {
  const LibraryWait waiting;
  if (waiting.refused()) return TooManyWaits();
  uint64_t watch = 0;
  const auto view = Watch(name, registry::KeyRange::OfPrefix(name.key),
                          /*once=*/true, &watch);
  const bool complete = view->WaitForList(TimeoutOf(settings_));
  EndWatch(watch);
  if (complete) return {.entries = view->Seen(name.key, /*exact=*/false)};
  const raft::Time progress_due =
      net::Now() + raft::Duration(-TimeoutOf(settings_).value());
  return view->over().value_or(
      view->overtaken(progress_due)
          ? ListingOvertaken(name.registry)
          : NoAnswerInTime(name.registry, "could not be listed", Trouble()));
}

Answer Core::Wait(const NameText& name, int64_t timeout_ms) {
  if (Answer wrong = CheckName(name); wrong.code != Code::kOk) return wrong;
  const LibraryWait waiting;
  if (waiting.refused()) return TooManyWaits();
  const raft::Time look_until = Deadline();
  const raft::Time wait_until =
      timeout_ms == INT64_MAX
          ? look_until
          : net::Now() +
                raft::Millis(std::clamp<int64_t>(timeout_ms, 0, kTimeoutMaxMs));
  uint64_t watch = 0;
  const auto view =
      Watch(name, registry::KeyRange::OfKey(name.key),
            /*once=*/false, &watch, nullptr, /*until_found=*/true);
  // The first read needs a response, however short the caller's timeout is.
  const bool complete =
      view->WaitUntil(std::max(look_until, wait_until), /*for_one=*/false);
  view->WaitUntil(wait_until, /*for_one=*/true);
  EndWatch(watch);
  std::vector<Answer::Entry> found = view->Seen(name.key, /*exact=*/true);
  if (!found.empty()) return {.entries = std::move(found)};
  if (const auto over = view->over()) return *over;
  return complete
             ? NobodyHolds(name)
             : NoAnswerInTime(name.registry, "could not be read", Trouble());
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
