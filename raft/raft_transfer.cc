// Transfer of leadership (thesis 3.10): the leader brings the target's log to
// its own, and asks it to campaign.
#include <algorithm>
#include <tuple>

#include "raft/base/check.h"
#include "raft/raft.h"

namespace raregistry::raft {

void Raft::On(const TransferLeadership& transfer) {
  if (role_ != Role::kLeader) {
    Emit(TransferRefused{RefusalReason::kNotLeader});
    return;
  }
  NodeId to = transfer.to;
  // Whoever is being caught up already is as good a choice as any.
  if (!to.valid()) to = transferring() ? leadership_.transfer.to : BestTarget();
  const Peer* target = FindPeer(to);
  if (target == nullptr || target->after != Standing::kVoter ||
      target->follower.needs_snapshot()) {
    Emit(TransferRefused{RefusalReason::kNoTarget});
    return;
  }
  // To ask again is not to have more time: a client that repeats itself would
  // keep writes away for ever.
  if (to != leadership_.transfer.to) BeginTransfer(to);
  Emit(TransferBegun{to});
}

// The target needs up to two syncs to catch up, and one to store its vote. If
// the others commit without this node, their syncs are shorter than its own.
void Raft::BeginTransfer(NodeId to) {
  const Duration syncs = TimeOfSyncs(commit_ > disk_.log_end ? 1 : 3);
  leadership_.transfer = {.to = to,
                          .deadline = now_ + config_.election + syncs};
}

// Of those that were heard within an election timeout, and that the log can
// catch up, the one that needs the least; of equals the first. Healthy voters
// come before all others, and then those that would serve at once.
NodeId Raft::BestTarget() const {
  const auto rank = [this](const Peer& peer) {
    const bool applies =
        (peer.follower.pressure & (kPaused | kLongBacklog)) == 0;
    return std::tuple(IsHealthy(peer), applies, peer.follower.progress.match());
  };
  const Peer* best = nullptr;
  for (const Peer& peer : peers_) {
    if (peer.after != Standing::kVoter || peer.follower.needs_snapshot() ||
        now_ >= peer.follower.heard_at + config_.election) {
      continue;
    }
    if (best == nullptr || rank(*best) < rank(peer)) best = &peer;
  }
  return best == nullptr ? kNobody : best->id;
}

// This disk has finished nothing for an election timeout, and others have
// committed what it was not even given by then: they are a majority without it,
// and faster, so one of them leads better. Less is no proof:
//   all disks take 310 ms; the followers' are done a moment sooner
//   whoever leads hands over, and the next one needs two syncs to be elected
// Where the others are no majority, nobody could be elected without this disk
// either, and here at least reads go on. (Not seen is that they may not reach
// each other: then nobody leads until this disk is back, or that link.)
void Raft::HandOverIfDiskHangs() {
  const bool hangs = now_ >= disk_.due && commit_ > disk_.log_end &&
                     StandsStill(log_.stable());
  if (!hangs || now_ < disk_.hand_over_at) return;
  if (transferring() || leadership_.leaving) return;
  const NodeId to = BestTarget();
  if (!to.valid()) return;
  // A slow leader serves better than a full one, which would hand back.
  const Follower& target = FindPeer(to)->follower;
  if (tracks_health() && target.versions.understands >= kHealthVersion &&
      !target.has_space && stall() == Stall::kNone) {
    return;
  }
  EmitProbe(ProbeId::kDiskHung);
  BeginTransfer(to);
  // If it fails, writes go on for a while before the next try holds them up.
  disk_.hand_over_at =
      now_ + Duration(3 * config_.election.value()) + TimeOfSyncs(3);
}

// The target's disk may be much slower than this node's. Giving up early would
// repeat this forever:
//   1. n2 stores its vote, while n1 gives up and appends an entry.
//   2. n1 refuses n2's shorter log, and wins the next election.
void Raft::HandOverIfLowOnSpace() {
  if (!IsLowOnSpace() || leadership_.leaving) return;
  // After a failure, commands that free space get their turn.
  const Duration pause(3 * config_.election.value());
  if (transferring()) {
    Transfer& transfer = leadership_.transfer;
    if (now_ + pause < disk_.hand_over_at && !FindPeer(transfer.to)->gone) {
      transfer.deadline = std::max(transfer.deadline, now_ + config_.election);
    }
  } else if (now_ >= disk_.hand_over_at && HandsOverForSpace()) {
    BeginTransfer(BestTarget());
    disk_.hand_over_at = now_ + Duration(3 * kSlowestSync.value()) + pause;
  }
}

// A new leader serves nobody before it has applied its log, and a follower may
// have done so already:
//   n3 was restarted, and applies 400,000 entries again; n1, the leader, dies
//   n2 has applied them, but lacks the last entry, so only n3 can be elected
//   clients would wait 400 ms for n3; n2 leads after some milliseconds
void Raft::HandOverIfBehind(const Peer& peer, Index applied) {
  if (!behavior().hands_over_when_behind()) return;
  if (applied <= commit_) return;
  // Applying so many bytes takes about as long as a transfer on a slow disk.
  constexpr uint64_t kApplyLagBytes = 32 << 20;
  const bool many_bytes =
      behavior().reads_log_back() &&
      BytesBetween(commit_, applied) >
          std::min(kApplyLagBytes, config_.limits.cache_bytes);
  if (!many_bytes && applied - commit_ <= config_.limits.apply_lag) return;
  if (peer.after != Standing::kVoter || transferring() || leadership_.leaving) {
    return;
  }
  EmitProbe(ProbeId::kHandedOverBehind);
  BeginTransfer(peer.id);
}

// Once between two heartbeats, since orders get lost:
//
//   n1 leads, and its removal is committed; the order to n2 is lost
//   n1 waits for n2 to stand, then n2 for n1 to speak: two election timeouts
//
// If the target's requests are lost, a timeout elects a leader.
void Raft::OrderTarget() {
  if (!transferring() || leadership_.transfer.ordered) return;
  const Peer* peer = FindPeer(leadership_.transfer.to);
  CHECK(peer != nullptr);
  // Sooner it could not win, and would cost an election for nothing.
  if (peer->follower.progress.match() < log_.last_index()) return;
  leadership_.transfer.ordered = true;
  QueueSend(leadership_.transfer.to, TimeoutNow{.term = term_});
}

void Raft::EndTransfer() { leadership_.transfer = {}; }

// Obeyed only by who follows the sender: an order that was delayed must not
// unseat the leader of a later term, nor begin a second campaign.
void Raft::Handle(NodeId from, const TimeoutNow& order) {
  if (order.term > term_) AdoptTerm(order.term);
  if (order.term < term_ || role_ != Role::kFollower || leader_ != from) return;
  if (may_campaign_) StartElection(/*transfer=*/true);
}

}  // namespace raregistry::raft
