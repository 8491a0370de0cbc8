// Actors: objects that are called by key from any program, are activated on one
// of the hosting processes by their first call, and can keep their state in the
// cluster.
//
//   raregistry::Actors users(cluster, "users");
//   auto host = users.Host(raregistry::DurableActor<std::string>().Write(
//       "rename", [](std::string& name, const std::string& new_name) {
//         return std::exchange(name, new_name);
//       }));
//   auto old_name = users.Call("user_123", "rename", "John");  // anywhere
//
// A call to a durable actor changes its state at most once, and exactly once if
// it succeeds. Its HANDLER may run more than once, so anything else that the
// handler does (sending mail, calling another actor) must tolerate repetition.
// Messages and timers (WriteContext) commit with the state instead.
//
// The rules of client.h for threads, lifetimes and compatibility apply here,
// and this header includes client.h. docs/actors.md is the manual.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_H_

#include <raregistry/client.h>
#include <raregistry/codec.h>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

namespace internal {
struct ActorHost;
struct Invocation;
struct Subscription;
struct Handler {
  std::string method;
  bool read_only;
  std::function<void(void* state, Invocation*)> run;
};
template <typename R, typename First, typename... Rest>
std::type_identity<First> FirstParameter(
    const std::function<R(First, Rest...)>&);
// The parameters of a generic lambda cannot be examined. A copy of a pointer
// still reaches the state.
template <typename F, typename State>
concept CopiesState = requires(F handler) {
  {
    internal::FirstParameter(std::function(handler))
    } -> std::same_as<std::type_identity<State>>;
}
&&!std::is_empty_v<State> && !requires { typename State::element_type; };
}  // namespace internal

// Declares a method's types once, for both callers and hosts:
//   inline constexpr raregistry::Method<Edit, EditResult> kEdit{"edit"};
// Either type can be void. A caller then omits the request, or passes {} if
// other arguments follow, and the handler has no parameter for it.
template <typename Request, typename Response>
struct Method {
  std::string_view name;  // 1 to 64 bytes
};

// Tells a handler or hook which actor it runs for. The views are valid until
// the handler or hook returns.
struct ActorContext {
  std::string_view key = {};
  // Fencing token of this activation; later activations have higher ones.
  uint64_t token = 0;
  // An idempotency key for side effects. It is the same in every execution of
  // one call, and different for every other call. It is empty in hooks.
  std::string_view call_id = {};
};

// A message or a change of a timer, as a handler requested it.
struct Outgoing {
  enum class Kind {
    kSend,
    kSetTimer,
    kCancelTimer,
    kSetTimerAt,
    kCancelTimers
  };
  Kind kind = Kind::kSend;
  std::string type = {};  // `type` and `key` are empty for a timer
  std::string key = {};
  std::string timer = {};
  std::string method = {};
  std::string request = {};
  std::chrono::milliseconds delay = {};
  bool encoded = true;  // if false, the write fails, and `request` says why
  std::chrono::system_clock::time_point at = {};  // of kSetTimerAt
};

// A durable Write handler can take `WriteContext&` as its third parameter. Its
// messages and timers commit together with its state, or not at all. A unit
// test can construct a context, call the handler, and inspect `outgoing`.
//
// A message is a stored call to a Write method, without a response. It takes
// effect exactly once; if its handler throws, it is retried. One handler can
// send 256 messages with 64 KiB in all. A delay is at most 10 years, and a
// negative one counts as 0. See docs/messages.md.
class WriteContext : public ActorContext {
 public:
  using Time = std::chrono::system_clock::time_point;

  explicit WriteContext(ActorContext context = {}) : ActorContext(context) {}
  // Messages sent through a copy would be lost.
  WriteContext(const WriteContext&) = delete;
  WriteContext& operator=(const WriteContext&) = delete;

  // Undelayed messages to one recipient take effect in the order of sending.
  template <typename Request, typename Response>
  void Send(std::string_view type, std::string_view to,
            Method<Request, Response> method,
            const internal::OrNothing<Request>& request =
                internal::NoRequest<Request>(),
            std::chrono::milliseconds delay = {}) {
    Add({.type = std::string(type), .key = std::string(to), .delay = delay},
        method.name, request);
  }
  // Sends a delayed message to this actor. Replaces a timer of the same name,
  // which has 1 to 64 bytes.
  template <typename Request, typename Response>
  void SetTimer(std::string_view name, Method<Request, Response> method,
                const internal::OrNothing<Request>& request,
                std::chrono::milliseconds delay) {
    Add({.kind = Outgoing::Kind::kSetTimer,
         .timer = std::string(name),
         .delay = delay},
        method.name, request);
  }
  // Like SetTimer, for a time that is at most 10 years ahead. A timer for a
  // past time fires at once. This periodic timer does not drift:
  //   context.SetTimerAt("tick", kTick, {}, context.NextPeriod(2s));
  template <typename Request, typename Response>
  void SetTimerAt(std::string_view name, Method<Request, Response> method,
                  const internal::OrNothing<Request>& request, Time at) {
    Add({.kind = Outgoing::Kind::kSetTimerAt,
         .timer = std::string(name),
         .at = at},
        method.name, request);
  }
  // These overloads use std::string for requests.
  void Send(std::string_view type, std::string_view to, std::string_view method,
            std::string_view request = {},
            std::chrono::milliseconds delay = {}) {
    Send(type, to, TextMethod{method}, std::string(request), delay);
  }
  void SetTimer(std::string_view name, std::string_view method,
                std::string_view request, std::chrono::milliseconds delay) {
    SetTimer(name, TextMethod{method}, std::string(request), delay);
  }
  void SetTimerAt(std::string_view name, std::string_view method,
                  std::string_view request, Time at) {
    SetTimerAt(name, TextMethod{method}, std::string(request), at);
  }
  // Does nothing if there is no such timer.
  void CancelTimer(std::string_view name) {
    outgoing_.push_back(
        {.kind = Outgoing::Kind::kCancelTimer, .timer = std::string(name)});
  }
  // Cancels all timers of this actor, except those that the handler sets
  // afterward. The write fails if the actor has more than 4,096 timers.
  void CancelTimers() {
    outgoing_.push_back({.kind = Outgoing::Kind::kCancelTimers});
  }
  const std::vector<Outgoing>& outgoing() const { return outgoing_; }
  // Returns the first of `due + period`, `due + 2 * period`, ... that is after
  // `now`. Without a positive period, it returns the later of `due` and `now`.
  Time NextPeriod(std::chrono::milliseconds period) const;

  // How often this message has failed before. It is 0 in a call.
  uint32_t failures = 0;
  // The time for which this message or timer was scheduled. Retries do not
  // change it. In a call, it equals `now`.
  Time due = {};
  // An estimate of the cluster's time when the handler began. A host that has
  // not learned that time yet uses its own clock.
  Time now = {};

 private:
  using TextMethod = Method<std::string, std::string>;
  template <typename Request>
  void Add(Outgoing next, std::string_view method, const Request& request);

  std::vector<Outgoing> outgoing_;
};

// The definition of an actor type; use DurableActor or VolatileActor.
//
// A handler is `Response(State&, const Request&)`, optionally with a third
// parameter `const ActorContext&` or, in a durable Write, `WriteContext&`. One
// actor runs one handler at a time. Different actors call the same function
// object concurrently, so it cannot be `mutable`. A handler that returns
// nothing responds with Response(). It must not call pthread_exit, which aborts
// the program.
template <typename State, bool kDurable>
class ActorType {
 public:
  // Durable state changes only in Write handlers.
  using HookState = std::conditional_t<kDurable, const State, State>;

  // Adds a method that may change the state. A durable actor responds after the
  // new state is committed. If its handler throws, or the state or response
  // exceeds 64 KiB or cannot be encoded, the changes are discarded and the
  // caller gets kInvalid with the reason. A volatile actor keeps the changes
  // made before an exception, and the caller gets kOutcomeUnknown.
  template <typename Request, typename Response, typename F>
  ActorType& Write(Method<Request, Response> method, F handler) {
    return AddWrite(method, std::move(handler));
  }
  // Adds a method whose handler gets `const State&`. A read of a durable actor
  // is linearizable, and adds no entry to the Raft log. Do not turn a Read into
  // a Write, or the reverse, in a rolling upgrade.
  template <typename Request, typename Response, typename F>
  ActorType& Read(Method<Request, Response> method, F handler);
  // These overloads use std::string for requests and responses.
  template <typename F>
  ActorType& Write(std::string_view method, F handler) {
    return AddWrite(Method<std::string, std::string>{method},
                    std::move(handler));
  }
  template <typename F>
  ActorType& Read(std::string_view method, F handler);
  // These overloads only add a warning.
  template <typename Request, typename Response, internal::CopiesState<State> F>
  [[deprecated(
      "the handler changes a copy; take the state as State&")]] ActorType&
  Write(Method<Request, Response> method, F handler) {
    return AddWrite(method, std::move(handler));
  }
  template <internal::CopiesState<State> F>
  [[deprecated(
      "the handler changes a copy; take the state as State&")]] ActorType&
  Write(std::string_view method, F handler) {
    return AddWrite(Method<std::string, std::string>{method},
                    std::move(handler));
  }

  // Runs before an activation's first handler. If it throws, or the stored
  // state cannot be decoded, the next host tries. If all fail, the waiting
  // calls get kUnavailable with the reason. The stored state is left unchanged.
  ActorType& OnStart(std::function<void(HookState&, const ActorContext&)> hook);
  // Runs after the last handler and, except for kLost, before the name is
  // released. Does not run after a crash. Exceptions go to Options::report.
  // The reason is kIdle, kRebalance, kShutdown or kLost.
  ActorType& OnStop(
      std::function<void(HookState&, const ActorContext&, StopReason)> hook);

 private:
  friend class Actors;
  template <typename Request, typename Response, typename F>
  ActorType& AddWrite(Method<Request, Response> method, F handler);

  std::vector<internal::Handler> handlers_;
  std::function<void(HookState&, const ActorContext&)> start_;
  std::function<void(HookState&, const ActorContext&, StopReason)> stop_;
};

// State is stored in the cluster: at most 64 KiB, encoded.
template <typename State>
using DurableActor = ActorType<State, true>;
// State is any default-constructible type and ends with the activation. A write
// is never repeated after a lost connection. Failover waits for Options::grace.
template <typename State>
using VolatileActor = ActorType<State, false>;

// The settings of an ActorHost.
struct HostOptions {
  // An actor without calls for this long is deactivated.
  std::chrono::milliseconds idle = std::chrono::minutes(5);
  // The maximum number of handlers and hooks that run at once. A handler that
  // waits in a function of this library does not count, and continues as soon
  // as its wait ends, even above this limit. While 256 handlers are waiting,
  // further blocking requests from handlers fail with kUnavailable.
  // To avoid that, only nested calls start a handler while 128 handlers (or
  // `threads`, if that is more) are running or waiting.
  // One more thread is reserved for stop hooks.
  size_t threads = 16;
  // Actors beyond this number are activated on other hosts. If all hosts are
  // full, a new durable actor replaces an idle one.
  size_t max_active = 100'000;
  // How many actors move to other hosts per second after the set of hosts has
  // changed. With 0, this host does not rebalance.
  size_t moves_per_second = 100;
  // Also moves volatile actors, although they lose their state when they move.
  bool move_volatile = false;
  // If false, this host takes no messages or timers, but still serves calls.
  // The environment variable RAREGISTRY_TAKE_MESSAGES=0 has the same effect.
  // Messages use at most half of `threads`, rounded up.
  bool take_messages = true;
};

// What one host has done for a method since it started.
struct MethodStats {
  std::string method = {};  // empty for calls of unknown methods
  uint64_t succeeded = 0;
  uint64_t failed = 0;   // for example, the handler threw
  uint64_t refused = 0;  // without effect, for example because of overload
  uint64_t queued = 0;   // the calls that wait, run or commit now
  std::chrono::microseconds handler_time = {};  // the sum of all runs
  // The sum of the times from arrival to response, without refused calls.
  std::chrono::microseconds latency = {};
  // Equal subscriptions of one program count once. Their reads count as calls.
  uint64_t subscriptions = 0;
};

// Hosts one actor type for as long as it exists. If the Client is destroyed
// first, the Client drains the host.
class [[nodiscard]] ActorHost {
 public:
  ActorHost() noexcept = default;
  ActorHost(ActorHost&&) noexcept = default;
  ActorHost& operator=(ActorHost&&) noexcept = default;
  // Calls Drain, and then waits for running handlers and hooks. From a handler
  // or hook of this host, the destructor and Drain do not wait. Nor does the
  // destructor wait where CancelAndWait would return false.
  ~ActorHost() = default;

  // The code is kOk while the host accepts activations, and kWaiting while the
  // library is trying to register the host. Any other code is permanent:
  // kUnavailable after Drain, and kInvalid for a mistake in the type or the
  // options. Such mistakes and missing permissions also go to Options::report.
  Error error() const;
  // Returns the number of actors that are active on this host.
  size_t active() const;
  // Both are empty after the host has drained. The text has Prometheus's
  // format, and adds latency histograms. `others` are hosts of further types to
  // include.
  std::vector<MethodStats> Stats() const;
  std::string Metrics(const std::vector<const ActorHost*>& others = {}) const;
  // Stops accepting activations, and deactivates each actor after its current
  // batch. Calls that have not started go to other hosts. Returns kUnavailable
  // if the timeout expires first; the drain then continues.
  Error Drain(Timeout timeout = {});
  // Drains and waits as the destructor does, and returns whether it could wait.
  // client.h gives the rules.
  bool CancelAndWait();

 private:
  friend class Actors;
  std::shared_ptr<internal::ActorHost> host_;
};

// Watches an actor for as long as it exists (Actors::Watch).
template <typename Response>
class [[nodiscard]] Subscription {
 public:
  Subscription() noexcept = default;
  Subscription(Subscription&&) noexcept = default;
  Subscription& operator=(Subscription&&) noexcept = default;
  // Cancels the subscription without waiting. A running callback finishes, and
  // a pending `then` gets kUnavailable.
  ~Subscription() = default;

  // Cancels as the destructor does, and waits until the callback or a pending
  // `then` has returned. A later `then` gets kNotFound. Returns false without
  // waiting if it would wait for itself, directly or through a cycle of such
  // calls. The caller must hold no mutex that the callback takes.
  bool CancelAndWait();

  // Calls `then` once, with the latest result that no earlier `then` has got,
  // as soon as there is one. After the end, every `then` gets its reason. Only
  // one `then` can wait at a time, and only if Watch got no callback.
  void NextThen(std::function<void(Result<Response>)> then) &;

 private:
  friend class Actors;
  friend struct internal::AsyncStart;
  std::shared_ptr<internal::Subscription> subscription_;
};

// The actors of one type. Active actors are names in the unique registry
// `type`; their hosts are listed in the registry `type` + ".hosts".
class Actors {
 public:
  Actors(Client& client, std::string_view type);  // does not wait

  // Hosts this type in this program, without waiting for the cluster. The host
  // registers again after an outage.
  template <typename State, bool kDurable>
  ActorHost Host(ActorType<State, kDurable> type,
                 HostOptions options = {}) const;

  // Activates the actor if necessary, and retries through failovers until the
  // timeout. Errors:
  // - kNotFound: No process hosted this type before the timeout.
  // - kUnavailable: The call had no effect, and may be repeated.
  // - kInvalid: The call had no effect. The handler threw (see Error::refusal),
  //   the method does not exist, the request cannot be decoded, or an actor
  //   called itself.
  // - kOutcomeUnknown: The call took effect once or not at all, and may still
  //   take effect, so a new Call would be a second call. A response that cannot
  //   be decoded has this code too.
  template <typename Request, typename Response>
  Result<Response> Call(std::string_view key, Method<Request, Response> method,
                        const internal::OrNothing<Request>& request =
                            internal::NoRequest<Request>(),
                        Timeout timeout = {}) const;
  Result<std::string> Call(std::string_view key, std::string_view method,
                           std::string_view request = {},
                           Timeout timeout = {}) const;
  // Like Call, but these return immediately and pass the result to `then`,
  // exactly once. With an empty `then`, ~Client completes the call or reports
  // that it could not.
  template <typename Request, typename Response>
  void CallThen(
      std::string_view key, Method<Request, Response> method,
      const internal::OrNothing<Request>& request,
      std::type_identity_t<std::function<void(Result<Response>)>> then,
      Timeout timeout = {}) const;
  void CallThen(std::string_view key, std::string_view method,
                std::string_view request,
                std::function<void(Result<std::string>)> then,
                Timeout timeout = {}) const;
  // Makes the calls, each a key and a request, in parallel, and waits for all.
  // A handler should use this instead of waiting for CallThen, which would keep
  // its thread from the actors that it calls.
  template <typename Request, typename Response>
  std::vector<Result<Response>> CallEach(
      Method<Request, Response> method,
      const std::vector<std::pair<std::string, internal::OrNothing<Request>>>&
          calls,
      Timeout timeout = {}) const;
  std::vector<Result<std::string>> CallEach(
      std::string_view method,
      const std::vector<std::pair<std::string, std::string>>& calls,
      Timeout timeout = {}) const;
  // Watches the response of a Read method, without waiting. The results are the
  // current response, and then each different one, also through failovers. They
  // show committed state and never go backward; a slow subscriber skips some.
  // The actor stays active meanwhile. Two errors are results too:
  // - kWaiting: There is an outage or overload. The current response follows.
  // - kInvalid with Error::refusal: The handler threw.
  // Any other error is the last result: a missing permission, a method that is
  // no Read, a response that cannot be decoded, or Options::max_host_crashes.
  // That error also goes to Options::report.
  //
  // `each` gets the results, one at a time. It takes a Result<Response>, and
  // optionally a Request&. If it changes that request, the next result is the
  // response to the new request.
  template <typename Request, typename Response, typename F>
  Subscription<Response> Watch(std::string_view key,
                               Method<Request, Response> method,
                               const internal::OrNothing<Request>& request,
                               F each) const;
  // Without a callback, Subscription::NextThen gets the results.
  template <typename Request, typename Response>
  Subscription<Response> Watch(std::string_view key,
                               Method<Request, Response> method,
                               const internal::OrNothing<Request>& request =
                                   internal::NoRequest<Request>()) const;
  template <typename F>
  Subscription<std::string> Watch(std::string_view key, std::string_view method,
                                  std::string_view request, F each) const;
  Subscription<std::string> Watch(std::string_view key, std::string_view method,
                                  std::string_view request = {}) const;
  // Stores a message (see WriteContext), and waits for that commit but not for
  // the handler. After kOutcomeUnknown it may have been stored; after other
  // errors it was not:
  // - kNotFound: No program had ever hosted this type at Options::timeout.
  // - kUnavailable: The cluster is unreachable or full, or has too many
  //   messages for this actor or type.
  // - kInvalid: A limit is exceeded, a permission is missing, or the caller is
  //   a durable actor's handler, which must use WriteContext::Send.
  template <typename Request, typename Response>
  [[nodiscard]] Error Send(std::string_view key,
                           Method<Request, Response> method,
                           const internal::OrNothing<Request>& request =
                               internal::NoRequest<Request>(),
                           std::chrono::milliseconds delay = {}) const;
  [[nodiscard]] Error Send(std::string_view key, std::string_view method,
                           std::string_view request = {},
                           std::chrono::milliseconds delay = {}) const;
  // Like Send, but these return immediately and pass the result to `then`,
  // exactly once. Without `then`, a failure goes to Options::report. Messages
  // that are sent concurrently can be stored in any order.
  template <typename Request, typename Response>
  void SendThen(std::string_view key, Method<Request, Response> method,
                const internal::OrNothing<Request>& request,
                std::function<void(Error)> then,
                std::chrono::milliseconds delay = {}) const;
  void SendThen(std::string_view key, std::string_view method,
                std::string_view request, std::function<void(Error)> then,
                std::chrono::milliseconds delay = {}) const;
  // Like Send, and returns the message's ID.
  template <typename Request, typename Response>
  [[nodiscard]] Result<uint64_t> SendWithId(
      std::string_view key, Method<Request, Response> method,
      const internal::OrNothing<Request>& request =
          internal::NoRequest<Request>(),
      std::chrono::milliseconds delay = {}) const;
  [[nodiscard]] Result<uint64_t> SendWithId(
      std::string_view key, std::string_view method,
      std::string_view request = {},
      std::chrono::milliseconds delay = {}) const;
  // Discards a stored message to the actor `key`. After kOk, the message never
  // takes effect, although its handler may have run or may still be running.
  // - kNotFound: The message is not stored, so it may have taken effect.
  // - kInvalid: The `admin` permission for the type is missing, or the caller
  //   is a durable actor's handler.
  // - kUnavailable: Nothing was discarded.
  // - kOutcomeUnknown: The message may have been discarded, or may still be.
  [[nodiscard]] Error Cancel(std::string_view key, uint64_t id) const;
  // Like UniqueRegistry::client_closed.
  bool client_closed() const;

 private:
  friend struct internal::AsyncStart;
  std::shared_ptr<internal::Registry> registry_;
};

struct Record {
  std::string key = {};
  std::string value = {};  // empty: there is no record
  uint64_t modified = 0;   // the revision of the last write
};

// Records are values that outlive the holders of their names, in a unique
// registry. Durable actors keep their state in records. The holder of a Lock
// and the hooks of a volatile actor can use them too. Even reading a record
// needs the `write` permission.
class Records {
 public:
  Records(Client& client, std::string_view registry);  // does not wait

  // The read is linearizable. Acquire the name before you load its record.
  Result<Record> Load(std::string_view key) const;
  // Stores up to 64 KiB under the name that `held` holds, and waits for the
  // commit. An empty value deletes the record. Fails with kNotFound if the name
  // is not held.
  Error Save(const Held& held, std::string_view value) const;
  // The same, with a token. Token 0 writes only while the name is free, needs
  // the `admin` permission, and creates the registry if necessary. The errors
  // include:
  // - kNotFound: This client does not hold the name with this token. Or the
  //   token is 0, and it has a Held for the key that never got the name.
  // - kInvalid: The token belongs to a durable actor.
  // - kAlreadyRegistered: The token is 0, and the name is held.
  Error Save(std::string_view key, uint64_t token,
             std::string_view value) const;
  // Returns one page of the records whose keys begin with `prefix` and are
  // greater than `after`, in key order. The page is empty at the end.
  Result<std::vector<Record>> List(std::string_view prefix = {},
                                   std::string_view after = {}) const;

 private:
  std::shared_ptr<internal::Registry> registry_;
};

}  // namespace v1
}  // namespace raregistry

#include <raregistry/actors_inline.h>
#include <raregistry/subscriptions_inline.h>

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_H_
