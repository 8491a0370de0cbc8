#include "registry/node/snapshot_pacing.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// The bytes that a snapshot should take for each byte of the Raft log.
constexpr uint64_t kOwedPerByte = 8;

}  // namespace

bool IsIdle(const NodeConfig& config, raft::Duration quiet) {
  // Recordings of older releases are replayed with their pacing.
  constexpr raft::Version kSince{4};
  return config.raft.versions.understands >= kSince &&
         quiet.value() >= 2 * config.raft.heartbeat.value();
}

bool IsAtRest(const NodeConfig& config, raft::Duration quiet) {
  return IsIdle(config, quiet) &&
         quiet.value() >= 10 * config.raft.election.value();
}

// A turn takes at most one slice, but any number of entries. With slices of one
// size:
//   clients keep the leader busy; each turn applies 150 KiB of log and takes a
//   slice of 16 KiB; a snapshot of 100 MiB ends after 900 MiB of log, all of
//   which is in memory, and is applied again at a start
// So once the log has grown by half of Limits::snapshot_bytes, the snapshot
// owes several bytes for each further one, and slices grow by what it owes.
// With large values, a turn applies more than even those slices hold. They grow
// further only when memory demands it, because they make turns longer.
uint64_t SliceBytes(const Limits& limits, const SnapshotProgress& progress) {
  constexpr uint64_t kSurgeFactor = 5;
  const uint64_t usual = limits.snapshot_slice_bytes;
  const uint64_t large = kSliceGrowthMax * usual;
  const bool surges = progress.may_surge && limits.snapshot_surge_bytes > 0 &&
                      progress.bytes_applied > limits.snapshot_surge_bytes;
  const uint64_t grace = limits.snapshot_bytes / 2;
  const uint64_t due =
      kOwedPerByte * (std::max(progress.bytes_applied, grace) - grace);
  const uint64_t owed =
      std::max(due, progress.bytes_taken) - progress.bytes_taken;
  return std::clamp(owed, progress.full_speed ? large : usual,
                    surges ? kSurgeFactor * large : large);
}

// With a lagging follower, a leader keeps the logs of three snapshots.
uint64_t AllowedDuringSnapshot(const Limits& limits, uint64_t bytes_taken,
                               uint64_t unused_memory) {
  return limits.snapshot_surge_bytes + unused_memory / 4 +
         bytes_taken / kOwedPerByte;
}

bool IsOutrun(const Limits& limits, const SnapshotProgress& progress,
              uint64_t unused_memory) {
  return progress.may_surge && limits.snapshot_surge_bytes > 0 &&
         progress.bytes_applied >
             AllowedDuringSnapshot(limits, progress.bytes_taken, unused_memory);
}

// All members take their snapshots at about the same time, and a write waits
// for a majority of them: so each takes its time. But the log, which stays in
// memory meanwhile, must not grow much more for it: the pauses get shorter as
// it does, and end halfway to the next snapshot.
raft::Duration SlicePause(const NodeConfig& config,
                          const SnapshotProgress& progress, raft::Duration took,
                          bool urgent) {
  const auto end = static_cast<int64_t>(progress.next_due_at / 2);
  const int64_t left = end - static_cast<int64_t>(progress.bytes_applied);
  const bool behind =
      SliceBytes(config.limits, progress) > config.limits.snapshot_slice_bytes;
  if (urgent || left <= 0 || behind) return raft::Duration(0);
  return std::min(raft::Duration(took.value() * kSlicePauseMax * left / end),
                  config.raft.heartbeat);
}

}  // namespace raregistry::registry
