#include "registry/node/log_memory.h"

#include "registry/node/snapshot_pacing.h"

namespace raregistry::registry {
namespace {

bool LimitsLog(const NodeConfig& config) {
  return config.raft.behavior.limits_log_memory() && config.memory > 0 &&
         config.limits.snapshot_surge_bytes > 0;
}

// The log holds what arrived during the previous snapshot or until the current
// one was due, and what has arrived since. Pacing keeps it below this limit
// unless snapshots fail, or applying lags.
uint64_t LogBytesMax(const LogMemory::View& view) {
  const Limits& limits = view.config.limits;
  const uint64_t during =
      AllowedDuringSnapshot(limits, view.state.memory(), view.unused_memory);
  // If all snapshots fail, the leader must refuse growth before its followers
  // are full, although their last snapshots may be older than its own.
  const bool sooner =
      view.raft.role() == raft::Role::kLeader && view.snapshots.failed();
  return 2 * (during + (sooner ? 0 : limits.snapshot_bytes));
}

bool IsSnapshottingOrApplying(const LogMemory::View& view) {
  return view.snapshots.taking().has_value() || view.state.freeing() ||
         view.state.applied() < view.raft.committable();
}

}  // namespace

bool LogMemory::IsFull(const View& view) const {
  if (!LimitsLog(view.config) || Bytes(view.raft) <= LogBytesMax(view)) {
    return false;
  }
  return IsSnapshottingOrApplying(view) ||
         (view.state.applied() > view.raft.snapshot().index &&
          view.snapshots.CanBegin(view.raft, view.state));
}

bool LogMemory::FollowerWaits(const View& view) const {
  if (!LimitsLog(view.config) || view.raft.role() == raft::Role::kLeader) {
    return false;
  }
  const Limits& limits = view.config.limits;
  if (IsFull(view)) return true;
  if (!view.snapshots.taking().has_value()) return false;
  // With more old copies, applying would stop, and so would a new leader.
  return view.state.snapshot_backlog() > limits.snapshot_copy_bytes / 2 ||
         IsOutrun(limits, view.snapshots.Progress(limits), view.unused_memory);
}

bool LogMemory::WithholdsAcknowledgments(const View& view) const {
  if (!FollowerWaits(view)) return false;
  const raft::Raft& raft = view.raft;
  // If the others commit without this node, pacing would not slow the writes.
  // It would only leave the node behind, for when a new leader needs it.
  if (raft.committable() == raft.last_index() && !IsFull(view)) return false;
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
  return usable == 0 || Bytes(raft) > LogBytesMax(view) + usable;
}

// The received state may need all of the spare memory. The log then has only
// its own share, and what the state does not use.
bool LogMemory::BlocksReceiving(const View& view) const {
  return LimitsLog(view.config) && IsSnapshottingOrApplying(view) &&
         Bytes(view.raft) >
             kLogShare * view.config.limits.snapshot_bytes + view.unused_memory;
}

uint64_t LogMemory::Bytes(const raft::Raft& raft) const {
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
