// Implements the exported functions (raregistry/client_inline.h) with Core.
#include <raregistry/client.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

#include "net/config/variables.h"
#include "net/library/closed_completion.h"
#include "net/library/core.h"
#include "net/library/handles.h"
#include "net/library/print.h"
#include "net/library/result.h"
#include "net/library/settings.h"
#include "net/runtime/event_loop.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Replier {
  std::string text;
  bool failed = false;
  const CallerNames* caller_names = nullptr;
};

struct LaterReply {
  std::unique_ptr<PendingReply> pending;
  std::shared_ptr<const CallerNames> caller_names;
};

namespace {

bool InForkedChild(const View& view) {
  return view.core != nullptr && view.core->InForkedChild();
}

Data ToData(const registry::Value& value) {
  if (const auto* number = std::get_if<int64_t>(&value)) {
    return {{}, *number, true};
  }
  return {std::get<std::string>(value), 0, false};
}

}  // namespace

// ------------------------------------------------------------------- answers

void Free(const Answer* answer) noexcept { delete answer; }
int CodeOf(const Answer* answer) noexcept {
  return static_cast<int>(answer->code);
}
std::string_view MessageOf(const Answer* answer) noexcept {
  return answer->message;
}
bool IsPermissionDenied(const Answer* answer) noexcept {
  return answer->permission_denied;
}
bool RefusalOf(const Answer* answer, std::string_view* text) noexcept {
  if (answer->refusal.has_value()) *text = *answer->refusal;
  return answer->refusal.has_value();
}
int64_t NumberOf(const Answer* answer) noexcept { return answer->number; }
size_t SizeOf(const Answer* answer) noexcept { return answer->entries.size(); }
std::string_view KeyAt(const Answer* answer, size_t i) noexcept {
  return answer->entries[i].key;
}
Data ValueAt(const Answer* answer, size_t i) noexcept {
  return ToData(answer->entries[i].value);
}
uint64_t TokenAt(const Answer* answer, size_t i) noexcept {
  return answer->entries[i].token;
}
uint64_t RevisionAt(const Answer* answer, size_t i) noexcept {
  return answer->entries[i].revision;
}
std::string_view MachineAt(const Answer* answer, size_t i) noexcept {
  return answer->entries[i].identity.machine;
}
std::string_view ProgramAt(const Answer* answer, size_t i) noexcept {
  return answer->entries[i].identity.program;
}

int ReasonAt(const Answer* answer, size_t i) noexcept {
  switch (answer->entries[i].gone) {
    case registry::Reason::kNone:
      return static_cast<int>(Reason::kNone);
    case registry::Reason::kUnregistered:
    case registry::Reason::kProcessEnded:
    case registry::Reason::kSessionEnded:
      return static_cast<int>(Reason::kUnregistered);
    case registry::Reason::kConnectionClosed:
      return static_cast<int>(Reason::kDisconnected);
    case registry::Reason::kLeaseRanOut:
      return static_cast<int>(Reason::kLeaseRanOut);
    case registry::Reason::kTakenAway:
      return static_cast<int>(Reason::kTakenAway);
    case registry::Reason::kUnknown:
      break;
  }
  return static_cast<int>(Reason::kUnknown);
}
bool BeforeAt(const Answer* answer, size_t i, Data* value) noexcept {
  const auto& before = answer->entries[i].before;
  if (!before.has_value()) return false;
  *value = ToData(*before);
  return true;
}

// ------------------------------------------------------------------- settings

Settings* NewSettings() noexcept { return new Settings; }
void SetEndpoints(Settings* settings, std::string_view endpoints) noexcept {
  settings->endpoints = endpoints;
}
void SetLease(Settings* settings, int64_t milliseconds) noexcept {
  settings->lease_ms = milliseconds;
}
void SetActorLease(Settings* settings, int64_t milliseconds) noexcept {
  settings->actor_lease_ms = milliseconds;
}
void SetMaxHostCrashes(Settings* settings, size_t crashes) noexcept {
  settings->max_host_crashes = crashes;
}
void SetTimeout(Settings* settings, int64_t milliseconds) noexcept {
  settings->timeout_ms = milliseconds;
}
void SetGrace(Settings* settings, int64_t milliseconds) noexcept {
  settings->grace_ms = milliseconds;
}
void SetListen(Settings* settings, std::string_view address) noexcept {
  settings->listen = address;
}
void SetIdentity(Settings* settings, std::string_view machine,
                 std::string_view program) noexcept {
  settings->identity = {std::string(machine), std::string(program)};
}
void SetTls(Settings* settings, std::string_view folder) noexcept {
  settings->tls = folder;
}
void SetSecret(Settings* settings, std::string_view secret) noexcept {
  settings->secret = secret;
}
void RequireMutualTls(Settings* settings) noexcept {
  settings->calls.mutual_tls = true;
}
void AcceptRelayedCalls(Settings* settings) noexcept {
  settings->calls.accepts_relayed = true;
}
void SetReport(Settings* settings, void (*report)(void*, const Answer*),
               std::shared_ptr<void> context) noexcept {
  settings->report = [report, context = std::move(context)](
                         const Answer& what) { report(context.get(), &what); };
}

// --------------------------------------------------------- clients, registries

Client* Open(Settings* settings) noexcept {
  // A program may take each call of Options::report for the loss of a name.
  net::WarnOfVariables("raregistry: ", net::ClientVariables());
  const std::unique_ptr<Settings> taken(settings);
  return new Client{std::make_shared<Core>(std::move(*taken))};
}

// In a forked child everything is left as it is: what it would take down is the
// parent's, and its locks may be held by threads that the child does not have.
void Close(Client* client) noexcept {
  if (client->core->InForkedChild()) return;
  client->core->Close();
  delete client;
}

Registry* OpenRegistry(Client* client, std::string_view name,
                       bool unique) noexcept {
  return new Registry{client->core, std::string(name), unique};
}
void Close(Registry* registry) noexcept {
  if (registry->core->InForkedChild()) return;
  delete registry;
}

// ---------------------------------------------------------------------- names

Held* Hold(Registry* registry, std::string_view key, Data value) noexcept {
  auto held = std::make_unique<Held>();
  if (registry == nullptr) {
    held->state = std::make_shared<HeldState>(NameText());
    held->state->Over(MovedFrom());
    return held.release();
  }
  held->core = registry->core;
  if (registry->core->InForkedChild()) return held.release();
  held->state =
      registry->core->Hold(NameOf(registry, key), ToValue(value), &held->id);
  held->core->held_objects().Add(held->state.get());
  return held.release();
}

void GiveBack(Held* held) noexcept {
  if (held == nullptr) return;
  if (held->core != nullptr) {
    if (held->core->InForkedChild()) return;
    held->core->held_objects().Remove(held->state.get());
    held->state->CancelWaits();
    if (held->id != registry::HeldId()) held->core->GiveBack(held->id);
  }
  delete held;
}

// Each CancelAndWait copies its handle, which a callback may destroy.
bool CancelAndWait(Held* held) noexcept {
  if (held == nullptr || held->core == nullptr) return true;
  if (held->core->InForkedChild()) return true;
  const Held copy = *held;
  copy.core->held_objects().Remove(copy.state.get());
  copy.state->Cancel();
  if (copy.id != registry::HeldId()) copy.core->GiveBack(copy.id);
  return copy.state->callbacks()->Wait();
}

bool IsHeld(const Held* held) noexcept {
  if (held == nullptr || held->core == nullptr) return false;
  return !held->core->InForkedChild() && held->state->IsHeld();
}

const Answer* ErrorOf(const Held* held) noexcept {
  if (held == nullptr) {
    return Give(
        Problem(Code::kNotFound, "This Held object does not hold a name."));
  }
  if (held->core != nullptr && held->core->InForkedChild()) {
    return Give(InAForkedChild());
  }
  return Give(held->core == nullptr ? held->state->Error("")
                                    : held->core->ErrorOf(*held->state));
}

uint64_t TokenOf(const Held* held) noexcept {
  if (held == nullptr || held->core == nullptr) return 0;
  return held->core->InForkedChild() ? 0 : held->state->token();
}

void Update(Held* held, Data value) noexcept {
  if (held == nullptr || held->core == nullptr) return;
  if (held->core->InForkedChild() || held->id == registry::HeldId()) return;
  held->core->Update(*held->state, held->id, ToValue(value));
}

Held* Lock(Registry* registry, std::string_view key, Data value,
           int64_t timeout) noexcept {
  if (registry == nullptr || registry->core->InForkedChild()) {
    return Hold(registry, key, value);
  }
  auto held = std::make_unique<Held>();
  held->core = registry->core;
  held->state = registry->core->Lock(NameOf(registry, key), ToValue(value),
                                     timeout, &held->id);
  held->core->held_objects().Add(held->state.get());
  return held.release();
}

const Answer* Lookup(Registry* registry, std::string_view key) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->Lookup(NameOf(registry, key)));
}

const Answer* Add(Registry* registry, std::string_view key,
                  int64_t difference) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->Add(NameOf(registry, key), difference));
}

const Answer* Wait(Registry* registry, std::string_view key,
                   int64_t timeout) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->Wait(NameOf(registry, key), timeout));
}

const Answer* List(Registry* registry, std::string_view prefix) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->List(NameOf(registry, prefix)));
}

// -------------------------------------------------------------------- servers

void Reply(Replier* replier, std::string_view text, bool failed) noexcept {
  replier->text = text;
  replier->failed = failed;
}

void SetMaxServerThreads(Settings* settings, size_t threads) noexcept {
  settings->max_server_threads = threads;
}

ServerPlan* NewServerPlan(Data value) noexcept {
  return new ServerPlan{.value = ToValue(value)};
}

namespace {
template <typename Of>
void SetSource(ServerPlan* plan, const Of& server, bool is_factory) {
  if (plan->function.copy != nullptr) plan->ambiguous = true;
  plan->function.is_factory = is_factory;
  plan->function.copy = [server] { return server.copy(server.original.get()); };
}

std::function<void(const ServerEvent&)> CallbackOf(
    void (*call)(void*, const ServerEvent*), std::shared_ptr<void> context) {
  return [call, context = std::move(context)](const ServerEvent& event) {
    call(context.get(), &event);
  };
}
}  // namespace

void AddServer(ServerPlan* plan, const ServerOf& server,
               bool is_factory) noexcept {
  if (server.original == nullptr) return;
  SetSource(plan, server, is_factory);
  plan->function.run = [run = server.run](
                           void* copy, const registry::Mailbox::Item& message,
                           uint64_t token, std::string* reply) {
    Replier replier;
    replier.caller_names = message.caller_names.get();
    run(copy, message.text, token, &replier);
    *reply = std::move(replier.text);
    return !replier.failed;
  };
}

void AddLaterServer(ServerPlan* plan, const LaterServerOf& server,
                    bool is_factory) noexcept {
  SetSource(plan, server, is_factory);
  plan->function.run_later =
      [run = server.run](void* copy, const registry::Mailbox::Item& message,
                         uint64_t token, std::unique_ptr<PendingReply> reply) {
        run(copy, message.text, token,
            new LaterReply{std::move(reply), message.caller_names});
      };
}

void SetOnStart(ServerPlan* plan, void (*call)(void*, const ServerEvent*),
                std::shared_ptr<void> context) noexcept {
  plan->function.on_start = CallbackOf(call, std::move(context));
}
void SetOnStop(ServerPlan* plan, void (*call)(void*, const ServerEvent*),
               std::shared_ptr<void> context) noexcept {
  plan->function.on_stop = CallbackOf(call, std::move(context));
}

Held* StartPlan(Registry* registry, std::string_view key, bool waits,
                ServerPlan* plan) noexcept {
  const std::unique_ptr<ServerPlan> taken(plan);
  if (registry == nullptr || registry->core->InForkedChild()) {
    return Hold(registry, key, {});
  }
  auto held = std::make_unique<Held>();
  held->core = registry->core;
  held->state = registry->core->Start(NameOf(registry, key), waits,
                                      std::move(*taken), &held->id);
  held->core->held_objects().Add(held->state.get());
  return held.release();
}

std::string_view ServerKeyOf(const ServerEvent* event) noexcept {
  return event->key;
}
uint64_t ServerTokenOf(const ServerEvent* event) noexcept {
  return event->token;
}
bool SuccessorMayRun(const ServerEvent* event) noexcept {
  return event->successor_may_run;
}
int StopReasonOf(const ServerEvent* event) noexcept {
  switch (event->cause) {
    case registry::StopCause::kReleased:
      return static_cast<int>(StopReason::kReleased);
    case registry::StopCause::kProgramEnds:
      return static_cast<int>(StopReason::kClientClosed);
    case registry::StopCause::kLeaseExpired:
      return static_cast<int>(StopReason::kLeaseExpired);
    case registry::StopCause::kSessionEnded:
      return static_cast<int>(StopReason::kSessionEnded);
    case registry::StopCause::kStartFailed:
      return static_cast<int>(StopReason::kStartFailed);
    case registry::StopCause::kTakenAway:
      break;
  }
  return static_cast<int>(StopReason::kTakenAway);
}

Held* Start(Registry* registry, std::string_view key, bool waits,
            const ServerOf& server) noexcept {
  ServerPlan* plan = NewServerPlan({});
  AddServer(plan, server, /*is_factory=*/false);
  plan->function.is_plain = true;
  return StartPlan(registry, key, waits, plan);
}

void AnswerLater(LaterReply* reply, std::string_view text,
                 bool failed) noexcept {
  reply->pending->Answer(text, failed);
}
void RefuseLater(LaterReply* reply, std::string_view why) noexcept {
  reply->pending->Refuse(why);
}
void Free(LaterReply* reply) noexcept { delete reply; }

Held* StartLater(Registry* registry, std::string_view key, bool waits,
                 const LaterServerOf& server) noexcept {
  ServerPlan* plan = NewServerPlan({});
  AddLaterServer(plan, server, /*is_factory=*/false);
  plan->function.is_plain = true;
  return StartPlan(registry, key, waits, plan);
}

namespace {
bool NameAt(const CallerNames* names, size_t i, std::string_view* name) {
  if (names == nullptr || i >= names->size()) return false;
  *name = (*names)[i];
  return true;
}
}  // namespace

bool CallerNameAt(const Replier* replier, size_t i,
                  std::string_view* name) noexcept {
  return NameAt(replier->caller_names, i, name);
}
bool CallerNameAt(const LaterReply* reply, size_t i,
                  std::string_view* name) noexcept {
  return NameAt(reply->caller_names.get(), i, name);
}

const Answer* Call(Registry* registry, std::string_view key,
                   std::string_view message, int64_t timeout) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->Call(NameOf(registry, key), message, timeout));
}

void CallThen(Registry* registry, std::string_view key,
              std::string_view message, void (*then)(void*, const Answer*),
              std::shared_ptr<void> context) noexcept {
  CallThenFor(registry, key, message, INT64_MAX, then, std::move(context));
}
void CallThenFor(Registry* registry, std::string_view key,
                 std::string_view message, int64_t timeout,
                 void (*then)(void*, const Answer*),
                 std::shared_ptr<void> context) noexcept {
  Core::Each each = EachOf(then, std::move(context));
  if (registry == nullptr) return CompleteUnusable(each, MovedFrom());
  if (registry->core->InForkedChild()) {
    return CompleteUnusable(each, InAForkedChild());
  }
  registry->core->CallThen(NameOf(registry, key), message, timeout,
                           std::move(each));
}

const Answer* Send(Registry* registry, std::string_view key,
                   std::string_view message) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->Send(NameOf(registry, key), message));
}

const Answer* CallAll(Registry* registry, std::string_view key,
                      std::string_view message, int64_t timeout) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->CallAll(NameOf(registry, key), message, timeout));
}
const Answer* ReplyAt(const Answer* answer, size_t i) noexcept {
  return &answer->each[i];
}

const Answer* SendAll(Registry* registry, std::string_view key,
                      std::string_view message) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->SendAll(NameOf(registry, key), message));
}

// ---------------------------------------------------------------------- views

View* Watch(Registry* registry, std::string_view prefix) noexcept {
  return WatchEach(registry, prefix, nullptr, nullptr);
}

View* WatchEach(Registry* registry, std::string_view prefix,
                void (*each)(void*, const Answer*),
                std::shared_ptr<void> context) noexcept {
  auto view = std::make_unique<View>();
  if (registry == nullptr || registry->core->InForkedChild()) {
    view->state = std::make_shared<ViewState>("", true, raft::Duration(0));
    view->state->Over(registry == nullptr ? MovedFrom() : InAForkedChild());
    return view.release();
  }
  view->core = registry->core;
  view->state = registry->core->Watch(
      NameOf(registry, prefix), registry::KeyRange::OfPrefix(prefix),
      /*once=*/false, &view->watch, EachOf(each, std::move(context)));
  return view.release();
}

void MonitorHolder(Registry* registry, std::string_view key, Data value,
                   uint64_t token, uint64_t revision, std::string_view machine,
                   std::string_view program,
                   void (*ended)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept {
  // Without EndMonitor, the monitor keeps running.
  delete StartMonitor(registry, key, value, token, revision, machine, program,
                      ended, std::move(context));
}

void EndWatch(View* view) noexcept {
  if (view->core != nullptr) {
    if (view->core->InForkedChild()) return;
    view->state->Release();
    view->core->EndWatch(view->watch);
  }
  delete view;
}

bool CancelAndWait(View* view) noexcept {
  if (view == nullptr || view->core == nullptr) return true;
  if (InForkedChild(*view)) return true;
  const View copy = *view;
  copy.state->Cancel();
  copy.core->EndWatch(copy.watch);
  return copy.state->WaitForCallback();
}

const Answer* Seen(const View* view, std::string_view key,
                   bool exact) noexcept {
  if (view == nullptr || InForkedChild(*view)) return Give({});
  return Give({.entries = view->state->Seen(key, exact)});
}
bool IsCurrent(const View* view) noexcept {
  return view != nullptr && !InForkedChild(*view) && view->state->IsCurrent();
}
bool WaitForNews(View* view) noexcept {
  return view != nullptr && !InForkedChild(*view) &&
         view->state->WaitForNews(raft::Time::Never());
}
bool WaitForNewsFor(View* view, int64_t timeout) noexcept {
  const raft::Duration limit =
      raft::Millis(std::clamp<int64_t>(timeout, 0, kTimeoutMaxMs));
  return view != nullptr && !InForkedChild(*view) &&
         view->state->WaitForNews(net::Now() + limit);
}

void EndProgram(std::string_view message) noexcept {
  std::fprintf(stderr,
               "raregistry: aborting, because the program accessed the value "
               "of a failed Result: %s\n",
               Escaped(message).c_str());
  std::abort();
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
