#include "registry/node/withholding.h"

#include "registry/node/snapshot_pacing.h"

namespace raregistry::registry {

bool Withholding::FollowerWaits(const LogView& view) {
  if (!LimitsLog(view.config) || view.raft.role() == raft::Role::kLeader) {
    return false;
  }
  const Limits& limits = view.config.limits;
  if (IsLogFull(view)) return true;
  if (!view.snapshots.taking().has_value()) return false;
  // With more old copies, applying would stop, and so would a new leader.
  return view.state.snapshot_backlog() > limits.snapshot_copy_bytes / 2 ||
         IsOutrun(limits, view.snapshots.Progress(limits), view.unused_memory);
}

bool Withholding::WithholdsAcknowledgments(const LogView& view) {
  if (!FollowerWaits(view)) return false;
  const raft::Raft& raft = view.raft;
  // If the others commit without this node, pacing would not slow the writes.
  // It would only leave the node behind, for when a new leader needs it.
  if (raft.committable() == raft.last_index() && !IsLogFull(view)) return false;
  // A first entry or a change may follow all that a leader has not committed.
  // Each acknowledgment lets the leader send another window.
  const raft::Limits& limits = view.config.raft.limits;
  const uint64_t reserve = limits.uncommitted_bytes + 2 * limits.inflight_bytes;
  uint64_t usable = 0;
  if (raft.TermAt(raft.committable()) < raft.term() ||
      raft.members_index() > raft.committable()) {
    usable = reserve;
  } else if (view.snapshots.failed()) {
    usable = reserve / 2;  // for deletions, which let a snapshot fit the disk
  }
  return usable == 0 || view.bytes > LogBytesMax(view) + usable;
}

// The received state may need all of the spare memory. The log then has only
// its own share, and what the state does not use.
bool Withholding::BlocksReceiving(const LogView& view) {
  return LimitsLog(view.config) && IsSnapshottingOrApplying(view) &&
         view.bytes >
             kLogShare * view.config.limits.snapshot_bytes + view.unused_memory;
}

uint64_t Withholding::Bytes(const raft::Raft& raft) const {
  if (snapshot_ != raft.snapshot().index || !raft.KnowsTermAt(counted_.index) ||
      raft.TermAt(counted_.index) != counted_.term) {
    counted_ = raft.snapshot();
    snapshot_ = counted_.index;
    bytes_ = 0;
  }
  while (counted_.index < raft.last_index()) {
    const raft::Entry& entry = raft.entry(counted_.index + 1);
    bytes_ += raft::EntryBytes(entry);
    counted_ = {entry.index, entry.term};
  }
  return bytes_;
}

}  // namespace raregistry::registry
