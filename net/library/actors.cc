// The exported functions for actors (raregistry/actors_exports.h).
#include <raregistry/actors.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>

#include "net/library/actor_code.h"
#include "net/library/actor_metrics.h"
#include "net/library/closed_completion.h"
#include "net/library/core.h"
#include "net/library/handles.h"
#include "net/library/hosted_actors.h"
#include "net/library/settings.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct ActorHost {
  std::shared_ptr<Core> core;  // null if the Actors object had been moved
  std::shared_ptr<HostedActors> actors;
};

namespace {

bool IsUsableHost(const ActorHost* host) {
  return host != nullptr && host->core != nullptr &&
         !host->core->InForkedChild();
}

// The program converts the result to nanoseconds, which must not overflow.
int64_t ProgramTimeOf(registry::ClusterTime time) {
  return std::clamp<int64_t>(time.micros(), 0, INT64_MAX / 1000);
}

// AddOutgoing converts these by number.
static_assert(static_cast<int>(Outgoing::Kind::kCancelTimers) ==
              static_cast<int>(registry::OutgoingMessage::Kind::kCancelTimers));

}  // namespace

// ---------------------------------------------------------------- invocations

std::string_view InputOf(const Invocation* invocation) noexcept {
  return invocation->input;
}
std::string_view KeyOf(const Invocation* invocation) noexcept {
  return invocation->key;
}
std::string_view CallIdOf(const Invocation* invocation) noexcept {
  if (invocation->request != nullptr && invocation->call_id.empty()) {
    invocation->call_id = invocation->request->CallIdText();
  }
  return invocation->call_id;
}
uint64_t ActivationTokenOf(const Invocation* invocation) noexcept {
  return invocation->token;
}
int StopReasonOf(const Invocation* invocation) noexcept {
  return static_cast<int>(invocation->reason);
}
void SetOutput(Invocation* invocation, std::string_view bytes) noexcept {
  invocation->result.text = bytes;
}
void SetFailed(Invocation* invocation, std::string_view why) noexcept {
  invocation->result = {registry::ActorResult::Status::kThrew,
                        std::string(why)};
}
void SetNotRun(Invocation* invocation, std::string_view why) noexcept {
  invocation->result = {registry::ActorResult::Status::kNotRun,
                        std::string(why)};
}
uint32_t FailuresOf(const Invocation* invocation) noexcept {
  const registry::SharedMessage& message = invocation->request->message;
  return message == nullptr ? 0 : message->failures;
}
void AddOutgoing(Invocation* invocation, int kind, std::string_view type,
                 std::string_view key, std::string_view timer,
                 std::string_view method, std::string_view request,
                 int64_t delay) noexcept {
  invocation->result.outgoing.push_back(
      {.kind = static_cast<registry::OutgoingMessage::Kind>(kind),
       .registry = std::string(type),
       .key = std::string(key),
       .timer = std::string(timer),
       .method = std::string(method),
       .request = std::string(request),
       .delay = DelayOf(delay)});
}
int64_t ClusterTimeOf(const Invocation* invocation) noexcept {
  return ProgramTimeOf(HandlerTime(*invocation->request));
}
int64_t DueTimeOf(const Invocation* invocation, int64_t now) noexcept {
  const registry::SharedMessage& message = invocation->request->message;
  return message == nullptr || message->scheduled() == registry::ClusterTime()
             ? now
             : ProgramTimeOf(message->scheduled());
}
void AddTimerAt(Invocation* invocation, std::string_view timer,
                std::string_view method, std::string_view request,
                int64_t at) noexcept {
  invocation->result.outgoing.push_back(
      {.kind = registry::OutgoingMessage::Kind::kSetTimerAt,
       .timer = std::string(timer),
       .method = std::string(method),
       .request = std::string(request),
       .delay = raft::Duration(std::max<int64_t>(at, 1))});
}

// ------------------------------------------------------------------- settings

HostSettings* NewHostSettings(std::shared_ptr<void> (*make)(Invocation*),
                              StateFunction encode) noexcept {
  const bool durable = encode != nullptr;
  return new HostSettings{.code = {.make = make, .encode = std::move(encode)},
                          .event = {.durable = durable}};
}
void AddMethod(HostSettings* settings, std::string_view name, bool read_only,
               StateFunction run) noexcept {
  if (!settings->code.methods.emplace(name, std::move(run)).second) {
    settings->repeated_method = name;
  }
  settings->event.methods.emplace_back(name);
  if (read_only) settings->event.reads.emplace_back(name);
}
void SetStartHook(HostSettings* settings, StateFunction run) noexcept {
  settings->code.start = std::move(run);
}
void SetStopHook(HostSettings* settings, StateFunction run) noexcept {
  settings->code.stop = std::move(run);
}
void SetIdle(HostSettings* settings, int64_t milliseconds) noexcept {
  settings->event.idle =
      raft::Millis(std::clamp<int64_t>(milliseconds, 0, kTimeoutMaxMs));
}
void SetThreads(HostSettings* settings, size_t threads) noexcept {
  settings->threads = threads;
  settings->event.batches_max =
      std::max<uint64_t>(settings->event.batches_max, threads);
}
void SetMaxActive(HostSettings* settings, size_t actors) noexcept {
  settings->event.max_active = actors;
}
void SetMoveRate(HostSettings* settings, size_t per_second) noexcept {
  settings->event.moves_per_second = per_second;
}
void MoveVolatileActors(HostSettings* settings) noexcept {
  settings->event.move_volatile = true;
}
void TakeNoMessages(HostSettings* settings) noexcept {
  settings->takes_messages = false;
}

// ---------------------------------------------------------------------- hosts

ActorHost* StartHost(Registry* registry, HostSettings* settings) noexcept {
  const std::unique_ptr<HostSettings> taken(settings);
  if (registry == nullptr) return new ActorHost;
  if (registry->core->InForkedChild()) return new ActorHost{registry->core};
  taken->event.type = registry->name;
  return new ActorHost{registry->core, registry->core->Host(std::move(*taken))};
}

void Close(ActorHost* host) noexcept {
  if (host->core != nullptr) {
    if (host->core->InForkedChild()) return;
    host->core->EndHost(host->actors);
  }
  delete host;
}

bool CancelAndWait(ActorHost* host) noexcept {
  if (!IsUsableHost(host)) return true;
  const ActorHost copy = *host;  // A handler may destroy it.
  return copy.core->EndHost(copy.actors);
}

const Answer* ErrorOfHost(const ActorHost* host) noexcept {
  if (host == nullptr) {
    return Give(Problem(Code::kNotFound,
                        "This ActorHost object does not host a type."));
  }
  if (host->core == nullptr) return Give(MovedFrom());
  if (host->core->InForkedChild()) return Give(InAForkedChild());
  return Give(host->actors->Status(host->core->Trouble()));
}

size_t ActiveActorsOf(const ActorHost* host) noexcept {
  return IsUsableHost(host) ? host->actors->active() : 0;
}

void VisitStatsWithSubscriptions(const ActorHost* host,
                                 const StatsVisitor& visit) noexcept {
  if (!IsUsableHost(host)) return;
  for (const auto& one : host->core->CountsOf(*host->actors)) {
    const std::array<uint64_t, 7> numbers = {
        one.succeeded,
        one.failed,
        one.refused,
        one.queued,
        static_cast<uint64_t>(one.handler_us),
        static_cast<uint64_t>(one.latency_us),
        one.polls};
    visit(one.method, numbers.data());
  }
}

const Answer* MetricsOf(const ActorHost* const* hosts, size_t count) noexcept {
  CountsByType counts;
  for (size_t i = 0; i < count; ++i) {
    if (!IsUsableHost(hosts[i])) continue;
    const HostedActors& actors = *hosts[i]->actors;
    auto methods = hosts[i]->core->CountsOf(actors);
    if (!methods.empty()) counts[actors.type()] = std::move(methods);
  }
  return Give({.message = ActorMetrics(counts)});
}

const Answer* DrainHost(ActorHost* host, int64_t timeout) noexcept {
  if (host == nullptr) return Give({});
  if (!IsUsableHost(host)) return ErrorOfHost(host);
  return Give(host->core->Drain(*host->actors, timeout));
}

// ---------------------------------------------------------------------- calls

const Answer* CallActor(Registry* registry, std::string_view key,
                        std::string_view method, std::string_view request,
                        int64_t timeout) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->Call(NameOf(registry, key), request, timeout,
                                   std::string(method)));
}

const Answer* CallActors(Registry* registry, std::string_view method,
                         const std::string_view* calls, size_t count,
                         int64_t timeout) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  std::vector<std::pair<std::string, std::string>> copies;
  copies.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    copies.emplace_back(calls[2 * i], calls[2 * i + 1]);
  }
  return Give(registry->core->CallEach(registry->name, std::string(method),
                                       copies, timeout));
}

const Answer* SendToActor(Registry* registry, std::string_view key,
                          std::string_view method, std::string_view request,
                          int64_t delay) noexcept {
  if (registry == nullptr) return Give(MovedFrom());
  if (registry->core->InForkedChild()) return Give(InAForkedChild());
  return Give(registry->core->StoreMessage({.registry = registry->name,
                                            .key = std::string(key),
                                            .method = std::string(method),
                                            .request = std::string(request),
                                            .delay = DelayOf(delay)}));
}

// The separate name keeps a program from running with an older library, in
// which every ID would be 0.
const Answer* SendToActorWithId(Registry* registry, std::string_view key,
                                std::string_view method,
                                std::string_view request,
                                int64_t delay) noexcept {
  return SendToActor(registry, key, method, request, delay);
}

const Answer* CancelMessage(Registry* registry, std::string_view key,
                            uint64_t id) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  return Give(registry->core->CancelMessage(NameOf(registry, key),
                                            registry::ActorMessageId(id)));
}

void CallActorThen(Registry* registry, std::string_view key,
                   std::string_view method, std::string_view request,
                   int64_t timeout, void (*then)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept {
  if (then == nullptr) {
    if (registry == nullptr || registry->core->InForkedChild()) return;
    return registry->core->CallAndForget(NameOf(registry, key), request,
                                         timeout, std::string(method));
  }
  Core::Each each = EachOf(then, std::move(context));
  if (registry == nullptr) return CompleteUnusable(each, MovedFrom());
  if (registry->core->InForkedChild()) {
    return CompleteUnusable(each, InAForkedChild());
  }
  registry->core->CallThen(NameOf(registry, key), request, timeout,
                           std::move(each), std::string(method));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
