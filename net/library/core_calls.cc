// Servers that a program starts, and its calls to those of others.
#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "net/library/actor_errors.h"
#include "net/library/condition.h"
#include "net/library/core.h"
#include "net/library/waiter.h"
#include "net/runtime/descriptors.h"
#include "registry/actors/host_list.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

using registry::MessageDone;

namespace {

Answer OfAnyCall(const NameText& name, const Core::ActorMethod& method,
                 const MessageDone& done) {
  return method.has_value() ? OfActorCall(name, *method, done)
                            : OfCall(name, done);
}

MessageDone NoServer(bool call_denied) {
  return {.error = registry::Error::kNotFound,
          .text = std::string(registry::kNoServer),
          .call_denied = call_denied};
}

// A smaller fan-out is as unlikely to run out of descriptors as a single call.
constexpr size_t kOtherDescriptors = 32;

Answer TooFewDescriptors(const NameText& name) {
  return Problem(Code::kUnavailable,
                 "Not all servers of " + QuotedName(name) +
                     " can be reached, because each of their programs needs a "
                     "connection. Raise this process's limit of " +
                     std::to_string(net::DescriptorLimit()) +
                     " file descriptors (ulimit -n).");
}

// Whether a message to one of many holders has failed for lack of descriptors.
// Its server would otherwise seem unreachable.
bool LackedDescriptor(const MessageDone& done, size_t holders) {
  if (holders < kOtherDescriptors ||
      done.error != registry::Error::kUnavailable ||
      !done.text.starts_with(registry::kServerUnreachable)) {
    return false;
  }
  const int probe = ::open("/dev/null", O_PATH | O_CLOEXEC);
  if (probe < 0) return net::IsDescriptorShortage(errno);
  ::close(probe);
  return false;
}

}  // namespace

std::shared_ptr<HeldState> Core::Start(const NameText& name, bool waits,
                                       ServerPlan plan,
                                       registry::HeldId* held) {
  auto state = std::make_shared<HeldState>(name, HeldFor::kServing);
  if (waits) state->ReportFailureTo(std::bind_front(&Core::ReportEnd, this));
  Answer wrong = invalid_;
  if (wrong.code == Code::kOk) wrong = CheckName(name);
  if (wrong.code == Code::kOk) wrong = CheckValue(name, plan.value);
  if (wrong.code == Code::kOk && plan.ambiguous) {
    wrong =
        Problem(Code::kInvalid,
                "The ServerSpec for " + QuotedName(name) +
                    " has both a factory and a server. Set only one of them.");
  }
  if (wrong.code == Code::kOk && plan.function.copy == nullptr) {
    wrong = WhyLost(name,
                    {.error = registry::Error::kInvalid,
                     .detail = std::string(kNoFunction)},
                    /*own=*/false, "");
  }
  std::optional<LibraryWait> waiting;
  if (wrong.code == Code::kOk && !waits && waiting.emplace().refused()) {
    wrong = TooManyWaits();
  }
  if (wrong.code != Code::kOk) {
    state->Over(std::move(wrong));
    return state;
  }
  plan.function.ticket = state->callbacks()->NewTicket();
  *held = registry::HeldId(++last_held_);
  const registry::HoldName hold{
      .held = *held,
      .registry = name.registry,
      .kind = KindOf(name),
      .key = name.key,
      .value = std::move(plan.value),
      .deadline = waits ? raft::Time::Never() : Deadline(),
      .waits = waits,
      .serves = true};
  if (!Post([this, hold, state, function = std::move(plan.function)](
                Background* background) mutable {
        background->Start(hold, state, std::move(function), server_threads_);
      })) {
    state->Over(TheClientHasEnded());
  } else if (!waits) {
    state->WaitUntilDecided();
  }
  return state;
}

raft::Time Core::DeadlineAfter(int64_t timeout_ms) const {
  if (timeout_ms == INT64_MAX) return Deadline();
  return net::Now() +
         raft::Millis(std::clamp<int64_t>(timeout_ms, 0, kTimeoutMaxMs));
}

raft::Time Core::DeadlineOfWait(int64_t timeout_ms) const {
  if (timeout_ms != INT64_MAX) return DeadlineAfter(timeout_ms);
  return std::min(Deadline(), RunningActor::CallDeadline());
}

Answer Core::CheckCall(const NameText& name, std::string_view text) const {
  if (invalid_.code != Code::kOk) return invalid_;
  if (Answer wrong = CheckName(name); wrong.code != Code::kOk) return wrong;
  return CheckMessage(name, text);
}

bool Core::StartCall(const NameText& name, std::string_view text,
                     raft::Time deadline, CallerDoes does,
                     std::optional<registry::ProcessAt> only,
                     std::function<void(const MessageDone&)> told,
                     const ActorMethod& method) {
  // A server's call counts as nested too, because an actor may be waiting for
  // it.
  registry::Pid caller = HostedServer::Running();
  if (method.has_value() && caller == registry::Pid()) {
    caller = HostedActors::Running();
  }
  registry::StartMessage start{
      .registry = name.registry,
      .key = name.key,
      .only = std::move(only),
      .text = std::string(text),
      .deadline = deadline,
      .from = does == CallerDoes::kWait ? caller : registry::Pid(),
      .promised = does == CallerDoes::kForget,
      .method = method};
  return queue_ != nullptr && queue_->Call(std::move(start), std::move(told));
}

Answer Core::Call(const NameText& name, std::string_view text,
                  int64_t timeout_ms, const ActorMethod& method) {
  if (Answer wrong = CheckCall(name, text); wrong.code != Code::kOk) {
    return wrong;
  }
  const LibraryWait waiting;
  if (waiting.refused()) return TooManyWaits();
  const auto waiter = std::make_shared<WaiterFor<MessageDone>>();
  const raft::Time deadline = DeadlineOfWait(timeout_ms);
  if (!StartCall(
          name, text, deadline, CallerDoes::kWait, std::nullopt,
          [waiter](const MessageDone& done) { waiter->Answer(done); },
          method)) {
    return TheClientHasEnded();
  }
  return OfAnyCall(name, method, waiter->Wait());
}

void Core::CallThen(NameText name, std::string_view text, int64_t timeout_ms,
                    Each then, const ActorMethod& method) {
  struct Following {
    NameText name;
    ActorMethod method;
    Each then;
    Answer answer;

    // Is called exactly once. The callback's thread deletes this object, so
    // that closures hold only pointers, and need no allocation.
    void Finish(Core* core, Answer&& result) {
      answer = std::move(result);
      core->RunCallback([this, core] {
        const std::unique_ptr<Following> owned(this);
        core->Complete("CallThen", name, answer, then);
      });
    }
  };
  Answer wrong = CheckCall(name, text);
  auto* call = new Following{std::move(name), method, std::move(then)};
  if (wrong.code != Code::kOk) return call->Finish(this, std::move(wrong));
  const auto told = [this, call](const MessageDone& done) {
    call->Finish(this, OfAnyCall(call->name, call->method, done));
  };
  if (!StartCall(call->name, text, DeadlineAfter(timeout_ms), CallerDoes::kGoOn,
                 std::nullopt, told, method)) {
    call->Finish(this, TheClientHasEnded());
  }
}

Answer Core::Send(const NameText& name, std::string_view text) {
  if (Answer wrong = CheckCall(name, text); wrong.code != Code::kOk) {
    return wrong;
  }
  if (!StartCall(name, text, Deadline(), CallerDoes::kForget, std::nullopt,
                 [this, name](const MessageDone& done) {
                   // Nobody waits for what the server threw, or for what will
                   // never work.
                   const Answer answer = OfCall(name, done);
                   if (answer.code == Code::kInvalid ||
                       done.text.starts_with(registry::kServerFailed)) {
                     Report(answer);
                   }
                 })) {
    return TheClientHasEnded();
  }
  return {};
}

namespace {

// The messages to all holders of a key. Each is a copy that counts toward the
// client's limits, so a large fan-out proceeds as earlier messages finish.
class FanOut {
 public:
  FanOut(size_t holders, size_t message_bytes)
      : holders_(holders),
        open_max_(
            std::clamp<size_t>(kBytesMax / (message_bytes + 1), 1, kOpenMax)),
        each_(holders) {}

  size_t holders() const { return holders_; }
  bool MustWait() const { return holders_ > open_max_; }
  void Begin() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [this] { return open_ < open_max_; });
    ++open_;
  }
  void End(size_t holder, Answer answer) {
    const std::lock_guard<std::mutex> lock(mutex_);
    each_[holder] = std::move(answer);
    --open_;
    changed_.notify_all();
  }
  std::vector<Answer> WaitForAll() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [this] { return open_ == 0; });
    return std::move(each_);
  }
  // Returns true only the first time.
  bool ShouldReport() { return !reported_.exchange(true); }

 private:
  static constexpr size_t kBytesMax = 32 << 20;
  static constexpr size_t kOpenMax = 50'000;

  const size_t holders_;
  const size_t open_max_;
  std::mutex mutex_;
  Condition changed_;
  size_t open_ = 0;
  std::vector<Answer> each_;
  std::atomic<bool> reported_ = false;
};

}  // namespace

// Each holder has a route of its own, so a dead holder delays others only when
// dead holders fill the FanOut.
Answer Core::CallAll(const NameText& name, std::string_view text,
                     int64_t timeout_ms) {
  if (Answer wrong = CheckCall(name, text); wrong.code != Code::kOk) {
    return wrong;
  }
  const LibraryWait waiting;
  if (waiting.refused()) return TooManyWaits();
  const raft::Time deadline = DeadlineOfWait(timeout_ms);
  std::vector<registry::ProcessAt> holders;
  bool call_denied = false;
  Answer all = LookupServers(name, &holders, &call_denied);
  const auto fan = std::make_shared<FanOut>(holders.size(), text.size());
  for (size_t i = 0; i < holders.size(); ++i) {
    const auto told = [fan, i, name](const MessageDone& done) {
      fan->End(i, LackedDescriptor(done, fan->holders())
                      ? TooFewDescriptors(name)
                      : OfCall(name, done));
    };
    fan->Begin();
    if (holders[i].address.empty()) {
      told(NoServer(call_denied));
    } else if (!StartCall(name, text, deadline, CallerDoes::kWait, holders[i],
                          told)) {
      return TheClientHasEnded();
    }
  }
  all.each = fan->WaitForAll();
  return all;
}

Answer Core::SendAll(const NameText& name, std::string_view text) {
  if (Answer wrong = CheckCall(name, text); wrong.code != Code::kOk) {
    return wrong;
  }
  std::vector<registry::ProcessAt> holders;
  bool call_denied = false;
  Answer all = LookupServers(name, &holders, &call_denied);
  const auto fan = std::make_shared<FanOut>(holders.size(), text.size());
  std::optional<LibraryWait> waiting;
  if (fan->MustWait() && waiting.emplace().refused()) return TooManyWaits();
  if (call_denied && !reported_denied_send_.exchange(true)) {
    Answer notice = OfCall(name, NoServer(call_denied));
    notice.code = Code::kWaiting;  // Other codes may end the program.
    Report(notice);
  }
  // Holders come and go, so only this client's own limits are reported.
  const auto told = [this, fan, name](const MessageDone& done) {
    if (done.error == registry::Error::kUnavailable &&
        done.text == registry::kOverloaded && fan->ShouldReport()) {
      Report(OfCall(name, done));
    } else if (LackedDescriptor(done, fan->holders()) && fan->ShouldReport()) {
      Report(TooFewDescriptors(name));
    }
    fan->End(0, {});
  };
  for (registry::ProcessAt& holder : holders) {
    if (holder.address.empty()) continue;
    fan->Begin();
    if (!StartCall(name, text, Deadline(), CallerDoes::kForget,
                   std::move(holder), told)) {
      return TheClientHasEnded();
    }
    ++all.number;
  }
  return all;
}

Answer Core::LookupServers(const NameText& name,
                           std::vector<registry::ProcessAt>* holders,
                           bool* call_denied) {
  registry::AskAboutName ask = LookupOf(name, Deadline());
  ask.all_holders = true;
  registry::CallResult result = Await({std::move(ask)});
  if (const auto* reply = std::get_if<registry::ReadReply>(&result)) {
    *call_denied = reply->call_denied;
    if (reply->hosts.size() >= kOtherDescriptors &&
        reply->hosts.size() + kOtherDescriptors > net::DescriptorLimit()) {
      return TooFewDescriptors(name);
    }
    for (const registry::Registration& one : reply->registrations) {
      holders->push_back(
          {one.pid, registry::HostAddressIn(*reply, one.pid.session)});
    }
  }
  return OfLookup(name, std::move(result));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
