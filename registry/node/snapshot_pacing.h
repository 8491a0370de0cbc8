// The pace of a snapshot: the size of its next slice, and the pause before that
// slice.
#ifndef RAREGISTRY_REGISTRY_NODE_SNAPSHOT_PACING_H_
#define RAREGISTRY_REGISTRY_NODE_SNAPSHOT_PACING_H_

#include <cstdint>

#include "raft/io/raft_io.h"
#include "registry/node/node_config.h"

namespace raregistry::registry {

// A snapshot that falls behind the log, or runs at full speed, takes slices of
// up to so many times that size: see SliceBytes.
inline constexpr uint64_t kSliceGrowthMax = 12;
static_assert(kSliceGrowthMax * kSnapshotSliceBytes +
                  raft::kSnapshotSliceOverheadBytes <=
              raft::kSnapshotPieceBytesMax);
// After each slice a pause of so many times as long as it took, to begin with:
// see SlicePause.
inline constexpr int64_t kSlicePauseMax = 8;

struct SnapshotProgress {
  uint64_t bytes_applied = 0;  // of the Raft log, since the snapshot began
  uint64_t bytes_taken = 0;    // of the snapshot
  uint64_t next_due_at = 0;    // the bytes_applied that start the next snapshot
  bool full_speed = false;     // see IsIdle and IsAtRest
  bool may_surge = true;       // see Limits::snapshot_surge_bytes
};

// Whether a node that has had no reads or writes for `quiet` need not pace a
// backup. The next one waits for one large slice at most, and restores the
// pacing.
bool IsIdle(const NodeConfig& config, raft::Duration quiet);
// The same for a snapshot for which nobody waits, after a longer time.
bool IsAtRest(const NodeConfig& config, raft::Duration quiet);

uint64_t SliceBytes(const Limits& limits, const SnapshotProgress& progress);
// The bytes of the Raft log that may arrive while a snapshot takes
// `bytes_taken`. The log may borrow some of the state's `unused_memory`.
uint64_t AllowedDuringSnapshot(const Limits& limits, uint64_t bytes_taken,
                               uint64_t unused_memory);
// Whether the Raft log grows faster than that, even with the largest slices.
bool IsOutrun(const Limits& limits, const SnapshotProgress& progress,
              uint64_t unused_memory);

// The last slice needed `took`. An urgent snapshot does not pause.
raft::Duration SlicePause(const NodeConfig& config,
                          const SnapshotProgress& progress, raft::Duration took,
                          bool urgent);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_SNAPSHOT_PACING_H_
