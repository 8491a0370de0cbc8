#include "registry/node/log_length.h"

#include <algorithm>

#include "registry/node/snapshot_pacing.h"

namespace raregistry::registry {
namespace {

uint64_t UnappliedBytes(const LogView& view) {
  return view.raft.BytesBetween(view.state.applied(), view.raft.committable());
}

// A node applies the largest of these backlogs in about a second, if its
// entries are large.
uint64_t LongBacklogBytes(const NodeConfig& config) {
  return std::min(4 * config.raft.limits.cache_bytes, raft::kCacheBytesMax);
}

// A node whose snapshots keep up stays well below this.
uint64_t LongLogBytes(const LogView& view) {
  return std::max({2 * LongBacklogBytes(view.config), 4 * view.state.memory(),
                   2 * kLogShare * view.config.limits.snapshot_bytes});
}

}  // namespace

bool LimitsLog(const NodeConfig& config) {
  return config.raft.behavior.limits_log_memory() && config.memory > 0 &&
         config.limits.snapshot_surge_bytes > 0;
}

// The log holds what arrived during the previous snapshot or until the current
// one was due, and what has arrived since. Pacing keeps it below this limit
// unless snapshots fail, or applying lags.
uint64_t LogBytesMax(const LogView& view) {
  const Limits& limits = view.config.limits;
  const uint64_t during =
      AllowedDuringSnapshot(limits, view.state.memory(), view.unused_memory);
  // If all snapshots fail, the leader must refuse growth before its followers
  // are full, although their last snapshots may be older than its own.
  const bool sooner =
      view.raft.role() == raft::Role::kLeader && view.snapshots.failed();
  return 2 * (during + (sooner ? 0 : limits.snapshot_bytes));
}

bool IsSnapshottingOrApplying(const LogView& view) {
  return view.snapshots.taking().has_value() || view.state.freeing() ||
         view.state.applied() < view.raft.committable();
}

bool IsLogFull(const LogView& view) {
  if (!LimitsLog(view.config) || view.bytes <= LogBytesMax(view)) return false;
  return IsSnapshottingOrApplying(view) ||
         (view.state.applied() > view.raft.snapshot().index &&
          view.snapshots.CanBegin(view.raft, view.state));
}

raft::Pressure PressureOfLength(const LogView& view) {
  raft::Pressure pressure = 0;
  if (view.bytes > LongLogBytes(view)) pressure |= raft::kLongLog;
  if (UnappliedBytes(view) > LongBacklogBytes(view.config)) {
    pressure |= raft::kLongBacklog;
  }
  return pressure;
}

// Each slow snapshot would otherwise pause the node again after a small part of
// its backlog. A node that never catches up still takes snapshots.
bool AppliesBacklogFirst(const LogView& view) {
  const Limits& limits = view.config.limits;
  return view.config.raft.behavior.reads_log_back() &&
         UnappliedBytes(view) > limits.snapshot_bytes &&
         view.snapshots.Progress(limits).bytes_applied < 4 * LongLogBytes(view);
}

}  // namespace raregistry::registry
