// The events and effects through which a Program hosts and calls actors.
//
// A call is a StartMessage with `method`, and ends with a MessageDone. On
// failure, its `text` states the cause in plain words, and its error is:
//   kNotFound          no program hosted the type before the deadline
//   kInvalid           the handler threw, or the call is malformed
//   kTooLarge          the type, key, method or request exceeds its limit
//   kPermissionDenied  the cluster denied a lookup or a session
//   kUnavailable       any other failure without an effect
//   kOutcomeUnknown    the call took effect once or not at all
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTORS_IO_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTORS_IO_H_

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

inline constexpr size_t kMethodBytesMax = 64;
inline constexpr size_t kActorTypeBytesMax =
    kRegistryNameBytesMax - kActorHostsSuffix.size();
// The beginning of a MessageDone's text. The address follows.
inline constexpr std::string_view kHostUnreachable =
    "the actor's host cannot be reached at ";

// Identifies one hosting of a type. The application chooses it, and never
// reuses it.
using ActorHostId = raft::StrongNumber<struct ActorHostIdTag>;
// Identifies an activation within its program. It is also its process number.
using ActivationId = raft::StrongNumber<struct ActivationIdTag>;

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
  bool operator==(const HostActors&) const = default;
  RAREGISTRY_FIELDS(host, type, durable, reads, idle, max_active,
                    moves_per_second, move_volatile, batches_max)
};
// May be repeated, also after the host has drained.
struct DrainActors {
  static constexpr std::string_view kName = "DrainActors";
  ActorHostId host;
  bool operator==(const DrainActors&) const = default;
  RAREGISTRY_FIELDS(host)
};

// The result of one piece of application code.
struct ActorResult {
  enum class Status : uint8_t {
    kOk,
    kThrew,   // it may have changed the state before it failed
    kNotRun,  // the method is unknown, or the request cannot be decoded
  };
  Status status = Status::kOk;
  std::string text;  // the output, or the cause of the failure
  raft::Duration took;  // set by ExecuteBatch
  bool ok() const { return status == Status::kOk; }
  bool operator==(const ActorResult&) const = default;
  RAREGISTRY_FIELDS(status, text, took)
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
  bool operator==(const BatchRun&) const = default;
  RAREGISTRY_FIELDS(activation, results, state, broken)
};
// The response to RunStop, after the object has been destroyed.
struct StopRun {
  static constexpr std::string_view kName = "StopRun";
  ActivationId activation;
  bool operator==(const StopRun&) const = default;
  RAREGISTRY_FIELDS(activation)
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

// Immutable bytes that the threads of handlers share with the Program.
using SharedText = std::shared_ptr<const std::string>;

struct ActorRequest {
  std::string method;
  bool read_only = false;
  SharedText text;
  raft::FoundingId founding;
  SessionId session;
  Sequence sequence;
  raft::Time deadline = raft::Time::Never();  // the caller's
  raft::Time begin_by = raft::Time::Never();  // later, it could not finish
  // Is the same in every execution of a call, and differs between calls.
  std::string CallIdText() const;
  RAREGISTRY_FIELDS(method, read_only, session, sequence)
};
// Responses wait for their whole batch, so it starts no handler after this
// time.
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
  RAREGISTRY_FIELDS(host, activation, key, token, first, reload, requests)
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

// Actor calls and the monitoring of hosts each have their own connections.
enum class ActorChannel : uint8_t { kCalls, kMonitor };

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
// Uses ActorChannel::kCalls. A default `request` is a ping.
struct SendActorRequest {
  static constexpr std::string_view kName = "SendActorRequest";
  std::string address;
  CallRequest request;
  bool operator==(const SendActorRequest&) const = default;
  RAREGISTRY_FIELDS(address, request)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTORS_IO_H_
