#include "registry/node/snapshot_taker.h"

#include <algorithm>
#include <string>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr uint32_t kFollowerDoublingsMax = 8;
// After so many abandoned snapshots in a row, a leader fails the waiting
// backups. New commands wait for the last of these attempts.
constexpr uint32_t kLeaderAttempts = 3;
// The election timeouts for which commands wait for one slice. With the
// defaults, that is half of a client's timeout.
constexpr int64_t kHoldTimeouts = 8;

}  // namespace

uint64_t SnapshotTaker::DueAt(const Limits& limits) const {
  const uint64_t usual = limits.snapshot_bytes;
  const uint64_t soonest = behavior_.snapshots_small_states_early()
                               ? std::min(limits.snapshot_soonest_bytes, usual)
                               : usual;
  return std::clamp(last_bytes_, soonest, 2 * usual);
}

SnapshotProgress SnapshotTaker::Progress(const Limits& limits) const {
  return {.bytes_applied = bytes_applied_,
          .bytes_taken = bytes_taken_,
          .next_due_at = DueAt(limits),
          .full_speed = full_speed_ || hurries_,
          .may_surge = behavior_.hurries_outrun_snapshots()};
}

void SnapshotTaker::OnOffered(const NodeConfig& config, raft::Time now) {
  receives_until_ =
      now + raft::Duration(kRetakePauseMin * config.raft.election.value());
}

bool SnapshotTaker::CanBegin(const raft::Raft& raft,
                             const StateMachine& state) const {
  // Skipping the registrations of ended sessions would take long.
  if (state.freeing() || taking_.has_value()) return false;
  // The members that it names are those at the commit index.
  if (state.applied() < raft.commit()) return false;
  // A snapshot names the members, which a joining node may not know yet.
  return !raft.members().members.empty() && raft.KnowsCommittedMembers();
}

bool SnapshotTaker::IsDue(const Limits& limits, raft::Time now) const {
  const bool fills_disk =
      behavior_.snapshots_after_syncs() && limits.snapshot_syncs > 0 &&
      bytes_applied_ > 0 &&
      syncs_ >= std::max(limits.snapshot_syncs, last_bytes_ / kSyncBytesMin);
  return bytes_applied_ >= DueAt(limits) || fills_disk || RetakeIsDue(now);
}

bool SnapshotTaker::IsInGap(const NodeConfig& config, raft::Time now) const {
  return behavior_.spaces_snapshots() &&
         syncs_in_gap_ < config.limits.snapshot_gap_syncs && !unreadable_ &&
         !IsIdle(config, now - committed_at_);
}

bool SnapshotTaker::IsDueAtRest(const NodeConfig& config,
                                raft::Time now) const {
  // This bounds the bytes of snapshots that a byte of log can cause.
  constexpr uint64_t kAmplificationMax = 16;
  const uint64_t worthwhile = std::max(config.limits.snapshot_soonest_bytes / 4,
                                       last_bytes_ / kAmplificationMax);
  return !failed_ && bytes_applied_ > worthwhile &&
         IsAtRest(config, now - committed_at_);
}

bool SnapshotTaker::FailedRecently(const NodeConfig& config,
                                   raft::Time now) const {
  const raft::Duration pause(kRetakePauseMin * config.raft.election.value());
  return failed() && now < slice_begun_at_ + pause;
}

WriteSnapshot SnapshotTaker::Begin(const NodeConfig& config,
                                   const raft::Raft& raft, raft::Time now,
                                   StateMachine* state) {
  if (RetakeIsDue(now)) {
    // A disk that can read nothing must not be written to all day.
    retake_pause_ =
        std::clamp(2 * retake_pause_, kRetakePauseMin, kRetakePauseMax);
    retake_at_ =
        now + raft::Duration(retake_pause_ * config.raft.election.value());
  }
  bytes_covered_ = std::exchange(bytes_applied_, 0);
  syncs_ = 0;
  bytes_taken_ = 0;
  full_speed_ = false;
  state->BeginSnapshot();
  const raft::Index index = state->snapshot_index();
  taking_ = raft::SnapshotName{.last = {index, raft.TermAt(index)},
                               .digest = state->snapshot_digest(),
                               .origin = config.raft.self};
  WriteSnapshot first = TakeSlice(config.limits, now, state);
  // Every node has the initial members in its configuration.
  const raft::Membership& members = raft.committed_members();
  if (members != config.raft.members) {
    first.configuration = raft::Bytes(raft::EncodeMembership(members));
  }
  first.version = state->version();
  return first;
}

// One slice at a time: its size bounds the share of a turn that a snapshot
// takes, and the pauses bound its share of the processor and the disk.
WriteSnapshot SnapshotTaker::TakeSlice(const Limits& limits, raft::Time now,
                                       StateMachine* state) {
  slice_begun_at_ = now;
  slice_at_ = raft::Time::Never();
  std::string slice;
  const bool more =
      state->TakeSlice(SliceBytes(limits, Progress(limits)), &slice);
  bytes_taken_ += slice.size();
  return {.snapshot = *taking_,
          .slice = raft::Bytes(std::move(slice)),
          .end = !more};
}

void SnapshotTaker::ScheduleSlice(const NodeConfig& config, raft::Time now,
                                  bool urgent, bool backup_waits) {
  const raft::Duration quiet = now - active_at_;
  full_speed_ = backup_waits ? IsIdle(config, quiet) : IsAtRest(config, quiet);
  slice_at_ = now + SlicePause(config, Progress(config.limits),
                               now - slice_begun_at_, urgent);
}

// The patience doubles with each abandoned snapshot, so that a slow disk gets
// one in the end.
void SnapshotTaker::OnBacklog(const NodeConfig& config, raft::Time now,
                              uint64_t bytes, bool needed, bool leads) {
  const uint64_t most = config.limits.snapshot_copy_bytes;
  const bool writing = slice_at_ == raft::Time::Never();
  hurries_ = bytes > most / 8;
  if (hurries_ && !writing) slice_at_ = now;
  // Slices that free too little do not excuse a leader's pause.
  const bool keeps_deadline = leads && behavior_.reads_log_back();
  if (bytes <= most || !needed || (!writing && !keeps_deadline)) {
    abandon_at_ = raft::Time::Never();
  } else if (!writing) {
    // A snapshot is abandoned only during a slice, which begins in this turn.
    abandon_at_ = std::max(abandon_at_, now + raft::Duration(1));
  } else if (abandon_at_ == raft::Time::Never()) {
    // A leader answers no keep-alive meanwhile.
    abandon_at_ = now + raft::Duration(config.raft.election.value() << std::min(
                                           abandoned_,
                                           leads ? 1U : kFollowerDoublingsMax));
  }
}

// A leader then starts over with impatient attempts, so that a hung disk does
// not hold up the commands during every snapshot.
bool SnapshotTaker::IsLastAttempt(bool leads) const {
  if (!behavior_.limits_snapshot_attempts()) return false;
  return leads ? (abandoned_ + 1) % kLeaderAttempts == 0
               : abandoned_ >= kFollowerDoublingsMax;
}

raft::Time SnapshotTaker::HoldsCommandsUntil(const NodeConfig& config,
                                             uint64_t bytes) const {
  if (bytes <= config.limits.snapshot_copy_bytes / 2 ||
      !IsLastAttempt(/*leads=*/true)) {
    return raft::Time();
  }
  return slice_begun_at_ +
         raft::Duration(kHoldTimeouts * config.raft.election.value());
}

void SnapshotTaker::OnAbandoned(const Limits& limits, StateMachine* state) {
  const uint32_t earlier = abandoned_;
  OnFailed(limits, state);
  slice_at_ = abandon_at_ = raft::Time::Never();
  abandoned_ = earlier + 1;
}

// If the leader's snapshot does not arrive after all, this one is due again.
void SnapshotTaker::OnSuperseded(StateMachine* state) {
  taking_.reset();
  slice_at_ = raft::Time::Never();
  state->AbandonSnapshot();
  bytes_applied_ += bytes_covered_;
}

void SnapshotTaker::OnFinished() {
  syncs_in_gap_ = 0;
  abandoned_ = 0;
  failed_ = false;
  taking_.reset();
  unreadable_ = false;  // the unreadable snapshot was an older one
  last_bytes_ = bytes_taken_;
}

// The disk is full. The next attempt follows after half of the usual interval.
void SnapshotTaker::OnFailed(const Limits& limits, StateMachine* state) {
  taking_.reset();
  failed_ = true;
  if (behavior_.limits_log_memory()) abandoned_ = 0;
  if (state->snapshotting()) state->AbandonSnapshot();
  bytes_applied_ = std::max(bytes_applied_, DueAt(limits) / 2);
}

void SnapshotTaker::OnInstalled(uint64_t snapshot_bytes) {
  taking_.reset();
  slice_at_ = raft::Time::Never();
  receives_until_ = raft::Time();
  last_bytes_ = snapshot_bytes;
  bytes_applied_ = 0;
  syncs_ = 0;
}

}  // namespace raregistry::registry
