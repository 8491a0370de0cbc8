// The operations on durable messages and timers. A message is a stored call to
// a durable actor, and a timer is a named, delayed message to oneself.
// docs/internals/operations.md defines them. The field `registry` is always the
// recipient's actor type.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_MESSAGES_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_MESSAGES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/version.h"
#include "registry/protocol/key_range.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

inline constexpr raft::Version kMessagesSince{5};

// FORMAT: the limits of messages, and of the commands that change them.
inline constexpr size_t kMethodBytesMax = 64;
inline constexpr size_t kTimerNameBytesMax = 64;
inline constexpr size_t kMessageErrorBytesMax = 256;
inline constexpr raft::Duration kDelayMax =
    raft::Millis(int64_t{3653} * 86'400'000);
inline constexpr size_t kOutgoingMax = 1024;  // of one SaveRecord
inline constexpr size_t kDeliveryMessagesMax = 64;
inline constexpr size_t kDeliveryBytesMax = 256 << 10;
inline constexpr size_t kTakenActorsMax = 64;
inline constexpr size_t kResolvedMessagesMax = 128;
inline constexpr uint8_t kInterruptionsMax = 3;  // then the message is parked
inline constexpr raft::Duration kRetryDelayMax = raft::Millis(300'000);
// For this long after interruptions on two hosts, only one host takes a type.
inline constexpr raft::Duration kCautionTime = raft::Millis(60'000);

// The median of the voters' wall clocks, since the Unix epoch. It can go back.
using ClusterTime = raft::Time;
inline constexpr ClusterTime kClusterTimeMax(int64_t{1} << 61);

// FORMAT: the revision of the sending command times kOutgoingMax, plus the
// position in that command.
using ActorMessageId = raft::StrongNumber<struct ActorMessageIdTag>;
inline ActorMessageId MessageIdAt(Revision revision, size_t position) {
  return ActorMessageId(revision.value() * kOutgoingMax + position);
}

// A stored message, without its recipient.
struct ActorMessage {
  // FORMAT. Messages with the same kind and source form a queue, except that
  // each kSingle message is a queue by itself.
  enum class Kind : uint8_t {
    kSingle = 0,
    kTimer = 1,        // `source` is its name
    kFromActor = 2,    // `source` is TYPE/KEY
    kFromSession = 3,  // `source` is the session's number
  };

  ActorMessageId id;
  Kind kind = Kind::kSingle;
  uint8_t interruptions = 0;  // since the last failure
  uint32_t failures = 0;
  std::string source = {};
  std::string method = {};
  std::string request = {};
  std::string error = {};  // of the last failure
  ClusterTime sent = {};
  ClusterTime due = {};  // 0: always due
  // The end of a delivery that left this message next in line.
  ClusterTime served = {};
  Revision origin = {};  // created the type at which the chain began
  Revision token = {};   // of the activation that has taken it, or 0
  SessionId taker = {};  // the session of that activation
  Revision modified = {};

  bool taken() const { return token != Revision(); }
  bool parked() const { return interruptions >= kInterruptionsMax; }
  bool retried() const { return failures > 0 || interruptions > 0; }
  bool ordered() const { return kind >= Kind::kFromActor; }
  bool SharesQueueWith(const ActorMessage& other) const {
    return ordered() && kind == other.kind && source == other.source;
  }
  // A retry lies further ahead only if the clock has gone back.
  bool IsDue(ClusterTime now) const {
    return !parked() &&
           (due <= now || (retried() && due - now > kRetryDelayMax));
  }
  ClusterTime waits_since() const { return due == ClusterTime() ? sent : due; }
  bool operator==(const ActorMessage&) const = default;
  RAREGISTRY_FIELDS(id, kind, interruptions, failures, source, method, request,
                    error, sent, due, served, origin, token, taker, modified)
};

// FORMAT: the pause after the message's latest failure or interruption.
raft::Duration RetryDelayOf(const ActorMessage& message);

// A message or a change of a timer, as a handler requested it.
struct OutgoingMessage {
  enum class Kind : uint8_t { kSend = 0, kSetTimer = 1, kCancelTimer = 2 };
  Kind kind = Kind::kSend;
  std::string registry = {};  // it and `key` are empty for a timer
  std::string key = {};
  std::string timer = {};
  std::string method = {};
  std::string request = {};
  raft::Duration delay = {};
  ActorMessageId cause = {};  // the message that the handler ran for, or 0

  size_t size() const {
    return registry.size() + key.size() + timer.size() + method.size() +
           request.size();
  }
  bool operator==(const OutgoingMessage&) const = default;
  RAREGISTRY_FIELDS(kind, registry, key, timer, method, request, delay, cause)
};

struct FailedMessage {
  ActorMessageId id;
  std::string error;
  bool operator==(const FailedMessage&) const = default;
  RAREGISTRY_FIELDS(id, error)
};

// The part of a SaveRecord that concerns messages.
struct MessageChanges {
  std::vector<OutgoingMessage> outgoing = {};
  std::vector<ActorMessageId> done = {};
  std::vector<FailedMessage> failed = {};
  bool finish = false;  // returns the rest of the delivery without penalty

  bool of_delivery() const {
    return finish || !done.empty() || !failed.empty();
  }
  bool empty() const { return outgoing.empty() && !of_delivery(); }
  bool operator==(const MessageChanges&) const = default;
  RAREGISTRY_FIELDS(outgoing, done, failed, finish)
};

// The details of a kConflict for a message that is gone or not taken, and of a
// kNotFound for a recipient's type that was never hosted.
inline constexpr std::string_view kMessageGone = "message";
inline constexpr std::string_view kTypeNotHosted = "type";
// Begins the detail of a kNoSpace that a backlog of messages causes.
inline constexpr std::string_view kTooManyMessages = "too many messages ";

struct SendToActor {
  static constexpr std::string_view kName = "Send";
  static constexpr raft::Version kSince = kMessagesSince;
  std::string registry;
  std::string key;
  std::string method;
  std::string request = {};
  raft::Duration delay = {};
  bool unordered = false;  // the session is shared by unrelated senders
  SessionId session = {};  // in an ActFor: the session must have this number
  bool operator==(const SendToActor&) const = default;
  RAREGISTRY_FIELDS(registry, key, method, request, delay, unordered, session)
};

// Opens deliveries. The response has the command's session, and lists the
// actors that were not taken as conflicts. A new activation's token is the
// response's revision.
struct TakeMessages {
  static constexpr std::string_view kName = "Take";
  static constexpr raft::Version kSince = kMessagesSince;
  struct Actor {
    std::string key;
    uint64_t process = 0;  // 0: only close an interrupted delivery
    Revision token;        // of the name's present holder; 0: it is free
    bool operator==(const Actor&) const = default;
    RAREGISTRY_FIELDS(key, process, token)
  };
  std::string registry;
  std::vector<Actor> actors;
  bool operator==(const TakeMessages&) const = default;
  RAREGISTRY_FIELDS(registry, actors)
};

// The place of a message within its type.
struct MessagePlace {
  std::string key;
  ActorMessageId id;
  auto operator<=>(const MessagePlace&) const = default;
  RAREGISTRY_FIELDS(key, id)
};

// Discards messages, or makes them due. `removed` counts those that changed.
struct ResolveMessages {
  static constexpr std::string_view kName = "Resolve";
  static constexpr raft::Version kSince = kMessagesSince;
  std::string registry;
  std::vector<MessagePlace> messages;
  bool discard = false;
  bool operator==(const ResolveMessages&) const = default;
  RAREGISTRY_FIELDS(registry, messages, discard)
};

// Waits at the leader for actors that the host with `session` may take. The
// response is only a hint.
struct DueActors {
  static constexpr std::string_view kName = "Due";
  static constexpr raft::Version kSince = kMessagesSince;
  std::string registry;
  SessionId session;
  raft::Duration wait;
  uint32_t limit = 0;     // 0: kTakenActorsMax
  bool own_only = false;  // the host has no room for another actor
  bool operator==(const DueActors&) const = default;
  RAREGISTRY_FIELDS(registry, session, wait, limit, own_only)
};

// Reads a page of messages, by key and ID. With a `token`, it reads the
// delivery of the actor `range.from` instead, in the order of execution.
struct ListMessages {
  static constexpr std::string_view kName = "Messages";
  static constexpr raft::Version kSince = kMessagesSince;
  std::string registry;
  KeyRange range = {};
  std::optional<MessagePlace> after = {};
  uint32_t limit = 0;    // 0: kKeysPageMax
  bool failing = false;  // only those that have failed or were interrupted
  Revision token = {};
  bool operator==(const ListMessages&) const = default;
  RAREGISTRY_FIELDS(registry, range, after, limit, failing, token)
};

// Of one type. `pending` includes the other counts.
struct MessageTotals {
  uint64_t pending = 0;
  uint64_t failing = 0;
  uint64_t parked = 0;
  uint64_t bytes = 0;
  raft::Duration longest_wait = {};  // of a message that is due
  bool operator==(const MessageTotals&) const = default;
  RAREGISTRY_FIELDS(pending, failing, parked, bytes, longest_wait)
};

struct DueActor {
  std::string key;
  Pid holder = {};
  Revision token = {};  // 0: the name is free
  bool interrupted = false;
  bool operator==(const DueActor&) const = default;
  RAREGISTRY_FIELDS(key, holder, token, interrupted)
};

// The response to DueActors or ListMessages.
struct MessagePage {
  std::vector<DueActor> due = {};
  std::vector<ActorMessage> messages = {};  // ReadReply::keys has their keys
  std::optional<MessagePlace> next = {};    // the `after` of the next page
  MessageTotals totals = {};
  ClusterTime now = {};
  bool cluster_full = false;
  bool operator==(const MessagePage&) const = default;
  RAREGISTRY_FIELDS(due, messages, next, totals, now, cluster_full)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_MESSAGES_H_
