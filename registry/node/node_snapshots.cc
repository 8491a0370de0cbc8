// Taking snapshots while commands go on, and going on from one that another
// node took. The bytes are the business of SnapshotWorker; here is when, and
// what follows.
#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "registry/node/kept_log.h"
#include "registry/node/node.h"
#include "registry/node/pending_permissions.h"

namespace raregistry::registry {

void Node::CatchUp(raft::Index through) {
  while (state_.applied() < through) {
    state_.Apply(raft_.entry(state_.applied() + 1));
    state_.FreeEnded(UINT64_MAX);
    state_.TakeSessionChanges();
    FollowChanges();
  }
  registries_seen_ = state_.registries_changed();
  accounts_seen_ =
      FindAccountChange(raft_, state_.applied(), state_.accounts_changed());
}

uint64_t Node::SnapshotDueAt() const {
  const uint64_t usual = config_.limits.snapshot_bytes;
  const uint64_t soonest =
      std::min(config_.limits.snapshot_soonest_bytes, usual);
  return std::clamp(last_snapshot_bytes_, soonest, 2 * usual);
}

// At the turn's end, when what was committed is applied.
void Node::GoOnWithSnapshot(Effects* effects) {
  if (slice_at_ <= now_) {
    WriteSlice(effects);
  } else {
    BeginSnapshotIfDue(effects);
  }
}

void Node::BeginSnapshotIfDue(Effects* effects) {
  // To pass by all that ended sessions held would take long.
  if (state_.freeing()) return;
  // A node that joins and has not heard from whom yet could not say so.
  if (taking_.has_value() || raft_.members().members.empty() ||
      !raft_.KnowsCommittedMembers()) {
    return;
  }
  const bool early = EarlySnapshotIsDue();
  const bool retake = snapshot_unreadable_ && now_ >= retake_at_;
  const bool wanted = !backups_.empty();
  if (bytes_applied_ < SnapshotDueAt() && !retake && !early && !wanted) return;
  if (early) {
    effects->emplace_back(raft::Probe{raft::ProbeId::kSnapshotToMakeRoom});
  }
  early_.due = false;
  if (retake) {
    // A disk that can read nothing must not be written to all day.
    retake_pause_ =
        std::clamp(2 * retake_pause_, kRetakePauseMin, kRetakePauseMax);
    retake_at_ =
        now_ + raft::Duration(retake_pause_ * config_.raft.election.value());
  }
  bytes_applied_ = 0;
  bytes_taken_ = 0;
  state_.BeginSnapshot();
  const raft::Index index = state_.snapshot_index();
  taking_ = raft::SnapshotName{.last = {index, raft_.TermAt(index)},
                               .digest = state_.snapshot_digest(),
                               .origin = config_.raft.self};
  // The first members are what each node was told at its start.
  const raft::Membership& members = raft_.committed_members();
  taking_members_ = members == config_.raft.members
                        ? raft::Bytes()
                        : raft::Bytes(raft::EncodeMembership(members));
  taking_version_ = state_.version();
  WriteSlice(effects);
}

// One slice at a time: its size bounds the share of a turn that a snapshot
// takes, and the pauses its share of the processor and the disk.
void Node::WriteSlice(Effects* effects) {
  slice_begun_at_ = now_;
  slice_at_ = raft::Time::Never();
  std::string slice;
  const bool more = state_.TakeSlice(SliceBytes(), &slice);
  bytes_taken_ += slice.size();
  effects->emplace_back(WriteSnapshot{
      .snapshot = *taking_,
      .slice = raft::Bytes(std::move(slice)),
      .end = !more,
      .configuration = std::exchange(taking_members_, raft::Bytes()),
      .version = std::exchange(taking_version_, raft::kFirstVersion)});
}

// A turn takes at most one slice, but any number of entries. With slices of one
// size:
//   clients keep the leader busy; each turn applies 150 KiB of log and takes a
//   slice of 16 KiB; a snapshot of 100 MiB ends after 900 MiB of log, all of
//   which is in memory, and is applied again at a start
// So once the log has grown by half of Limits::snapshot_bytes, the snapshot
// owes several bytes for each further one, and slices grow by what it owes.
uint64_t Node::SliceBytes() const {
  constexpr uint64_t kOwedPerByte = 8;
  const uint64_t usual = config_.limits.snapshot_slice_bytes;
  const uint64_t grace = config_.limits.snapshot_bytes / 2;
  const uint64_t due = kOwedPerByte * (std::max(bytes_applied_, grace) - grace);
  const uint64_t owed = std::max(due, bytes_taken_) - bytes_taken_;
  return std::clamp(owed, usual, kSliceGrowthMax * usual);
}

// All members take their snapshots at about the same time, and a write waits
// for a majority of them: so each takes its time. But the log, which stays in
// memory meanwhile, must not grow much more for it: the pauses get shorter as
// it does, and end halfway to the next snapshot.
raft::Duration Node::SlicePause() const {
  const auto end = static_cast<int64_t>(SnapshotDueAt() / 2);
  const int64_t left = end - static_cast<int64_t>(bytes_applied_);
  const bool behind = SliceBytes() > config_.limits.snapshot_slice_bytes;
  if (room_ != Room::kEnough || left <= 0 || behind) return raft::Duration(0);
  const raft::Duration took = now_ - slice_begun_at_;
  return std::min(raft::Duration(took.value() * kSlicePauseMax * left / end),
                  config_.raft.heartbeat);
}

void Node::OnSnapshotWritten(const SnapshotWritten& written, Effects* effects) {
  // The slice was on its way when another node's snapshot was installed.
  if (!taking_.has_value() || written.snapshot != *taking_) return;
  if (!written.failed && state_.snapshotting()) {
    slice_at_ = now_ + SlicePause();
    return;  // to GoOnWithSnapshot, in this turn at the earliest
  }
  const raft::SnapshotName taken = *taking_;
  taking_.reset();
  OnSnapshotTried(written.failed);
  if (written.failed) {
    // No room. Once more after half the way; what is applied until then tells
    // nothing of when there will be some.
    ++counters_.snapshots_failed;
    if (state_.snapshotting()) state_.AbandonSnapshot();
    bytes_applied_ = std::max(bytes_applied_, SnapshotDueAt() / 2);
    OnSnapshotForBackup(std::nullopt, effects);
    return;
  }
  ++counters_.snapshots_taken;
  snapshot_unreadable_ = false;  // what could not be read was an older one
  last_snapshot_bytes_ = bytes_taken_;
  OnSnapshotForBackup(taken.last, effects);
  const raft::Index before = raft_.snapshot().index;
  if (before >= taken.last.index) return;  // one that was received covers more
  const raft::Index forget =
      std::min(ForgettableThrough(raft_, taken.last.index,
                                  config_.limits.snapshot_bytes),
               catch_up_log_.OnSnapshot(raft_, taken.last.index, now_));
  StepRaft(raft::SnapshotTaken{.snapshot = taken.last, .forget = forget},
           effects);
  // Up to the snapshot before: if this one is found damaged at a boot, that one
  // and the log give the same state.
  ReleaseLogTo(room_ == Room::kEnough ? before : taken.last.index, effects);
}

void Node::OnSnapshotRead(const raft::SnapshotRead& read, Effects* effects) {
  // Also for a backup: an idle node would offer the damaged file every time.
  if (read.failed) SnapshotUnreadable();
  if (read.piece.end || read.piece.last) retake_pause_ = 0;
  if (!read.to.valid()) return OnBackupRead(read, effects);
  if (is_leader() && !read.failed) catch_up_log_.OnPiece(read.to, read.piece);
  StepRaft(read, effects);
}

// It will not get better: a new one takes its place.
void Node::SnapshotUnreadable() {
  ++counters_.snapshots_unreadable;
  snapshot_unreadable_ = true;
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
  if (taking_.has_value()) effects->emplace_back(AbandonSnapshot{});
  taking_.reset();
  slice_at_ = raft::Time::Never();
  std::swap(state_, offered_->state);
  std::swap(leases_, offered_->leases);
  last_snapshot_bytes_ = offered_->bytes;
  leases_.Follow(state_.version());
  FollowState();
  comparison_.OnInstalled();
  bytes_applied_ = 0;
  ++counters_.snapshots_installed;
  AnswerAppliedReads(effects);
}

}  // namespace raregistry::registry
