// The leader's decisions about durable messages: what time it is, and which
// hosts get work.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "registry/node/node.h"

namespace raregistry::registry {
namespace {

// For the replay of its traces: release 1.4 ignored the open deliveries.
raft::Duration LongestWaitOfRelease14(const MessageStore& store, Revision type,
                                      ClusterTime now) {
  constexpr size_t kSample = 256;
  raft::Duration longest(0);
  if (!store.Has(type)) return longest;
  for (const auto line : {MessageStore::kImmediate, MessageStore::kTimed,
                          MessageStore::kRetries}) {
    size_t seen = 0;
    for (const auto& [position, actor] : store.ActorsIn(type, line)) {
      if (seen++ == kSample) break;
      longest = std::max(longest, now - actor.first->waits_since());
    }
  }
  return longest;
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
                     .messages =
                         MessagePage{.due = std::move(request.offered),
                                     .now = view.cluster_now,
                                     .cluster_full =
                                         memory_.RecordsAreFull(memory_use())}},
           effects);
  }
}

void Node::AddMessageTotals(const ListMessages& asked,
                            MessagePage* page) const {
  page->now = cluster_time();
  if (asked.token != Revision()) return;
  const Revision type = state_.TypeOf(asked.registry);
  page->totals = state_.messages().TotalsOf(type, page->now);
  if (!budget_.limited()) {
    page->totals.longest_wait =
        LongestWaitOfRelease14(state_.messages(), type, page->now);
  }
}

}  // namespace raregistry::registry
