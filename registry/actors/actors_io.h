// The events and effects through which a Program hosts and calls actors.
//
// A call is a StartMessage with `method`, and ends with a MessageDone. On
// failure, its `text` states the cause in plain words, and its error is:
//   kNotFound          no program hosted the type before the deadline
//   kInvalid           the handler threw, or the call is malformed
//   kTooLarge          the type, key, method or request exceeds its limit
//   kPermissionDenied  the cluster denied a lookup, a session or the commit
//   kUnavailable       any other failure without an effect
//   kOutcomeUnknown    the call took effect once or not at all
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTORS_IO_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTORS_IO_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "registry/calls/calls.h"
#include "registry/calls/calls_receiver.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// The limits of what one handler sends.
inline constexpr size_t kHandlerSendsMax = 256;
inline constexpr size_t kHandlerSendBytesMax = 64 << 10;
inline constexpr size_t kActorTypeBytesMax =
    kRegistryNameBytesMax - kActorHostsSuffix.size();
// The beginning of a MessageDone's text. The address follows.
inline constexpr std::string_view kHostUnreachable =
    "the actor's host cannot be reached at ";
inline constexpr std::string_view kVolatileBesideDurable =
    "this host's actors are volatile, but another host of the type is durable";

// Identifies one hosting of a type. The application chooses it, and never
// reuses it.
using ActorHostId = raft::StrongNumber<struct ActorHostIdTag>;
// Identifies an activation within its program. It is also its process number.
using ActivationId = raft::StrongNumber<struct ActivationIdTag>;
// Identifies a subscription. The application chooses it, and never reuses it.
using SubscriptionId = raft::StrongNumber<struct SubscriptionIdTag>;
// The number of different requests under which one actor can be watched.
inline constexpr size_t kWatchedRequestsMax = 256;

struct ActorsOptions {
  // The lease of the session that holds host entries and durable activations.
  raft::Duration lease = raft::Millis(3'000);
  // Rebalancing begins when the host list has not changed for this long.
  raft::Duration stable_after = raft::Millis(10'000);
  raft::Duration save_timeout = raft::Millis(5'000);
  size_t save_bytes_max = 1 << 20;  // of all outstanding SaveRecord commands
  size_t queue_max = 65'536;        // requests that wait for one actor
  size_t queued_bytes_max = 256 << 20;  // of the requests for all actors
  uint32_t slots = kCallSlots;          // calls in flight to one type
  size_t routes_max = 100'000;          // actors whose location is cached
  // A location is looked up again within this time, which checks the caller's
  // permission. Program uses its session's lease.
  raft::Duration route_lifetime = raft::Millis(10'000);
  // A call ends when so many hosts have died with it. 0 means no limit.
  // With 1, subscriptions also spare the majority (majority_guard.h).
  uint64_t host_crashes_max = 3;
  // Subscribers are told of an outage that has lasted this long.
  raft::Duration poll_timeout = raft::Millis(5'000);
  raft::Duration hung_after = raft::Millis(5'000);  // of a running handler
  size_t patch_from_bytes = 256;  // smaller states are always logged whole
  // Reads that finish within this time are confirmed together. The default
  // joins those of one turn of the event loop.
  raft::Duration confirm_interval = raft::Micros(1);
  // For simulations: lowers the constants that bound the actors of one step,
  // and the requests in flight.
  size_t batch_items = SIZE_MAX;
  size_t batch_bytes = SIZE_MAX;  // likewise, the responses of one batch
  // For `registryctl top`, hosts report their load, and the program reports
  // calls to actors or servers that keep failing.
  bool reports = false;
};

// ------------------------------------------------- events of the application

// Hosts a type until DrainActors or EndWaits. ActorHostChanged reports
// progress.
struct HostActors {
  static constexpr std::string_view kName = "HostActors";
  ActorHostId host;
  std::string type;
  bool durable = false;
  std::vector<std::string> reads;  // every other method counts as a write
  raft::Duration idle = raft::Millis(300'000);
  uint64_t max_active = 100'000;
  uint64_t moves_per_second = 100;
  bool move_volatile = false;  // rebalance although a move loses the state
  // With so many batches outstanding, only nested calls start another batch.
  // Otherwise a burst would start more handlers than the thread pool lets wait.
  uint64_t batches_max = 128;
  std::vector<std::string> methods = {};  // the reads and the writes
  // How many deliveries of messages may run at once. With 0, it takes none.
  uint64_t delivery_threads = 0;
  bool without_node = false;  // the program certainly embeds no node
  uint64_t threads = 16;      // for its handlers
  bool operator==(const HostActors&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("host", host), f("type", type), f("durable", durable), f("reads", reads),
        f("idle", idle), f("max_active", max_active),
        f("moves_per_second", moves_per_second),
        f("move_volatile", move_volatile), f("batches_max", batches_max),
        f("methods", methods);
    if (delivery_threads > 0) f("delivery_threads", delivery_threads);
    if (without_node) f("without_node", without_node);
    f("threads", threads);
  }
};
// May be repeated, also after the host has drained.
struct DrainActors {
  static constexpr std::string_view kName = "DrainActors";
  ActorHostId host;
  bool operator==(const DrainActors&) const = default;
  RAREGISTRY_FIELDS(host)
};

// Watches the response of a Read method. SubscriptionChanged reports it.
struct Subscribe {
  static constexpr std::string_view kName = "Subscribe";
  SubscriptionId subscription;
  std::string type;
  std::string key;
  std::string method;
  std::string request;
  // The same subscriber's subscription with its previous request, whose
  // Unsubscribe follows.
  SubscriptionId replaces = {};
  std::optional<uint64_t> host_crashes_max = std::nullopt;  // see StartMessage
  // The subscriber has lost its previous relay, which may have been embedded in
  // the actor's host. The subscription begins as if its host had crashed.
  bool after_crash = false;
  bool operator==(const Subscribe&) const = default;
  RAREGISTRY_FIELDS(subscription, type, key, method, request)
};
// Is ignored if the subscription has ended.
struct Unsubscribe {
  static constexpr std::string_view kName = "Unsubscribe";
  SubscriptionId subscription;
  bool operator==(const Unsubscribe&) const = default;
  RAREGISTRY_FIELDS(subscription)
};

// The result of one piece of application code.
struct ActorResult {
  enum class Status : uint8_t {
    kOk,
    kThrew,    // it may have changed the state before it failed
    kNotRun,   // the method is unknown, or the request cannot be decoded
    kSkipped,  // a message after a failure in its queue, or a changed timer
  };
  Status status = Status::kOk;
  std::string text;     // the output, or the cause of the failure
  raft::Duration took;  // set by ExecuteBatch
  std::vector<OutgoingMessage> outgoing = {};
  bool ok() const { return status == Status::kOk; }
  bool failed() const { return !ok() && status != Status::kSkipped; }
  bool operator==(const ActorResult&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("status", status), f("text", text), f("took", took);
    if (!outgoing.empty()) f("outgoing", outgoing);
  }
};
// The response to RunBatch, as ExecuteBatch (batch_execution.h) returns it.
struct BatchRun {
  static constexpr std::string_view kName = "BatchRun";
  ActivationId activation;
  std::vector<ActorResult>
      results;  // of the first requests; the rest did not run
  std::optional<std::string> state;  // absent: unchanged
  // If set, the object could not be loaded or started, for this reason.
  std::optional<std::string> broken;
  bool recalled = false;  // by RecallBatch; no object was created or touched
  raft::Duration setup = {};  // for loading the state, and for the start hook
  bool operator==(const BatchRun&) const = default;
  RAREGISTRY_FIELDS(activation, results, state, broken, recalled)
};
// The response to RunStop, after the object has been destroyed.
struct StopRun {
  static constexpr std::string_view kName = "StopRun";
  ActivationId activation;
  bool operator==(const StopRun&) const = default;
  RAREGISTRY_FIELDS(activation)
};

struct RunningHandler {
  ActivationId activation;
  std::string method;  // empty for a hook
  raft::Time since;
  bool operator==(const RunningHandler&) const = default;
  RAREGISTRY_FIELDS(activation, method, since)
};
// The response to InspectHandlers.
struct HandlersSeen {
  static constexpr std::string_view kName = "HandlersSeen";
  ActorHostId host;
  std::vector<RunningHandler> running;
  bool has_free_thread = false;
  bool operator==(const HandlersSeen&) const = default;
  RAREGISTRY_FIELDS(host, running, has_free_thread)
};

// ----------------------------------------------- effects for the application

// The states after kAccepting are reached in this order, and some may be
// skipped.
enum class ActorHostState : uint8_t {
  kWaiting,  // the initial state; `why` may give a cause
  kAccepting,
  kDraining,
  kStopped,  // all objects are destroyed, and no RunBatch or RunStop follows
  kDrained,  // all names are released too; this is the host's last effect
};
// A HostActors that is invalid, or too late, leads to kDrained with a cause.
struct ActorHostChanged {
  static constexpr std::string_view kName = "ActorHostChanged";
  ActorHostId host;
  ActorHostState state = ActorHostState::kWaiting;
  Failure why = {Error::kOk};
  bool operator==(const ActorHostChanged&) const = default;
  RAREGISTRY_FIELDS(host, state, why)
};

struct SubscriptionChanged {
  static constexpr std::string_view kName = "SubscriptionChanged";
  enum class Kind : uint8_t {
    kResponse,  // possibly a handler's exception
    kWaiting,   // the current response follows after the outage or overload
    kEnded,
  };
  std::vector<SubscriptionId> subscriptions;
  Kind kind = Kind::kResponse;
  MessageDone result;  // as of a call, but without an ID
  RAREGISTRY_FIELDS(subscriptions, kind, result)
};

// Immutable bytes that the threads of handlers share with the Program.
using SharedText = std::shared_ptr<const std::string>;
using SharedMessage = std::shared_ptr<const ActorMessage>;

struct ActorRequest {
  std::string method;
  bool read_only = false;
  SharedText text;
  raft::FoundingId founding;
  SessionId session;
  Sequence sequence;
  raft::Time deadline = raft::Time::Never();  // the caller's
  raft::Time begin_by = raft::Time::Never();  // later, it could not finish
  SharedMessage message = nullptr;            // null for a call
  // Cluster time minus the program's time. 0: the host has not learned it yet.
  raft::Duration clock_offset = {};
  // Estimates cluster time, which has reached the message's due time. Returns 0
  // if it is unknown.
  ClusterTime ClusterTimeAt(raft::Time now) const;
  // Is the same in every execution of a call, and differs between calls.
  std::string CallIdText() const;
  RAREGISTRY_FIELDS(method, read_only, session, sequence)
};
// Responses wait for their whole batch, so it starts no handler after this
// time. Slow commits allow a longer one.
inline constexpr raft::Duration kBatchTime = raft::Millis(50);
// Asks for ExecuteBatch on any thread. An activation has at most one RunBatch
// or RunStop outstanding.
struct RunBatch {
  static constexpr std::string_view kName = "RunBatch";
  ActorHostId host;
  ActivationId activation;
  Pid process;  // for StartMessage::from
  std::string key;
  Revision token;
  bool durable = false;
  bool first = false;   // the application creates an ActorObject for it
  bool reload = false;  // the object holds changes that were not committed
  SharedText state;     // the committed state; null if it is empty
  raft::Time begin_by = raft::Time::Never();  // no handler begins from then on
  std::vector<ActorRequest> requests;
  raft::Duration time = kBatchTime;
  size_t bytes = SIZE_MAX;  // see ActorsOptions::batch_bytes
  // A free thread takes the waiting batch of calls with the lowest tag (see
  // ThreadShares). Messages have the tag 0.
  uint64_t tag = 0;
  bool nested = false;  // a handler may be waiting for one of its calls
  // Its requests are messages. It gets a thread before the waiting calls, but
  // only while fewer than HostActors::delivery_threads deliveries are running.
  bool is_delivery() const { return requests.front().message != nullptr; }
  RAREGISTRY_FIELDS(host, activation, key, token, first, reload, requests)
};

// If the batch still waits for a thread, asks for a BatchRun with `recalled`.
struct RecallBatch {
  static constexpr std::string_view kName = "RecallBatch";
  ActorHostId host;
  ActivationId activation;
  RAREGISTRY_FIELDS(host, activation)
};
// Asks for HandlersSeen. Polling costs less than an event for every handler.
struct InspectHandlers {
  static constexpr std::string_view kName = "InspectHandlers";
  ActorHostId host;
  RAREGISTRY_FIELDS(host)
};
// A message for the operator. Each kind has its own rate limit.
struct ActorReport {
  static constexpr std::string_view kName = "ActorReport";
  enum class Kind : uint8_t {
    kSlow,
    kHung,
    kFailed,
    kNotStarted,
    kOverloaded,
    kHost,
    kSaveRefused
  };
  ActorHostId host;
  Kind kind = Kind::kHost;
  std::string key;       // empty: it is about the host
  std::string method;    // empty: it is about the actor
  std::string text;      // continues a sentence that begins with that subject
  uint64_t omitted = 0;  // reports of this kind since the previous one
  RAREGISTRY_FIELDS(host, kind, key, method, text, omitted)
};

inline constexpr std::array<int64_t, 13> kActorLatencyBoundsUs = {
    100,    500,     1'000,   2'500,     5'000,     10'000,    25'000,
    50'000, 100'000, 250'000, 1'000'000, 2'500'000, 10'000'000};
// What a host has done for one method since it started.
struct MethodCounts {
  std::string method;  // empty for all unknown methods
  uint64_t succeeded = 0;
  uint64_t failed = 0;
  uint64_t refused = 0;
  uint64_t queued = 0;  // waiting, running or committing now
  uint64_t polls = 0;   // held now, for subscriptions
  int64_t handler_us = 0;
  // From arrival to response, of the calls that succeeded or failed.
  int64_t latency_us = 0;
  std::array<uint64_t, kActorLatencyBoundsUs.size() + 1> latencies = {};
};

enum class ActorStopReason : uint8_t { kIdle, kRebalance, kShutdown, kLost };
// Asks for ExecuteStop, and then for the destruction of the object. Exactly the
// activations that had a RunBatch get it, unless ProgramLeaves comes first.
struct RunStop {
  static constexpr std::string_view kName = "RunStop";
  ActorHostId host;
  ActivationId activation;
  Pid process;
  std::string key;
  Revision token;
  ActorStopReason reason = ActorStopReason::kIdle;
  bool hook = true;     // false if the object is broken
  bool reload = false;  // as in RunBatch
  SharedText state;
  RAREGISTRY_FIELDS(host, activation, key, token, reason, hook, reload)
};

// ------------------------------------- events and effects that ProgramLink
// handles

// Calls, the monitoring of hosts and subscriptions have separate connections.
enum class ActorChannel : uint8_t { kCalls, kMonitor, kPolls };

struct ActorRequestReceived {
  static constexpr std::string_view kName = "ActorRequestReceived";
  CallTicket ticket;
  CallRequest request;  // has an ActorHeader
  bool operator==(const ActorRequestReceived&) const = default;
  RAREGISTRY_FIELDS(ticket, request)
};
struct ActorLinkEvent {
  static constexpr std::string_view kName = "ActorLinkEvent";
  ActorChannel channel = ActorChannel::kCalls;
  std::variant<HostOpened, HostClosed, MessageAnswered> what;
  bool operator==(const ActorLinkEvent&) const = default;
  RAREGISTRY_FIELDS(channel, what)
};
struct SetActorLink {
  static constexpr std::string_view kName = "SetActorLink";
  ActorChannel channel = ActorChannel::kCalls;
  std::string address;
  bool open = false;  // false closes it, and no HostClosed follows
  bool operator==(const SetActorLink&) const = default;
  RAREGISTRY_FIELDS(channel, address, open)
};
// A default `request` is a ping.
struct SendActorRequest {
  static constexpr std::string_view kName = "SendActorRequest";
  std::string address;
  CallRequest request;
  ActorChannel channel = ActorChannel::kCalls;
  bool operator==(const SendActorRequest&) const = default;
  RAREGISTRY_FIELDS(address, request)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTORS_IO_H_
