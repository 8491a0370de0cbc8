#include "registry/recovery/survivor.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/storage.h"
#include "raft/storage/wal_recovery.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/protocol/members.h"
#include "registry/recovery/recovery_record.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::storage::SnapshotStore;
using raft::storage::Vfs;
using raft::storage::WalOwner;

// How far beyond the last entry of one disk the old cluster can have come:
// years at full speed.
constexpr uint64_t kBeyond = uint64_t{1} << 40;
// Indexes for each second: no cluster writes as fast. What comes of both stays
// below 2^53, which is as far as numbers in JSON are exact.
constexpr uint64_t kIndexesPerSecond = uint64_t{1} << 20;

// Ends all sessions that a program has to keep alive.
void EndLeases(StateMachine* state) {
  ExpireSessions ending;
  state->ForEachLeasedSession([&](SessionId id, raft::Duration, uint32_t) {
    ending.sessions.push_back(id);
  });
  if (ending.sessions.empty()) return;
  state->Apply(state->applied() + 1, Command{.operation = std::move(ending)});
  state->FreeEnded(UINT64_MAX);
}

// A member whose log ends before a snapshot takes the snapshot alone, and
// begins a new segment behind it (raft::storage::Reconcile).
absl::Status WriteState(SnapshotStore* store, StateMachine state,
                        const raft::SnapshotName& name,
                        const std::string& members) {
  absl::StatusOr<std::unique_ptr<raft::storage::SnapshotWriter>> writer =
      store->Create(name, members, state.version());
  if (!writer.ok()) return writer.status();
  std::string slice;
  for (bool more = true; more; slice.clear()) {
    more = state.TakeSlice(raft::storage::kSnapshotChunkBytesMax, &slice);
    if (slice.empty()) continue;
    absl::Status status = (*writer)->Append(slice);
    if (!status.ok()) return status;
  }
  return (*writer)->Finish();
}

absl::Status Begin(SnapshotStore* store, raft::NodeId self, raft::Term term,
                   StateMachine state, const NewCluster& next) {
  const Index last = state.applied();
  EndLeases(&state);
  state.GoOnFrom(FirstIndexAfter(last, next.unix_seconds));
  state.BeginSnapshot();
  const raft::SnapshotName name{
      // A disk may never have seen a term, but no entry can have term 0.
      .last = {.index = state.applied(), .term = std::max(term, raft::Term(1))},
      .digest = state.snapshot_digest(),
      .origin = self};
  const std::string members = EncodeMembership(
      FirstMembers(WithoutWildcards({MemberOf(self, next.contact)}, self)));
  return WriteState(store, std::move(state), name, members);
}

raft::DiskRecord RecordOf(raft::NodeId self, const NewCluster& next,
                          raft::FoundingId before) {
  raft::DiskRecord record = raft::FoundedBy({{self, next.disk}}, self);
  record.cluster = raft::RecoveredId(next.disk, next.unix_seconds, before);
  return record;
}

// The record comes before everything that makes the directory a new cluster, so
// that no crash lets the node skip its RivalCheck.
absl::Status NoteRecovery(Vfs* vfs, const std::string& dir, Index last,
                          const NewCluster& next, raft::FoundingId before) {
  const bool clock_is_right = ClockIsPast(last, next.unix_seconds);
  uint64_t replaces_until =
      clock_is_right ? last.value() / kIndexesPerSecond : 0;
  // A recovery that never served has advanced the index, but not the state. If
  // n1 is recovered once and n2 twice, n2 would otherwise mistake n1 for the
  // lost cluster. A corrupt record is replaced, as its error message promises.
  const std::optional<RecoveryRecord> earlier =
      ReadRecoveryRecord(vfs, dir).value_or(std::nullopt);
  if (earlier.has_value() && last <= earlier->first) {
    replaces_until = std::min(replaces_until, earlier->replaces_until);
  }
  return WriteRecoveryRecord(
      vfs, dir,
      {.cluster = raft::RecoveredId(next.disk, next.unix_seconds, before),
       .disk = next.disk,
       .first = FirstIndexAfter(last, next.unix_seconds),
       .replaces_until = replaces_until});
}

}  // namespace

absl::StatusOr<Survivor> ReadSurvivor(Vfs* vfs, const std::string& dir) {
  absl::StatusOr<raft::storage::Identity> identity =
      raft::storage::ReadIdentity(vfs, dir);
  if (!identity.ok()) return identity.status();
  absl::StatusOr<raft::DiskRecord> disk =
      raft::storage::ReadDiskRecord(vfs, dir);
  if (!disk.ok()) return disk.status();
  const WalOwner owner{.cluster = identity->cluster, .node = identity->node};
  const std::string wal_dir = absl::StrCat(dir, "/wal");
  absl::StatusOr<raft::storage::RecoveredWal> wal = raft::storage::RecoverWal(
      vfs, wal_dir, owner, dir, raft::storage::CorruptEnd::kDrop,
      /*bytes_max=*/0);
  if (!wal.ok()) return wal.status();

  Survivor survivor{.identity = *std::move(identity),
                    .disk = *std::move(disk),
                    .discarded = wal->discarded,
                    .corrupt_end = wal->corrupt_end};
  raft::EntryId snapshot;
  const auto store = SnapshotStore::OpenToRead(vfs, dir, owner);
  const absl::StatusOr<std::vector<Index>> finished = store->List();
  if (!finished.ok() && !absl::IsNotFound(finished.status())) {
    return finished.status();
  }
  if (finished.ok() && !finished->empty()) {
    const auto found =
        store->Recover(wal->log.before + 1, wal->log.state.last_index,
                       [&](raft::storage::SnapshotReader* reader) {
                         absl::StatusOr<LoadedState> loaded = LoadState(
                             reader, kLeasesPerCheckMax, raft::Time(), nullptr);
                         if (!loaded.ok()) return loaded.status();
                         survivor.state = std::move(loaded->state);
                         return absl::OkStatus();
                       });
    if (!found.ok()) return found.status();
    if (found->newest.has_value()) {
      snapshot = found->newest->id.last;
      survivor.members = raft::DecodeMembership(found->newest->configuration)
                             .value_or(raft::Membership());
    }
  }
  const absl::Status whole = raft::storage::Reconcile(snapshot, "wal", &*wal);
  if (!whole.ok()) return whole;

  survivor.term = std::max(wal->log.state.term, snapshot.term);
  survivor.last = snapshot;
  for (const raft::Entry& entry : wal->log.entries) {
    if (entry.kind == raft::EntryKind::kConfig) {
      survivor.members = raft::DecodeMembership(entry.payload.view())
                             .value_or(survivor.members);
    }
  }
  const absl::Status applied = raft::storage::ForEachEntry(
      std::bind_front(&raft::storage::LogIndex::Read, &wal->log.index, vfs,
                      wal_dir),
      snapshot.index, wal->log.state.last_index, [&](const raft::Entry& entry) {
        survivor.state.Apply(entry);
        survivor.state.FreeEnded(UINT64_MAX);
        survivor.last = {.index = entry.index, .term = entry.term};
      });
  if (!applied.ok()) return applied;
  return survivor;
}

raft::Duration LongestLease(const StateMachine& state) {
  raft::Duration longest;
  state.ForEachLeasedSession([&](SessionId, raft::Duration ttl, uint32_t) {
    longest = std::max(longest, ttl);
  });
  return longest;
}

// By the clock alone, where the clock can be right. A distance from `last`
// would run ahead of the clock, which then tells no two beginnings apart:
//   a cluster is recovered, and backed up; that backup is restored twice
//   both begin at its last index + kBeyond, and give out the same tokens
Index FirstIndexAfter(Index last, uint64_t unix_seconds) {
  const uint64_t by_clock = unix_seconds * kIndexesPerSecond;
  if (ClockIsPast(last, unix_seconds)) return Index(by_clock);
  return last + kBeyond + by_clock % kBeyond;
}

bool ClockIsPast(Index last, uint64_t unix_seconds) {
  return unix_seconds * kIndexesPerSecond > std::max(last.value(), 2 * kBeyond);
}

// The disk record is written before the snapshot. With only the snapshot, this
// node would continue as the only voter of its old cluster, and disconnected
// members of that cluster would talk to it.
absl::Status BeginAnew(Vfs* vfs, const std::string& dir, Survivor survivor,
                       const NewCluster& next) {
  const raft::NodeId self = survivor.identity.node;
  const WalOwner owner{.cluster = survivor.identity.cluster, .node = self};
  absl::StatusOr<std::unique_ptr<SnapshotStore>> store =
      SnapshotStore::Open(vfs, dir, owner);
  if (!store.ok()) return store.status();
  absl::Status status = NoteRecovery(vfs, dir, survivor.state.applied(), next,
                                     survivor.disk.cluster);
  if (!status.ok()) return status;
  status = raft::storage::WriteDiskRecord(
      vfs, dir, RecordOf(self, next, survivor.disk.cluster));
  if (!status.ok()) return status;
  status =
      Begin(store->get(), self, survivor.term, std::move(survivor.state), next);
  // If this came first, a crash would let the node vote in its old cluster
  // without entries that it has acknowledged.
  if (status.ok() && survivor.corrupt_end) {
    status = raft::storage::DropCorruptEnd(vfs, dir, owner);
  } else if (status.ok()) {
    // An earlier attempt may have been killed before that removal was durable.
    status = vfs->SyncDir(absl::StrCat(dir, "/wal"));
  }
  if (!status.ok()) return status;
  // The new cluster relies on nothing that this disk has lost.
  return raft::storage::ForgetRollback(vfs, dir);
}

// The identity, which Format writes last, makes it a data directory.
absl::Status BeginElsewhere(Vfs* vfs, const std::string& dir,
                            const raft::storage::Identity& identity,
                            StateMachine state, const NewCluster& next) {
  const WalOwner owner{.cluster = identity.cluster, .node = identity.node};
  absl::StatusOr<std::unique_ptr<SnapshotStore>> store =
      SnapshotStore::Open(vfs, dir, owner);
  if (!store.ok()) return store.status();
  absl::Status status = NoteRecovery(vfs, dir, state.applied(), next,
                                     /*before=*/raft::FoundingId(0));
  if (!status.ok()) return status;
  status =
      Begin(store->get(), identity.node, raft::Term(1), std::move(state), next);
  if (!status.ok()) return status;
  return raft::storage::Format(vfs, dir, identity,
                               RecordOf(identity.node, next,
                                        /*before=*/raft::FoundingId(0)));
}

}  // namespace raregistry::registry
