// Internal: the functions that libraregistry exports for actors and records.
// Include <raregistry/actors.h> instead of this file. Released functions never
// change; client_inline.h explains why.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_EXPORTS_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_EXPORTS_H_

#include <raregistry/client_exports.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {
namespace internal {

struct ActorHost;
struct Invocation;
struct HostSettings;
struct Subscription;
struct Delivery;

#pragma GCC visibility push(default)

// One execution of a handler, hook or codec. Input is the request or the stored
// state; output is the response or the encoded state.
std::string_view InputOf(const Invocation* invocation) noexcept;
std::string_view KeyOf(const Invocation* invocation) noexcept;
std::string_view CallIdOf(const Invocation* invocation) noexcept;
uint64_t ActivationTokenOf(const Invocation* invocation) noexcept;
int StopReasonOf(const Invocation* invocation) noexcept;
void SetOutput(Invocation* invocation, std::string_view bytes) noexcept;
void SetFailed(Invocation* invocation, std::string_view why) noexcept;
// Like SetFailed, but the handler has not run.
void SetNotRun(Invocation* invocation, std::string_view why) noexcept;
uint32_t FailuresOf(const Invocation* invocation) noexcept;
// `kind` is an Outgoing::Kind, and each `delay` is in milliseconds.
void AddOutgoing(Invocation* invocation, int kind, std::string_view type,
                 std::string_view key, std::string_view timer,
                 std::string_view method, std::string_view request,
                 int64_t delay) noexcept;
// The times of these three functions are microseconds since the Unix epoch.
int64_t ClusterTimeOf(const Invocation* invocation) noexcept;
// Returns `now` in a call.
int64_t DueTimeOf(const Invocation* invocation, int64_t now) noexcept;
void AddTimerAt(Invocation* invocation, std::string_view timer,
                std::string_view method, std::string_view request,
                int64_t at) noexcept;

using StateFunction = std::function<void(void* state, Invocation*)>;
// `make` builds a state from the input. `encode` is empty for a volatile type.
// After each write the library encodes the state and builds it again from those
// bytes, so it never commits a state that could not be loaded.
HostSettings* NewHostSettings(std::shared_ptr<void> (*make)(Invocation*),
                              StateFunction encode) noexcept;
void AddMethod(HostSettings* settings, std::string_view name, bool read_only,
               StateFunction run) noexcept;
void SetStartHook(HostSettings* settings, StateFunction run) noexcept;
void SetStopHook(HostSettings* settings, StateFunction run) noexcept;
void SetIdle(HostSettings* settings, int64_t milliseconds) noexcept;
void SetThreads(HostSettings* settings, size_t threads) noexcept;
void SetMaxActive(HostSettings* settings, size_t actors) noexcept;
void SetMoveRate(HostSettings* settings, size_t per_second) noexcept;
void MoveVolatileActors(HostSettings* settings) noexcept;
void TakeNoMessages(HostSettings* settings) noexcept;
// Takes ownership of `settings`.
ActorHost* StartHost(Registry* registry, HostSettings* settings) noexcept;
void Close(ActorHost* host) noexcept;
// These functions accept nullptr for an ActorHost that hosts nothing. Each
// `timeout` is in milliseconds, and INT64_MAX selects Options::timeout.
const Answer* ErrorOfHost(const ActorHost* host) noexcept;
bool CancelAndWait(ActorHost* host) noexcept;
size_t ActiveActorsOf(const ActorHost* host) noexcept;
const Answer* DrainHost(ActorHost* host, int64_t timeout) noexcept;
// Passes each method's name, and its seven numbers in the order of MethodStats.
using StatsVisitor = std::function<void(std::string_view, const uint64_t*)>;
void VisitStatsWithSubscriptions(const ActorHost* host,
                                 const StatsVisitor& visit) noexcept;
// The Answer's message is the text.
const Answer* MetricsOf(const ActorHost* const* hosts, size_t count) noexcept;

// The Answer's message is the actor's response.
const Answer* CallActor(Registry* registry, std::string_view key,
                        std::string_view method, std::string_view request,
                        int64_t timeout) noexcept;
void CallActorThen(Registry* registry, std::string_view key,
                   std::string_view method, std::string_view request,
                   int64_t timeout, void (*then)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept;
// Unless the Answer is an error, ReplyAt gives the result of each call.
// `calls` has the key and then the request of each of the `count` calls.
const Answer* CallActors(Registry* registry, std::string_view method,
                         const std::string_view* calls, size_t count,
                         int64_t timeout) noexcept;
const Answer* SendToActor(Registry* registry, std::string_view key,
                          std::string_view method, std::string_view request,
                          int64_t delay) noexcept;
// The Answer's number is the message's ID.
const Answer* SendToActorWithId(Registry* registry, std::string_view key,
                                std::string_view method,
                                std::string_view request,
                                int64_t delay) noexcept;
// `then` may be null.
void SendToActorThen(Registry* registry, std::string_view key,
                     std::string_view method, std::string_view request,
                     int64_t delay, void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept;
void SendToActorThenFor(Registry* registry, std::string_view key,
                        std::string_view method, std::string_view request,
                        int64_t delay, int64_t timeout,
                        void (*then)(void*, const Answer*),
                        std::shared_ptr<void> context) noexcept;
const Answer* CancelMessage(Registry* registry, std::string_view key,
                            uint64_t id) noexcept;

// One result of a subscription, while its callback runs. Each `failure`, unless
// it is empty, ends the subscription and continues the sentence "... has
// ended:".
const Answer* AnswerOf(const Delivery* delivery) noexcept;
// Returns the error that replaces this result. The delivery owns it.
const Answer* EndSubscription(Delivery* delivery,
                              std::string_view failure) noexcept;
void SetRequest(Delivery* delivery, std::string_view request,
                std::string_view failure) noexcept;
// `each` may be null.
Subscription* Subscribe(Registry* registry, std::string_view key,
                        std::string_view method, std::string_view request,
                        std::string_view failure,
                        void (*each)(void*, Delivery*),
                        std::shared_ptr<void> context) noexcept;
// Accepts nullptr for a Subscription that watches nothing.
void NextThen(Subscription* subscription, void (*then)(void*, Delivery*),
              std::shared_ptr<void> context) noexcept;
// These two work like WaitThenFor and its CancelWait.
uint64_t NextThenFor(Subscription* subscription, int64_t timeout,
                     void (*then)(void*, Delivery*),
                     std::shared_ptr<void> context) noexcept;
void CancelWait(Subscription* subscription, uint64_t wait) noexcept;
// Returns a copy for PutBack, or null if discarding the result loses nothing.
std::shared_ptr<const Delivery> KeepDelivery(const Delivery* delivery) noexcept;
// Leaves an unused result to the next `then`, unless there is a newer result.
void PutBack(Subscription* subscription, const Delivery* kept) noexcept;
// Accepts nullptr.
bool CancelAndWait(Subscription* subscription) noexcept;
void Close(Subscription* subscription) noexcept;

// The Answer lists records as registrations with a key, a value and a revision.
const Answer* LoadRecord(Registry* registry, std::string_view key) noexcept;
const Answer* LoadRecords(Registry* registry, std::string_view prefix,
                          std::string_view after) noexcept;
const Answer* StoreRecord(Registry* registry, std::string_view key,
                          uint64_t token, std::string_view value) noexcept;
const Answer* StoreHeldRecord(Registry* registry, const Held* held,
                              std::string_view value) noexcept;

#pragma GCC visibility pop

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_EXPORTS_H_
