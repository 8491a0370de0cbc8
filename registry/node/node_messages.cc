// The leader's decisions about durable messages: what time it is, which
// commands have room, and which hosts get work.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "raft/base/limits.h"
#include "registry/node/node.h"
#include "registry/wire/command_codec.h"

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

}  // namespace

void Node::OnClockReading(const ClockReading& reading, Effects* effects) {
  clock_.OnReading(reading.node, reading.time, now_, raft_.members());
  if (reading.node == config_.raft.self) SendClock(effects);
}

void Node::SendClock(Effects* effects) {
  if (state_.version() < kMessagesSince) return;
  const std::optional<ClusterTime> own =
      clock_.ClockOf(config_.raft.self, now_);
  if (!own.has_value()) return;
  if (!clock_.exchanges()) clock_.BeginExchange(now_);
  for (const raft::Peer& peer : raft_.peers()) {
    effects->emplace_back(SendClockReading{peer.id, *own});
  }
}

Failure Node::Stamp(Command* command, raft::Bytes* payload) const {
  if (!clock_.IsSettled(now_)) return {Error::kUnavailable, "a new leader"};
  command->stamp = cluster_time();
  *payload = raft::Bytes(StampedAt(command->stamp, payload->view()));
  if (payload->size() <= raft::kEntryBytesMax) return {Error::kOk};
  return {Error::kTooLarge, "command"};
}

int64_t Node::MessageGrowthOf(const Command& command) const {
  if (const SendToActor* send = SendIn(command.operation)) {
    return static_cast<int64_t>(MessageStore::BytesOf(
        send->key.size() + send->method.size() + send->request.size()));
  }
  const auto* save = std::get_if<SaveRecord>(&command.operation);
  return save == nullptr ? 0 : state_.MessageGrowth(*save);
}

// The unapplied commands are examined only if they could reach a limit.
Failure Node::RefusalForBacklogs(const Command& command) const {
  const uint64_t all_max = std::clamp(least_memory_ / kRecipientsPerMemory,
                                      kRecipientBytesMin, kRecipientBytesMax);
  const uint64_t queue_max = all_max / 4;
  Failure refusal{Error::kOk};
  ForEachSent(command, [&](Recipient to, const ActorMessage& like, uint64_t) {
    if (refusal.error != Error::kOk) return;
    const Revision type = state_.CreatedOf(to.type).value_or(Revision());
    uint64_t queue = state_.messages().BytesInQueueOf(type, to.key, like);
    uint64_t all = state_.messages().BytesFor(type, to.key);
    const auto reaches_limit = [&](uint64_t more) {
      return (like.ordered() && queue + more >= queue_max) ||
             all + more >= all_max;
    };
    if (!reaches_limit(0) && reaches_limit(load_.record_growth())) {
      all += load_.BytesFor(to);
      queue += load_.BytesInQueueOf(to, like);
    }
    if (reaches_limit(0)) {
      refusal =
          TooMany(std::string(queue >= queue_max ? "of this sender " : "") +
                  "wait for an actor of the type " + std::string(to.type));
    }
  });
  return refusal;
}

// A backlog is charged to the type at which its chain began. A limit on every
// queue would deadlock two full actors that send to each other.
Failure Node::RefusalForMessages(const Command& command) const {
  Failure accepted{Error::kOk};
  Failure full{Error::kNoSpace, std::string(kDiskFull)};
  Failure of_origin = TooMany("that began at one type fill the memory");
  const auto uses = [this](Revision origin, uint64_t percent) {
    return ExceedsShare(state_.messages().BytesFrom(origin), percent);
  };
  if (state_.HasReply(command.session, command.sequence)) return accepted;
  if (const SendToActor* send = SendIn(command.operation)) {
    if (RecordsAreFull()) return full;
    const Revision type = state_.CreatedOf(send->registry).value_or(Revision());
    if (uses(type, kOriginPercentForCalls)) return of_origin;
    return RefusalForBacklogs(command);
  }
  const auto* save = std::get_if<SaveRecord>(&command.operation);
  if (save == nullptr) return accepted;
  const Revision type = state_.CreatedOf(save->registry).value_or(Revision());
  const int64_t added = state_.MessageGrowth(*save);
  const int64_t growth = added + state_.RecordGrowth(*save);
  if (save->messages.of_delivery()) {
    if (growth <= 0) return accepted;
    for (const OutgoingMessage& out : save->messages.outgoing) {
      if (added > 0 && uses(state_.OriginOf(out, type, *save),
                            kOriginPercentForDeliveries)) {
        return of_origin;
      }
    }
    return ExceedsShare(state_.memory(), kClusterPercentForDeliveries)
               ? full
               : accepted;
  }
  if (growth > 0
          ? RecordsAreFull()
          : growth + state_.ReceiptGrowth(*save) > 0 && ShortOfMemory()) {
    return full;
  }
  if (added <= 0) return accepted;
  if (uses(type, kOriginPercentForCalls)) return of_origin;
  return RefusalForBacklogs(command);
}

void Node::OnDue(ConnectionId connection, uint64_t request,
                 const DueActors& asked, Effects* effects) {
  Failure refusal{Error::kOk};
  if (!is_leader()) {
    refusal = NotLeader();
  } else if (due_.size() >= config_.limits.watchers) {
    refusal = {Error::kUnavailable, std::string(kOverloaded)};
  } else if (leases_.leading()) {
    refusal = access_.Refusal(permissions(), connection, asked);
  }
  if (refusal.error != Error::kOk) {
    return Answer(connection, request, std::move(refusal), effects);
  }
  due_.Add({connection, request, asked,
            now_ + std::min(asked.wait, kChangesWaitMax)});
}

bool Node::IsVoterMissing() const {
  return std::ranges::any_of(raft_.peers(), [this](const raft::Peer& peer) {
    const raft::Member* member = raft_.members().Find(peer.id);
    return member != nullptr && member->after == raft::Standing::kVoter &&
           (!peer.follower.answered ||
            now_ - peer.follower.heard_at > config_.raft.election);
  });
}

void Node::AnswerDue(Effects* effects) {
  const DueRequests::View view{
      state_,           leases_,          now_,
      cluster_time(),   IsVoterMissing(), clock_.IsSettled(now_),
      budget_.limited()};
  for (DueRequests::Request& request : due_.TakeAnswered(view)) {
    // The permission may have ended while the request waited.
    Failure refusal =
        access_.Refusal(permissions(), request.connection, request.asked);
    if (refusal.error != Error::kOk) {
      Answer(request.connection, request.id, std::move(refusal), effects);
      continue;
    }
    Answer(request.connection, request.id,
           ReadReply{.revision = state_.applied(),
                     .messages = MessagePage{.due = std::move(request.offered),
                                             .now = view.cluster_now,
                                             .cluster_full = RecordsAreFull()}},
           effects);
  }
}

void Node::AddMessageTotals(const ListMessages& asked,
                            MessagePage* page) const {
  page->now = cluster_time();
  if (asked.token != Revision()) return;
  page->totals = state_.messages().TotalsOf(
      state_.CreatedOf(asked.registry).value_or(Revision()), page->now);
}

}  // namespace raregistry::registry
