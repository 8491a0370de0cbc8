// SnapshotTaker decides when a snapshot is due, and takes it slice by slice
// while the node continues to apply commands. SnapshotWorker writes the slices.
#ifndef RAREGISTRY_REGISTRY_NODE_SNAPSHOT_TAKER_H_
#define RAREGISTRY_REGISTRY_NODE_SNAPSHOT_TAKER_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "raft/base/behavior.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "registry/node/node_config.h"
#include "registry/node/node_io.h"
#include "registry/node/snapshot_pacing.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// A snapshot that cannot be read makes a node take another one at once. If that
// does not help, the next one waits so many election timeouts, then twice as
// long each time, up to the other.
inline constexpr int64_t kRetakePauseMin = 10;
inline constexpr int64_t kRetakePauseMax = 2'000;  // ten minutes, as it ships

class SnapshotTaker {
 public:
  // `loaded_bytes` is the size of the snapshot from which the node starts.
  explicit SnapshotTaker(uint64_t loaded_bytes, raft::Behavior behavior = {})
      : behavior_(behavior), last_bytes_(loaded_bytes) {}

  void OnApplied(uint64_t entry_bytes) { bytes_applied_ += entry_bytes; }
  // Earlier processes have synced the Raft log so often since the snapshot.
  void OnRecovered(uint64_t syncs) { syncs_ = syncs; }
  void OnSynced() {
    ++syncs_;
    ++syncs_in_gap_;
  }
  void OnRead(raft::Time now) { active_at_ = now; }
  void OnCommitted(raft::Time now) { committed_at_ = active_at_ = now; }
  // A piece of the leader's snapshot has arrived.
  void OnOffered(const NodeConfig& config, raft::Time now);
  // Whether such pieces keep arriving, so that an own snapshot is useless.
  bool IsReceiving(raft::Time now) const { return now < receives_until_; }
  bool CanBegin(const raft::Raft& raft, const StateMachine& state) const;
  // Whether the Raft log has grown enough, or an unreadable snapshot is to be
  // replaced.
  bool IsDue(const Limits& limits, raft::Time now) const;
  // Whether a snapshot that is due waits; see Limits::snapshot_gap_syncs.
  bool IsInGap(const NodeConfig& config, raft::Time now) const;
  // Whether writes have stopped, and left so much of the Raft log in memory
  // that a snapshot is worthwhile. Never true between a failed snapshot and a
  // successful one, because each attempt may fill the disk.
  bool IsDueAtRest(const NodeConfig& config, raft::Time now) const;
  // Whether the last snapshot failed only a short time ago.
  bool FailedRecently(const NodeConfig& config, raft::Time now) const;

  // Begins a snapshot and returns its first slice. Requires CanBegin.
  WriteSnapshot Begin(const NodeConfig& config, const raft::Raft& raft,
                      raft::Time now, StateMachine* state);
  WriteSnapshot TakeSlice(const Limits& limits, raft::Time now,
                          StateMachine* state);
  // Sets NextDeadline after a slice has been written.
  void ScheduleSlice(const NodeConfig& config, raft::Time now, bool urgent,
                     bool backup_waits);
  // Call it in every turn. `bytes` wait for TakeSlice. Many of them end the
  // pauses; too many hold up changes of the state, which may be `needed`.
  void OnBacklog(const NodeConfig& config, raft::Time now, uint64_t bytes,
                 bool needed, bool leads);
  // Whether one slice has held up the state for so long that a later snapshot
  // is the lesser harm.
  bool IsStuck(raft::Time now) const { return now >= abandon_at_; }
  // Until when a leader lets new commands wait before the Raft log, where they
  // delay no read or keep-alive. `bytes` includes the copies that the commands
  // in the log may cause.
  raft::Time HoldsCommandsUntil(const NodeConfig& config, uint64_t bytes) const;
  // Whether no later attempt would be more patient than the current one.
  bool IsLastAttempt(bool leads) const;
  // When TakeSlice is due, or IsStuck becomes true.
  raft::Time NextDeadline() const { return std::min(slice_at_, abandon_at_); }

  // Each of these ends the snapshot in progress.
  void OnFinished();
  void OnFailed(const Limits& limits, StateMachine* state);
  void OnAbandoned(const Limits& limits, StateMachine* state);
  void OnSuperseded(StateMachine* state);     // Only between two slices.
  void OnInstalled(uint64_t snapshot_bytes);  // another node's snapshot

  // The outcomes of reading a stored snapshot.
  void OnUnreadable() { unreadable_ = true; }
  void OnReadToEnd() { retake_pause_ = 0; }

  const std::optional<raft::SnapshotName>& taking() const { return taking_; }
  // Whether the last snapshot could not be written. Abandoning is no failure.
  bool failed() const { return failed_ && abandoned_ == 0; }
  raft::Time committed_at() const { return committed_at_; }
  raft::Time slice_begun_at() const { return slice_begun_at_; }
  SnapshotProgress Progress(const Limits& limits) const;

  // No checkpoint is saved during a snapshot, so taking_, full_speed_ and
  // bytes_covered_ are omitted.
  template <typename F>
  void EachField(F& f) {
    f(bytes_applied_, slice_begun_at_, slice_at_, bytes_taken_, last_bytes_,
      unreadable_, retake_at_, retake_pause_, active_at_, committed_at_,
      failed_, abandoned_);
    if (f.layout() >= 2) f(syncs_, syncs_in_gap_);
    if (f.layout() >= 3) f(receives_until_);
  }

 private:
  uint64_t DueAt(const Limits& limits) const;
  bool RetakeIsDue(raft::Time now) const {
    return unreadable_ && now >= retake_at_;
  }

  raft::Behavior behavior_;
  std::optional<raft::SnapshotName> taking_;
  uint64_t bytes_applied_ = 0;  // since the last snapshot began
  uint64_t syncs_ = 0;          // of the Raft log, likewise
  uint64_t syncs_in_gap_ = 0;   // since the last snapshot was finished
  raft::Time slice_begun_at_;
  raft::Time active_at_;  // the last read or commit
  raft::Time committed_at_;
  raft::Time receives_until_;
  bool full_speed_ = false;
  raft::Time slice_at_ = raft::Time::Never();
  bool hurries_ = false;  // because of its backlog
  raft::Time abandon_at_ = raft::Time::Never();
  uint32_t abandoned_ = 0;  // snapshots since the last one that was finished
  uint64_t bytes_taken_ = 0;
  uint64_t bytes_covered_ = 0;  // `bytes_applied_` when this snapshot began
  uint64_t last_bytes_;         // of the last snapshot that was taken or loaded
  bool unreadable_ = false;
  bool failed_ = false;   // the last snapshot
  raft::Time retake_at_;  // the earliest time to replace an unreadable snapshot
  int64_t retake_pause_ = 0;  // in election timeouts
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_SNAPSHOT_TAKER_H_
