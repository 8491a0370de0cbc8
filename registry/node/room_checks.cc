#include "registry/node/room_checks.h"

#include <algorithm>
#include <optional>
#include <string>
#include <variant>

#include "registry/protocol/rules.h"

namespace raregistry::registry {
namespace {

// With little memory, a recipient gets a quarter of its origin's share. A queue
// gets a quarter of the recipient's.
constexpr uint64_t kRecipientBytesMin = 1 << 20;
constexpr uint64_t kRecipientBytesMax = 16 << 20;
constexpr uint64_t kRecipientsPerMemory = 24;
// Shares of the memory limit, in percent. Deliveries may use more than calls,
// so that a backlog can drain while its entrance is closed.
constexpr uint64_t kOriginPercentForCalls = 33;
constexpr uint64_t kOriginPercentForDeliveries = 50;
constexpr uint64_t kClusterPercentForDeliveries = 95;

Failure TooMany(const std::string& which) {
  return {Error::kNoSpace, std::string(kTooManyMessages) + which};
}

Failure NoRoom(const Admission::View& view, Shortage short_of) {
  const bool states = view.config.raft.behavior.states_causes();
  return {.error = Error::kNoSpace,
          .detail = std::string(kDiskFull),
          .short_of = states ? short_of : Shortage::kUnknown};
}

// Names an actor, unless the sender may not know of it. Released programs show
// the text, and their traces have it without this part.
std::string WhereTheyWait(const Admission::View& view, ConnectionId sender,
                          const std::string& type, std::string_view key) {
  if (view.state.version() < kSchedulingSince) return "";
  const Need need{Right::kCall, type, KeyRange::OfKey(key)};
  const auto by = view.access.SignatureOf(view.state, sender);
  if (!by.has_value() || !view.state.WhyDenied(*by, need).empty()) return "";
  return std::string(kBacklogAt) + std::string(key) + " of the type " + type;
}

Failure TooManyFrom(const Admission::View& view, ConnectionId sender,
                    Revision origin) {
  const MessageStore& store = view.state.messages();
  const Revision type = store.LargestBacklogFrom(origin);
  return TooMany("that began at one type fill the memory" +
                 (type == Revision()
                      ? ""
                      : WhereTheyWait(view, sender, view.state.NameOf(type),
                                      store.FullestActor(type))));
}

bool MaySave(const Operation& operation) {
  return std::holds_alternative<SaveRecord>(operation) ||
         std::holds_alternative<ActFor>(operation) ||
         std::holds_alternative<ForceRelease>(operation);
}

// `buffer` holds the write of a ForceRelease.
const SaveRecord* SaveIn(const Command& command,
                         std::optional<SaveRecord>* buffer) {
  if (const auto* force = std::get_if<ForceRelease>(&command.operation)) {
    return &buffer->emplace(force->save());
  }
  const auto* act = std::get_if<ActFor>(&command.operation);
  return act != nullptr ? std::get_if<SaveRecord>(&act->what)
                        : std::get_if<SaveRecord>(&command.operation);
}

bool SavesWithoutGrowth(const StateMachine& state, const Command& command) {
  std::optional<SaveRecord> buffer;
  const SaveRecord* const save = SaveIn(command, &buffer);
  if (save == nullptr) return false;
  const int64_t growth =
      state.records().RecordGrowth(state.TypeOf(save->registry), *save);
  return growth <= 0 && growth + state.records().ReceiptGrowth(*save) <= 0;
}

// After an election, a follower on a slow disk reports its space only when it
// has stored the new term.
bool MayHandOver(const raft::Raft& raft, raft::Time now) {
  if (raft.config().versions.understands < raft::kHealthVersion) return false;
  return raft.HandsOverForSpace() || raft.transfer_to().valid() ||
         std::ranges::any_of(raft.peers(), [now](const raft::Peer& peer) {
           return !peer.gone && !peer.follower.answered &&
                  now < peer.follower.heard_at + raft::kSlowestSync +
                            raft::kSlowestSync;
         });
}

// A command whose reply is kept has been applied, and must get that reply:
//   Register is applied; its response is lost with the connection; the disk
//   fills up; `no_space` would tell the retry that nothing has happened
Failure RefusalForRoom(const Admission::View& view, const Command& command) {
  if (view.room == Room::kNone) {
    // Another member may have room, and is asked to lead.
    return {.error = Error::kUnavailable,
            .detail = "the log waits for room on the disk"};
  }
  // Only memory is short, and this command needs none.
  if (view.room == Room::kEnough && SavesWithoutGrowth(view.state, command)) {
    return {.error = Error::kOk};
  }
  if (RulesOf(command.operation).on_full_disk == OnFullDisk::kRefuse &&
      !view.state.HasReply(command.session, command.sequence)) {
    if (view.room == Room::kShort && !view.memory.IsShort(view.memory_use()) &&
        MayHandOver(view.raft, view.now)) {
      return {.error = Error::kUnavailable,
              .detail = "the leader's disk is full, and it is handing over"};
    }
    return NoRoom(
        view, view.room == Room::kEnough ? Shortage::kMemory : Shortage::kDisk);
  }
  return {.error = Error::kOk};
}

int64_t MessageGrowthOf(const Admission::View& view, const Command& command) {
  if (const SendToActor* send = SendIn(command.operation)) {
    return static_cast<int64_t>(MessageStore::BytesOf(
        send->key.size() + send->method.size() + send->request.size()));
  }
  if (const auto* all = std::get_if<ImportMessages>(&command.operation)) {
    uint64_t bytes = 0;
    for (const ImportedMessage& one : all->messages) {
      bytes += MessageStore::BytesOf(one.key.size() + one.source.size() +
                                     one.method.size() + one.request.size());
    }
    return static_cast<int64_t>(bytes);
  }
  const auto* save = std::get_if<SaveRecord>(&command.operation);
  return save == nullptr ? 0
                         : view.state.mailboxes().Growth(
                               view.state.TypeOf(save->registry), *save);
}

// The unapplied commands are examined only if they could reach a limit.
Failure RefusalForBacklogs(const Admission::View& view, ConnectionId sender,
                           const Command& command) {
  const uint64_t all_max =
      std::clamp(view.memory.least() / kRecipientsPerMemory, kRecipientBytesMin,
                 kRecipientBytesMax);
  const uint64_t queue_max = all_max / 4;
  Failure refusal{Error::kOk};
  ForEachSent(command, [&](Recipient to, const ActorMessage& like, uint64_t) {
    if (refusal.error != Error::kOk) return;
    const Revision type = view.state.TypeOf(to.type);
    uint64_t queue = view.state.messages().BytesInQueueOf(type, to.key, like);
    uint64_t all = view.state.messages().BytesFor(type, to.key);
    const auto reaches_limit = [&](uint64_t more) {
      return (like.ordered() && queue + more >= queue_max) ||
             all + more >= all_max;
    };
    if (!reaches_limit(0) && reaches_limit(view.load.record_growth())) {
      all += view.load.BytesFor(to);
      queue += view.load.BytesInQueueOf(to, like);
    }
    if (reaches_limit(0)) {
      refusal =
          TooMany(std::string(queue >= queue_max ? "of this sender " : "") +
                  "wait for an actor of the type " + std::string(to.type) +
                  WhereTheyWait(view, sender, std::string(to.type), to.key));
    }
  });
  return refusal;
}

// A backlog is charged to the type at which its chain began. A limit on every
// queue would deadlock two full actors that send to each other.
Failure RefusalForMessages(const Admission::View& view, ConnectionId sender,
                           const Command& command) {
  Failure accepted{Error::kOk};
  Failure full = NoRoom(view, Shortage::kMemory);
  const auto uses = [&view](Revision origin, uint64_t percent) {
    return view.memory.ExceedsShare(
        view.memory_use(), view.state.messages().BytesFrom(origin), percent);
  };
  if (view.state.HasReply(command.session, command.sequence)) return accepted;
  if (const SendToActor* send = SendIn(command.operation)) {
    if (view.memory.RecordsAreFull(view.memory_use())) return full;
    const Revision type = view.state.TypeOf(send->registry);
    if (uses(type, kOriginPercentForCalls)) {
      return TooManyFrom(view, sender, type);
    }
    return RefusalForBacklogs(view, sender, command);
  }
  if (std::holds_alternative<ImportMessages>(command.operation)) {
    return view.memory.RecordsAreFull(view.memory_use()) ? full : accepted;
  }
  const auto* save = std::get_if<SaveRecord>(&command.operation);
  if (save == nullptr) return accepted;
  const Revision type = view.state.TypeOf(save->registry);
  const int64_t added = view.state.mailboxes().Growth(type, *save);
  const int64_t growth = added + view.state.records().RecordGrowth(type, *save);
  if (save->messages.of_delivery()) {
    if (growth <= 0) return accepted;
    for (const OutgoingMessage& out : save->messages.outgoing) {
      const Revision origin = view.state.mailboxes().OriginOf(out, type, *save);
      if (added > 0 && uses(origin, kOriginPercentForDeliveries)) {
        return TooManyFrom(view, sender, origin);
      }
    }
    return view.memory.ExceedsShare(view.memory_use(), view.state.memory(),
                                    kClusterPercentForDeliveries)
               ? full
               : accepted;
  }
  if (growth > 0 ? view.memory.RecordsAreFull(view.memory_use())
                 : growth + view.state.records().ReceiptGrowth(*save) > 0 &&
                       view.memory.IsShort(view.memory_use())) {
    return full;
  }
  if (added <= 0) return accepted;
  if (uses(type, kOriginPercentForCalls)) {
    return TooManyFrom(view, sender, type);
  }
  return RefusalForBacklogs(view, sender, command);
}

}  // namespace

uint64_t GrowthOf(const Admission::View& view, const Command& command) {
  const bool changes_messages = ChangesMessages(command.operation);
  const bool counts_record = !view.memory.empty() && MaySave(command.operation);
  if (!counts_record && !changes_messages) return 0;
  int64_t growth = changes_messages ? MessageGrowthOf(view, command) : 0;
  std::optional<SaveRecord> buffer;
  if (const SaveRecord* const save = SaveIn(command, &buffer)) {
    growth += view.state.records().RecordGrowth(
        view.state.TypeOf(save->registry), *save);
  }
  return std::max<int64_t>(0, growth);
}

Failure CheckRoom(const Admission::View& view,
                  const Admission::Candidate& candidate) {
  const Command& command = candidate.command;
  if (view.room != Room::kEnough) return RefusalForRoom(view, command);
  if (ChangesMessages(command.operation)) {
    return RefusalForMessages(view, candidate.connection, command);
  }
  const MemoryLimits::Use use = view.memory_use();
  const bool full = candidate.growth > 0 ? view.memory.RecordsAreFull(use)
                                         : view.memory.IsShort(use);
  return full ? RefusalForRoom(view, command) : Failure{Error::kOk};
}

}  // namespace raregistry::registry
