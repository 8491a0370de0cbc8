// The configuration of a node, and the bounds of its limits.
#ifndef RAREGISTRY_REGISTRY_NODE_NODE_CONFIG_H_
#define RAREGISTRY_REGISTRY_NODE_NODE_CONFIG_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "raft/base/fields.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "registry/node/catch_up_log.h"
#include "registry/node/leases.h"
#include "registry/protocol/protocol.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/watch/history.h"

namespace raregistry::registry {

// Requests that may wait for a read index at once; above it, `unavailable`.
inline constexpr size_t kWaitingReadsMax = 1 << 16;
// The same of those that wait for a change.
inline constexpr size_t kWatchersMax = 1 << 16;

// Bytes of log, as raft::EntryBytes counts, that are applied between two
// snapshots: as many as the last snapshot had, but from kSnapshotSoonestBytes
// to twice kSnapshotEveryBytes. So a node that is restarted has little to apply
// before it can lead, and the disk writes no more for snapshots than for the
// log. The disk keeps the log between the last two, for a snapshot that is
// found corrupt; the memory keeps less (raft/raft_cache.cc).
//
// A node at rest takes a snapshot sooner: see SnapshotTaker::IsDueAtRest.
//
// A cluster that fills up would take a snapshot after each doubling of its
// state; of those below 32 MiB each is out of date before it has saved a start
// more than a fraction of a second.
inline constexpr uint64_t kSnapshotEveryBytes = 64 << 20;
inline constexpr uint64_t kSnapshotSoonestBytes = 32 << 20;
// The size of the Raft log's cache, in multiples of Limits::snapshot_bytes. The
// next snapshot starts after at most twice that size, and more entries arrive
// while it is written.
inline constexpr uint64_t kLogShare = 4;
static_assert(kLogShare * kSnapshotEveryBytes == raft::kCacheBytesMax);
// Each sync of the Raft log takes at least this much disk space, however small
// its entries are.
inline constexpr uint64_t kSyncBytesMin = 4096;
// The number of syncs that take as much space as the longest log between two
// snapshots.
constexpr uint64_t SnapshotSyncsFor(uint64_t snapshot_bytes) {
  return 2 * snapshot_bytes / kSyncBytesMin;
}
// The bytes of a snapshot that are serialized in one step. A step takes about
// 0.2 ms, during which requests have to wait.
inline constexpr uint64_t kSnapshotSliceBytes = 16 << 10;

// The memory of the reads that wait, and likewise of the commands that wait for
// their turn. Watches wait for long, so they get several times as much.
inline constexpr uint64_t kRequestBytesMax = 32 << 20;
inline constexpr uint64_t kWatchBytesPerRequestByte = 4;
// Old copies that wait for a snapshot's disk. Above it, log entries wait.
inline constexpr uint64_t kSnapshotCopyBytesMax = 256 << 20;

// When a limit on waiting requests is reached, a reserve above it still takes
// keep-alives, and the requests of clients that have few waiting.
constexpr uint64_t WithReserve(uint64_t limit) { return limit + limit / 8; }

// How much of a node's bounds is used; see raft::Limits, which are beside
// these.
struct Limits {
  static constexpr std::string_view kName = "Limits";
  uint64_t waiting_reads = kWaitingReadsMax;
  uint64_t leases_per_check = kLeasesPerCheckMax;
  uint64_t snapshot_bytes = kSnapshotEveryBytes;
  uint64_t snapshot_soonest_bytes = kSnapshotSoonestBytes;
  uint64_t snapshot_slice_bytes = kSnapshotSliceBytes;
  // Of slices that go to a follower together; one goes always.
  uint64_t snapshot_message_bytes = raft::kSnapshotPieceBytesMax;
  // Only without Behavior::budgets_turns: the registrations of ended sessions
  // that a turn frees, beside one for each entry that it has applied.
  uint64_t freed_per_turn = 256;
  uint64_t watchers = kWatchersMax;
  uint64_t history_changes = kHistoryChanges;
  uint64_t history_drops = kRegistriesMax;
  uint64_t changes_bytes = kLookupBytesMax;  // per response; one always fits
  // Of each account (quotas.h); 0: any number.
  uint64_t requests_per_second = 0;
  uint64_t sessions_per_account = 0;
  uint64_t history_bytes = kHistoryBytes;
  uint64_t catch_up_bytes = kCatchUpBytesMax;  // see CatchUpLog
  // See SyncPacer.
  uint64_t sync_spacing_us = 2'000;
  uint64_t sync_stall_us = 8'000;
  uint64_t work_per_turn = kWorkPerTurn;  // see TurnBudget
  uint64_t request_bytes = kRequestBytesMax;
  uint64_t snapshot_copy_bytes = kSnapshotCopyBytesMax;
  // A snapshot is also due after so many syncs, once they have taken as much
  // disk space as the last snapshot. 0: never.
  uint64_t snapshot_syncs = SnapshotSyncsFor(kSnapshotEveryBytes);
  // The fewest syncs between two snapshots of a busy node. A flight recorder
  // needs this gap, because it can take no checkpoint during a snapshot.
  uint64_t snapshot_gap_syncs = 0;
  // A snapshot may take even larger slices once so many bytes of the Raft log
  // have been applied since it began; see SliceBytes and IsOutrun. 0: never.
  uint64_t snapshot_surge_bytes = 4 * kSnapshotEveryBytes;
  // The longest that a keep-alive waits to share a round of confirmation; see
  // Node::KeepAliveRoundAt. 0: it never waits.
  uint64_t keep_alive_pause_us = 50'000;
  // The largest response that may use the reserve of the clients' queues; see
  // OutputMeter. 0: there is no reserve.
  uint64_t reserved_response_bytes = 64 << 10;
  // ReplicaOptions::frame_timeout starts again with each so many bytes of a
  // frame. The heartbeats behind a corrupt length are far fewer.
  uint64_t frame_progress_bytes = 16 << 10;
  // Only simulations set these three, so that short runs reach the end of a
  // page or a batch. They lower the size of every page of a read, and every
  // constant that bounds the items of one step or one list.
  uint64_t page_items = UINT64_MAX;
  uint64_t page_bytes = kLookupBytesMax;  // One item always fits.
  uint64_t batch_items = UINT64_MAX;

  constexpr uint64_t Batch(uint64_t usual) const {
    return std::min(usual, batch_items);
  }

  constexpr bool valid() const {
    const auto in = [](uint64_t limit, uint64_t most) {
      return limit >= 1 && limit <= most;
    };
    return in(waiting_reads, kWaitingReadsMax) &&
           in(leases_per_check, kLeasesPerCheckMax) &&
           in(snapshot_bytes, kSnapshotEveryBytes) &&
           in(snapshot_soonest_bytes, kSnapshotEveryBytes) &&
           in(snapshot_slice_bytes, kSnapshotSliceBytes) &&
           in(snapshot_message_bytes, raft::kSnapshotPieceBytesMax) &&
           in(freed_per_turn, UINT64_MAX) && in(watchers, kWatchersMax) &&
           in(history_changes, kHistoryChanges) &&
           in(history_drops, kRegistriesMax) &&
           in(changes_bytes, kLookupBytesMax) &&
           in(history_bytes, kHistoryBytes) &&
           catch_up_bytes <= kCatchUpBytesMax && sync_spacing_us <= 1'000'000 &&
           sync_stall_us <= 1'000'000 && in(work_per_turn, kWorkPerTurn) &&
           in(request_bytes, kRequestBytesMax) &&
           in(snapshot_copy_bytes, kSnapshotCopyBytesMax) && page_items >= 1 &&
           in(page_bytes, kLookupBytesMax) && batch_items >= 1 &&
           frame_progress_bytes >= 1 && keep_alive_pause_us <= 1'000'000;
  }
  bool operator==(const Limits&) const = default;
  RAREGISTRY_FIELDS(waiting_reads, leases_per_check, snapshot_bytes,
                    snapshot_soonest_bytes, snapshot_slice_bytes,
                    snapshot_message_bytes, freed_per_turn, watchers,
                    history_changes, history_drops, changes_bytes,
                    requests_per_second, sessions_per_account, history_bytes,
                    catch_up_bytes, sync_spacing_us, sync_stall_us,
                    work_per_turn, request_bytes, snapshot_copy_bytes,
                    snapshot_syncs, snapshot_gap_syncs, snapshot_surge_bytes,
                    keep_alive_pause_us, reserved_response_bytes,
                    frame_progress_bytes, page_items, batch_items, page_bytes)
};

struct NodeConfig {
  raft::Config raft;  // self, first members, timers, seed, boot
  raft::ClusterId cluster;
  // The longest lease that this node, as leader, lets a client ask for. Not
  // part of what an entry means: members may differ in it.
  raft::Duration session_ttl_max = kTtlMax;
  // A closed or refused connection proves nothing, because a proxy may be the
  // cause. As leader, this node then ignores Links and EndedLives, and tells
  // hosts not to evict. Members may differ in it.
  bool lease_only = false;
  uint64_t memory = 0;       // as MemberMemory has it, of this node
  uint64_t wal_records = 0;  // on the disk at the start; at least one per sync
  // The newest entry that changes accounts, if the log is long at the start.
  Revision account_change;
  Limits limits;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_NODE_CONFIG_H_
