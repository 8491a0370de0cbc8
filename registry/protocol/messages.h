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
// Immediate retries, last runs, timers for a time, rescheduling and imports.
inline constexpr raft::Version kSchedulingSince{6};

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
inline constexpr size_t kImportedMessagesMax = 128;
inline constexpr size_t kCancelledTimersMax = 4096;  // by kCancelTimers
inline constexpr uint8_t kInterruptionsMax = 3;  // then the message is parked
inline constexpr raft::Duration kRetryDelayMax = raft::Millis(300'000);
// FORMAT. A crashed host is expected to be back within the short wait, and at
// the latest within the long one.
inline constexpr raft::Duration kShortCrashWait = raft::Millis(5'000);
inline constexpr raft::Duration kLongCrashWait = raft::Millis(30'000);
// How long messages wait for a thread, or for the host that holds their actor.
inline constexpr raft::Duration kPatience = raft::Millis(500);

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
  // From kSchedulingSince on. Hosts with library 1.4 accept only three
  // interruptions, so this stands for the third of four.
  bool last_run = false;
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
  // From kSchedulingSince on, if `due` no longer says it; otherwise 0.
  ClusterTime first_due = {};

  // How often in a row it has lost its host.
  int crashes() const { return interruptions + (last_run ? 1 : 0); }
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
  // The time for which it was sent. Retries do not change it.
  ClusterTime scheduled() const {
    return first_due == ClusterTime() ? waits_since() : first_due;
  }
  bool operator==(const ActorMessage&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("id", id), f("kind", kind), f("interruptions", interruptions),
        f("failures", failures), f("source", source), f("method", method),
        f("request", request), f("error", error), f("sent", sent),
        f("due", due), f("served", served), f("origin", origin),
        f("token", token), f("taker", taker), f("modified", modified);
    // Unknown to release 1.4: traces and the state hold digests of this.
    if (last_run) f("last_run", last_run);
    if (first_due != ClusterTime()) f("first_due", first_due);
  }
};

// FORMAT: the pause after the message's latest failure or, below
// kSchedulingSince, interruption.
raft::Duration RetryDelayOf(const ActorMessage& message);

// Whether the message waits for a time that was computed while cluster time
// was ahead. The tolerance is one to two steps.
inline constexpr raft::Duration kSentStep = raft::Millis(10'000);
inline int64_t SentStepOf(ClusterTime time) {
  return time.micros() / kSentStep.value();
}
inline bool WasSentInTheFuture(const ActorMessage& message, ClusterTime now) {
  return !message.taken() && !message.retried() &&
         message.due != ClusterTime() &&
         SentStepOf(message.sent) > SentStepOf(now) + 1;
}

// A message or a change of a timer, as a handler requested it.
struct OutgoingMessage {
  // FORMAT. The last two require kSchedulingSince.
  enum class Kind : uint8_t {
    kSend = 0,
    kSetTimer = 1,
    kCancelTimer = 2,
    kSetTimerAt = 3,    // `delay` counts from the Unix epoch
    kCancelTimers = 4,  // all of the actor's
  };
  Kind kind = Kind::kSend;
  std::string registry = {};  // it and `key` are empty for a timer
  std::string key = {};
  std::string timer = {};
  std::string method = {};
  std::string request = {};
  raft::Duration delay = {};
  ActorMessageId cause = {};  // the message that the handler ran for, or 0

  bool cancels() const {
    return kind == Kind::kCancelTimer || kind == Kind::kCancelTimers;
  }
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
  // The cluster version that a SaveRecord with these changes needs.
  raft::Version since() const;
  bool operator==(const MessageChanges&) const = default;
  RAREGISTRY_FIELDS(outgoing, done, failed, finish)
};

// The details of a kConflict for a message that is gone or not taken, and of a
// kNotFound for a recipient's type that was never hosted.
inline constexpr std::string_view kMessageGone = "message";
inline constexpr std::string_view kTypeNotHosted = "type";
// The details of a kConflict for an import into a type that has hosts, and of a
// kTooLarge for more than kCancelledTimersMax timers.
inline constexpr std::string_view kTypeHasHosts = "hosts";
inline constexpr std::string_view kTooManyTimers = "timers";
// The detail of a kConflict for a message in an ActFor whose sequence number
// belongs to another request. Unlike "sequence", no attempt has stored it.
inline constexpr std::string_view kSequenceReused = "sequence reused";
// Begins the detail of a kNoSpace that a backlog of messages causes.
inline constexpr std::string_view kTooManyMessages = "too many messages ";
// Begins the last part of such a detail, which names an actor.
inline constexpr std::string_view kBacklogAt = "; the backlog is at the actor ";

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

// FORMAT: which messages a host may take. The leader decides that.
enum class Allowance : uint8_t {
  kUnstamped = 0,  // counts as kUntried
  kNothing = 1,
  kUntried = 2,          // those that have not been interrupted
  kInterruptedOnce = 3,  // as well
  kInterruptedTwice = 4,
  kLastRun = 5,  // one last run, and nothing else
};
// `crashes` is that of an ActorMessage.
bool Admits(Allowance allowance, int crashes);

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
  // The leader stamps it, from kSchedulingSince on.
  Allowance allowance = Allowance::kUnstamped;
  bool operator==(const TakeMessages&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("registry", registry), f("actors", actors);
    if (allowance != Allowance::kUnstamped) f("allowance", allowance);
  }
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
  // Instead, restarts the delays of those that WasSentInTheFuture. This needs
  // kSchedulingSince, and excludes `discard`.
  bool reschedule = false;
  bool operator==(const ResolveMessages&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("registry", registry), f("messages", messages), f("discard", discard);
    if (reschedule) f("reschedule", reschedule);
  }
};

// A message of another cluster. The fields are those of ActorMessage.
struct ImportedMessage {
  std::string key;
  ActorMessage::Kind kind = ActorMessage::Kind::kSingle;
  std::string source = {};
  std::string method = {};
  std::string request = {};
  ClusterTime sent = {};
  ClusterTime due = {};  // ignored for a message in a queue
  bool parked = false;
  bool operator==(const ImportedMessage&) const = default;
  RAREGISTRY_FIELDS(key, kind, source, method, request, sent, due, parked)
};

// Stores messages in the given order, while their type has no hosts. They are
// part of a longer list, from the position `first` on. The registry's metadata
// `progress` counts the stored part of that list, so no message is stored
// twice. `removed` counts the messages that were stored now.
struct ImportMessages {
  static constexpr std::string_view kName = "Import";
  static constexpr raft::Version kSince = kSchedulingSince;
  std::string registry;
  std::string progress;
  uint32_t first = 0;
  std::vector<ImportedMessage> messages = {};
  bool operator==(const ImportMessages&) const = default;
  RAREGISTRY_FIELDS(registry, progress, first, messages)
};

// Waits at the leader for actors that the host with `session` may take. The
// response is only a hint.
struct DueActors {
  static constexpr std::string_view kName = "Due";
  static constexpr raft::Version kSince = kMessagesSince;
  // FORMAT: whether the host has a free thread for messages.
  enum class Threads : uint8_t { kFree = 0, kBusy = 1, kNone = 2 };
  // What a host with library 1.5 or later says about itself.
  struct Host {
    // How long its actors should wait for it. 0: its library is older.
    raft::Duration patience = {};
    bool without_node = false;  // its crash cannot cost the majority
    Threads threads = Threads::kFree;
    bool operator==(const Host&) const = default;
    RAREGISTRY_FIELDS(patience, without_node, threads)
  };
  std::string registry;
  SessionId session;
  raft::Duration wait;
  uint32_t limit = 0;     // 0: kTakenActorsMax
  bool own_only = false;  // the host has no room for another actor
  Host host = {};
  // Asks only for MessagePage::waiting_because, and for the other type at which
  // most messages of this origin wait (ReadReply::registries). Release 1.4
  // ignores this.
  bool explain = false;
  bool operator==(const DueActors&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("registry", registry), f("session", session), f("wait", wait),
        f("limit", limit), f("own_only", own_only);
    if (host != Host()) f("host", host);
    if (explain) f("explain", explain);
  }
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
  uint64_t sent_in_future = 0;
  bool operator==(const MessageTotals&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("pending", pending), f("failing", failing), f("parked", parked),
        f("bytes", bytes), f("longest_wait", longest_wait);
    if (sent_in_future > 0) f("sent_in_future", sent_in_future);
  }
};

struct DueActor {
  // FORMAT. The last two tell the holder that another host has room.
  enum class Advice : uint8_t {
    kTake = 0,
    kMoveUnlessRunning = 1,  // take it only behind a running call or hook
    kMove = 2,
  };
  std::string key;
  Pid holder = {};
  Revision token = {};  // 0: the name is free
  bool interrupted = false;
  Advice advice = Advice::kTake;
  bool operator==(const DueActor&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("key", key), f("holder", holder), f("token", token),
        f("interrupted", interrupted);
    if (advice != Advice::kTake) f("advice", advice);
  }
};

// The response to DueActors or ListMessages.
struct MessagePage {
  std::vector<DueActor> due = {};
  std::vector<ActorMessage> messages = {};  // ReadReply::keys has their keys
  std::optional<MessagePlace> next = {};    // the `after` of the next page
  MessageTotals totals = {};
  ClusterTime now = {};
  bool cluster_full = false;
  // These respond to a DueActors with `host` or `explain`.
  raft::Version version = {};  // of the cluster
  bool one_host = false;       // crashes confine the type's messages to a host
  std::string waiting_because = {};  // continues "the messages wait because"
  bool operator==(const MessagePage&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("due", due), f("messages", messages), f("next", next),
        f("totals", totals), f("now", now), f("cluster_full", cluster_full);
    if (version == raft::Version() && !one_host && waiting_because.empty()) {
      return;
    }
    f("version", version), f("one_host", one_host),
        f("waiting_because", waiting_because);
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_MESSAGES_H_
