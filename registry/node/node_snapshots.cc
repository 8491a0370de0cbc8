// Taking snapshots while commands go on, and going on from one that another
// node took. The bytes are the business of SnapshotWorker; here is when, and
// what follows.
#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "registry/node/access/pending_permissions.h"
#include "registry/node/kept_log.h"
#include "registry/node/node.h"

namespace raregistry::registry {
namespace {

// An optional snapshot must not discard entries that an absent follower lacks.
bool NobodyNeedsTheLog(const raft::Raft& raft) {
  if (raft.role() != raft::Role::kLeader) return raft.leader().valid();
  return std::ranges::all_of(raft.peers(), [&](const raft::Peer& peer) {
    return peer.follower.progress.match() == raft.last_index();
  });
}

}  // namespace

void Node::CatchUp(raft::Index through) {
  while (state_.applied() < through) {
    state_.Apply(raft_.entry(state_.applied() + 1));
    state_.FreeEnded(UINT64_MAX);
    state_.TakeSessionChanges();
    FollowChanges();
    watches_.CatchUp(state_);
    budget_.EndTurn();
  }
  accounts_seen_ =
      FindAccountChange(raft_, state_.applied(), state_.accounts_changed());
}

// At the turn's end, when what was committed is applied.
void Node::GoOnWithSnapshot(Effects* effects) {
  if (!legacy_scheduling()) {
    snapshots_.OnBacklog(config_, now_, state_.snapshot_backlog(),
                         /*needed=*/HasUnapplied() || state_.freeing(),
                         is_leader());
  }
  const auto abandon = [&] {
    // The snapshot may have kept dropped registries in memory.
    if (behavior().reads_log_back()) state_.FreeEnded(0);
    effects->emplace_back(AbandonSnapshot{});
  };
  if (snapshots_.IsStuck(now_) || SnapshotDelaysNewLeader()) {
    ++counters_.snapshots_abandoned;
    if (snapshots_.IsLastAttempt(is_leader())) {
      backups_.OnDiskTooSlow(effects);
    }
    snapshots_.OnAbandoned(config_.limits, &state_);
    abandon();
  } else if (snapshots_.NextDeadline() <= now_ && SnapshotIsSuperseded()) {
    snapshots_.OnSuperseded(&state_);
    abandon();
  } else if (snapshots_.NextDeadline() <= now_) {
    WriteSnapshot write = snapshots_.TakeSlice(config_.limits, now_, &state_);
    budget_.Spend(Job::kSnapshot, WorkOf(0, 8 * write.slice.size()));
    effects->emplace_back(std::move(write));
  } else {
    BeginSnapshotIfDue(effects);
  }
}

// A leader serves nobody until it has applied its first entry. Once that entry
// is committed, the leader knows whether a follower can take over instead.
bool Node::SnapshotDelaysNewLeader() const {
  return behavior().reads_log_back() && is_leader() && !leases_.leading() &&
         state_.snapshotting() && HasUnapplied() && WaitsForSnapshot() &&
         raft_.TermAt(raft_.committable()) == term_ &&
         !raft_.transfer_to().valid();
}

// A full disk may need this node's snapshot to make room for the leader's.
bool Node::SnapshotIsSuperseded() const {
  return snapshots_.IsReceiving(now_) && !is_leader() &&
         room_ == Room::kEnough && !backups_.NeedSnapshot();
}

bool Node::DefersSnapshot() const {
  // SnapshotDelaysNewLeader would abandon it.
  const bool takes_over = behavior().reads_log_back() && is_leader() &&
                          !leases_.leading() &&
                          state_.applied() < raft_.committable();
  return takes_over || SnapshotIsSuperseded() ||
         AppliesBacklogFirst(log_view());
}

void Node::OnStoreSnapshot(raft::StoreSnapshot* store, Effects* effects) {
  if (behavior().withholds_acknowledgments() &&
      Withholding::BlocksReceiving(log_view())) {
    return;
  }
  if (behavior().reads_log_back()) snapshots_.OnOffered(config_, now_);
  FreeMemoryForSnapshot();
  effects->emplace_back(std::move(*store));
}

raft::Time Node::SnapshotHoldEnd() const {
  if (!state_.snapshotting() || !is_leader()) return raft::Time::Never();
  const raft::Time end = snapshots_.HoldsCommandsUntil(
      config_, state_.snapshot_backlog() + load_.CopiedBytes());
  return end > now_ ? end : raft::Time::Never();
}

// Large commands wait for a snapshot that lags, because a leader cannot pause
// applying them. They do not wait for a hung disk.
bool Node::OutrunsSnapshot(size_t command_bytes) const {
  if (SnapshotHoldEnd() != raft::Time::Never()) return true;
  if (behavior().withholds_acknowledgments() && is_leader() && LogIsFull()) {
    return true;
  }
  return command_bytes > limits().snapshot_slice_bytes / 4 && is_leader() &&
         state_.snapshotting() &&
         now_ < snapshots_.slice_begun_at() + config_.raft.election &&
         IsOutrun(limits(), snapshots_.Progress(limits()), UnusedMemory());
}

void Node::BeginSnapshotIfDue(Effects* effects) {
  if (!snapshots_.CanBegin(raft_, state_)) return;
  const bool early = EarlySnapshotIsDue();
  const bool wanted =
      backups_.NeedSnapshot() ||
      (LogIsFull() && !snapshots_.FailedRecently(config_, now_)) ||
      (room_ == Room::kEnough && snapshots_.IsDueAtRest(config_, now_) &&
       NobodyNeedsTheLog(raft_));
  const bool due = snapshots_.IsDue(config_.limits, now_) &&
                   !snapshots_.IsInGap(config_, now_);
  if (!due && !early && !wanted) return;
  if (!early && !backups_.NeedSnapshot() && DefersSnapshot()) return;
  if (early) {
    effects->emplace_back(raft::Probe{raft::ProbeId::kSnapshotToMakeRoom});
  }
  early_.due = false;
  hand_over_at_ = NextHandOver();
  effects->emplace_back(snapshots_.Begin(config_, raft_, now_, &state_));
}

void Node::OnSnapshotWritten(const SnapshotWritten& written, Effects* effects) {
  // The slice was on its way when another node's snapshot was installed.
  if (snapshots_.taking() != written.snapshot) return;
  if (!written.failed && state_.snapshotting()) {
    const bool urgent = room_ != Room::kEnough || LogIsFull();
    snapshots_.ScheduleSlice(config_, now_, urgent, backups_.NeedSnapshot());
    return;  // to GoOnWithSnapshot, in this turn at the earliest
  }
  const raft::SnapshotName taken = written.snapshot;
  OnSnapshotTried(written.failed);
  if (written.failed) {
    ++counters_.snapshots_failed;
    snapshots_.OnFailed(config_.limits, &state_);
    backups_.OnSnapshot(std::nullopt, effects);
    if (CannotFreeLog()) ReportRoom(effects);
    return;
  }
  ++counters_.snapshots_taken;
  snapshots_.OnFinished();
  if (behavior().limits_log_memory()) ReportRoom(effects);
  backups_.OnSnapshot(taken.last, effects);
  const raft::Index before = raft_.snapshot().index;
  if (before >= taken.last.index) return;  // one that was received covers more
  // Up to the snapshot before: if this one is found damaged at a boot, that one
  // and the log give the same state.
  raft::Index release = before;
  raft::Index forget = catch_up_log_.OnSnapshot(raft_, taken.last.index, now_);
  if (behavior().reads_log_back()) {
    forget = release = std::min(forget, before);
  } else {
    forget = std::min(forget, ForgettableThrough(raft_, taken.last.index,
                                                 limits().snapshot_bytes));
  }
  StepRaft(raft::SnapshotTaken{.snapshot = taken.last, .forget = forget},
           effects);
  ReleaseLogTo(room_ == Room::kEnough ? release : taken.last.index, effects);
}

void Node::OnSnapshotRead(const raft::SnapshotRead& read, Effects* effects) {
  // Also for a backup: an idle node would offer the damaged file every time.
  if (read.failed) SnapshotUnreadable();
  if (read.piece.end || read.piece.last) snapshots_.OnReadToEnd();
  if (!read.to.valid()) {
    return backups_.OnRead(config_.cluster, read, effects);
  }
  if (is_leader() && !read.failed) catch_up_log_.OnPiece(read.to, read.piece);
  StepRaft(read, effects);
}

// It will not get better: a new one takes its place.
void Node::SnapshotUnreadable() {
  ++counters_.snapshots_unreadable;
  snapshots_.OnUnreadable();
}

void Node::OnStateReceived(const StateReceived& received, Effects* effects) {
  offered_ = received.state;
  StepRaft(received.received, effects);
  offered_.reset();
}

void Node::OnSnapshotInstalled(const raft::SnapshotInstalled& installed,
                               Effects* effects) {
  CHECK(offered_ != nullptr);
  CHECK_EQ(offered_->state.applied(), installed.snapshot.index);
  CHECK_GT(offered_->state.applied(), state_.applied());
  if (snapshots_.taking().has_value()) effects->emplace_back(AbandonSnapshot{});
  snapshots_.OnInstalled(offered_->bytes);
  std::swap(state_, offered_->state);
  std::swap(leases_, offered_->leases);
  leases_.Follow(state_.version());
  FollowState();
  comparison_.OnInstalled();
  ++counters_.snapshots_installed;
  AnswerAppliedReads(effects);
}

}  // namespace raregistry::registry
