#include "raft/storage/storage.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/wal.h"
#include "raft/storage/wal_recovery.h"

namespace raregistry::raft::storage {
namespace {

std::string WalDir(const std::string& dir) { return dir + "/wal"; }

std::string ParentOf(std::string dir) {
  while (dir.size() > 1 && dir.back() == '/') dir.pop_back();
  const size_t slash = dir.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : dir.substr(0, slash);
}

// Makes the names of the directory and of all in it durable. A node that may
// not read the folder above, or whose file system cannot sync that, goes on all
// the same: who made the directory sees to its name.
absl::Status SyncNames(Vfs* vfs, const std::string& dir) {
  const absl::Status status = vfs->SyncDir(dir);
  if (!status.ok()) return status;
  const absl::Status parent = vfs->SyncDir(ParentOf(dir));
  const bool may_not =
      absl::IsPermissionDenied(parent) || absl::IsUnimplemented(parent);
  return may_not ? absl::OkStatus() : parent;
}

// The newest cluster version that one of them sets.
Version VersionSetBy(const std::vector<Entry>& entries) {
  Version newest = kFirstVersion;
  for (const Entry& entry : entries) {
    if (entry.kind != EntryKind::kVersion) continue;
    newest = std::max(
        newest, DecodeVersion(entry.payload.view()).value_or(kNewestVersion));
  }
  return newest;
}

// A start on a full disk takes it; it holds the last batch, and so many blocks.
constexpr uint64_t kReservePart = 4;
constexpr uint64_t kReserveBlocks = 8;

class DirectoryStorage : public Storage {
 public:
  DirectoryStorage(Vfs* vfs, std::string dir, Identity identity,
                   std::unique_ptr<Vfs::Lock> lock, std::unique_ptr<Wal> wal)
      : vfs_(vfs),
        dir_(std::move(dir)),
        identity_(std::move(identity)),
        lock_(std::move(lock)),
        wal_(std::move(wal)) {}

  absl::Status Append(const std::vector<Persist>& batch) override {
    Version needed = kFirstVersion;
    for (const Persist& persist : batch) {
      needed = std::max(needed, VersionSetBy(persist.entries));
    }
    const absl::Status status = Raise(needed);
    return status.ok() ? wal_->Append(batch) : status;
  }
  absl::StatusOr<std::vector<Entry>> Read(Index after, Index through,
                                          uint64_t bytes) override {
    return wal_->Read(after, through, bytes);
  }
  absl::Status Remember(const DiskRecord& disk) override {
    return WriteDiskRecord(vfs_, dir_, disk);
  }
  Version version() const override { return identity_.version; }
  absl::Status Raise(Version version) override {
    if (version <= identity_.version) return absl::OkStatus();
    Identity raised = identity_;
    raised.version = version;
    const absl::Status status = WriteIdentity(vfs_, dir_, raised);
    if (status.ok()) identity_ = std::move(raised);
    return status;
  }
  absl::Status Release(Index through) override {
    return wal_->Release(through);
  }
  bool more_to_release() const override { return wal_->more_to_release(); }
  bool short_of_room() const override { return wal_->short_of_room(); }
  absl::Status Seal() override { return wal_->Seal(); }

 private:
  Vfs* const vfs_;
  const std::string dir_;
  Identity identity_;
  const std::unique_ptr<Vfs::Lock> lock_;
  const std::unique_ptr<Wal> wal_;
};

// A log without an identity is what a crash in Format leaves when it is empty,
// and an accident when it is not.
absl::Status CheckNoRecords(Vfs* vfs, const std::string& wal_dir) {
  absl::StatusOr<std::vector<std::string>> names = vfs->List(wal_dir);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const auto sequence = ParseSegmentName(name);
    if (!sequence.has_value()) continue;
    const std::string path = absl::StrCat(wal_dir, "/", name);
    absl::StatusOr<std::unique_ptr<File>> file =
        vfs->Open(path, OpenMode::kRead);
    if (!file.ok()) return file.status();
    absl::StatusOr<uint64_t> size = (*file)->Size();
    if (!size.ok()) return size.status();
    if (*sequence != 1 || *size > StorageOptions().block_bytes) {
      return absl::FailedPreconditionError(absl::StrCat(
          path,
          ": the directory has a Raft log but no identity file; format another "
          "directory, or restore the identity file"));
    }
  }
  return absl::OkStatus();
}

// Frees the part of the segment before `next` that is not of the log any more.
// Only disk space hangs on it.
void TrimPrevious(Vfs* vfs, const std::string& wal_dir,
                  const SegmentHeader& next) {
  if (next.sequence == 1) return;
  auto file =
      vfs->Open(absl::StrCat(wal_dir, "/", SegmentName(next.sequence - 1)),
                OpenMode::kReadWrite);
  if (file.ok()) (void)(*file)->Truncate(next.previous_end);
}

// Adds what to do. The node's name is read from the first segment, because it
// decides the incarnation that the command must ask for.
absl::Status ExplainDamagedIdentity(Vfs* vfs, const std::string& dir,
                                    const absl::Status& status) {
  if (!absl::IsDataLoss(status)) return status;
  auto file = vfs->Open(absl::StrCat(WalDir(dir), "/", SegmentName(1)),
                        OpenMode::kRead);
  std::string bytes;
  if (file.ok() && (*file)->Read(0, kSegmentHeaderBytes, &bytes).ok()) {
    absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(bytes);
    if (header.ok()) {
      return absl::DataLossError(absl::StrCat(
          status.message(), ". ", HowToComeBack(dir, header->owner.node)));
    }
  }
  return absl::DataLossError(
      absl::StrCat(status.message(), ". Move the files out of ", dir,
                   " and rejoin the node with a higher incarnation number: "
                   "registryd format --data_dir=",
                   dir, " --incarnation=N"));
}

// The newest snapshot, and the log as it goes with it.
absl::Status RecoverSnapshots(Vfs* vfs, const std::string& dir,
                              const WalOwner& owner,
                              const SnapshotVisitor& visit, RecoveredWal* wal,
                              OpenResult* result) {
  EntryId newest;
  const absl::StatusOr<std::vector<std::string>> names =
      vfs->List(absl::StrCat(dir, "/", kSnapshotFolder));
  if (!names.ok() && !absl::IsNotFound(names.status())) return names.status();
  if (names.ok()) {
    absl::StatusOr<std::unique_ptr<SnapshotStore>> store =
        SnapshotStore::Open(vfs, dir, owner);
    if (!store.ok()) return store.status();
    result->snapshots = *std::move(store);
    absl::StatusOr<SnapshotRecovery> found = result->snapshots->Recover(
        wal->log.before + 1, wal->log.state.last_index, visit);
    if (!found.ok()) return found.status();
    result->recovered.snapshot = std::move(found->newest);
    result->recovered.snapshots_passed_over = std::move(found->passed_over);
    if (result->recovered.snapshot.has_value()) {
      newest = result->recovered.snapshot->id.last;
    }
  }
  const uint64_t first =
      wal->older.empty() ? wal->next.sequence : wal->older.front().sequence;
  absl::Status status = Reconcile(
      newest, absl::StrCat(WalDir(dir), "/", SegmentName(first - 1)), wal);
  if (status.ok()) return status;
  return absl::DataLossError(
      absl::StrCat(status.message(), ". ", HowToComeBack(dir, owner.node)));
}

// Makes the identity file say which version the directory needs. An entry that
// raised the version may have been replaced by those of another leader: then
// the release before can open the directory again. A disk without room keeps
// what it says.
absl::Status SettleVersion(Vfs* vfs, const std::string& dir,
                           const RecoveredWal& wal, const OpenResult& result,
                           Version understands, Identity* identity) {
  Version needed = VersionSetBy(wal.log.entries);
  if (result.recovered.snapshot.has_value()) {
    needed = std::max(needed, result.recovered.snapshot->version);
  }
  if (needed > understands) {
    return absl::DataLossError(
        absl::StrCat(dir, "/identity: offset 8: it names cluster version ",
                     identity->version.value(), ", but the log needs ",
                     needed.value(), ", which this program does not know. ",
                     HowToComeBack(dir, identity->node)));
  }
  if (needed < identity->version && result.snapshots != nullptr) {
    needed = std::clamp(result.snapshots->VersionNeeded(), needed,
                        identity->version);
  }
  // An older release would let a node vote that has not enrolled yet.
  if (identity->node.incarnation == 0) return absl::OkStatus();
  if (needed == identity->version) return absl::OkStatus();
  Identity settled = *identity;
  settled.version = needed;
  const absl::Status status = WriteIdentity(vfs, dir, settled);
  if (status.ok()) *identity = std::move(settled);
  if (!absl::IsResourceExhausted(status)) return status;
  // The error may have come after the rename. With a version that is too high
  // here, Raise would skip its write.
  const absl::StatusOr<Identity> stored = ReadIdentity(vfs, dir);
  if (stored.ok())
    identity->version = std::min(identity->version, stored->version);
  return stored.status();
}

void TakeRecoveredLog(RecoveredWal* wal, Recovered* recovered) {
  ReplayedLog& log = wal->log;
  recovered->term = log.state.term;
  recovered->vote = log.state.vote;
  recovered->log = std::move(log.entries);
  if (log.abridged()) recovered->abridged_through = log.state.last_index;
  recovered->base = log.base;
  recovered->torn_bytes_cut = wal->torn_bytes_cut;
  recovered->records = wal->records;
  recovered->segments = wal->segments;
}

void WarnOfOmissions(const RecoveredWal& wal, const Recovered& recovered,
                     const Warn& warn) {
  if (!wal.discarded.empty())
    warn("truncating the Raft log by " + wal.discarded);
  for (const std::string& why : recovered.snapshots_passed_over) {
    warn("skipping a corrupt snapshot, which the Raft log replaces: " + why);
  }
}

}  // namespace

uint64_t StorageOptions::reserve_bytes() const {
  return RoundUp(std::max<uint64_t>(segment_bytes / kReservePart,
                                    kReserveBlocks * block_bytes),
                 block_bytes);
}

std::vector<Persist> TakeBatch(const StorageOptions& options,
                               std::vector<Persist>* waiting) {
  uint64_t left = options.batch_bytes();
  auto end = waiting->begin();
  for (; end != waiting->end(); ++end) {
    const uint64_t bytes = BatchBytes({&*end, 1});
    if (bytes > left) break;
    left -= bytes;
  }
  if (end == waiting->end()) return std::exchange(*waiting, {});
  if (end == waiting->begin() && end->entries.size() > 1) {
    Persist& whole = waiting->front();
    Persist part = whole;
    part.token = PersistToken(whole.token.value() - 1);
    do {
      part.entries.resize((part.entries.size() + 1) / 2);
    } while (part.entries.size() > 1 && BatchBytes({&part, 1}) > left);
    whole.truncate_from = Index(0);
    whole.base = {};
    whole.entries.erase(
        whole.entries.begin(),
        whole.entries.begin() + static_cast<ptrdiff_t>(part.entries.size()));
    return {std::move(part)};
  }
  end = std::max(end, waiting->begin() + 1);
  std::vector<Persist> batch(std::make_move_iterator(waiting->begin()),
                             std::make_move_iterator(end));
  waiting->erase(waiting->begin(), end);
  return batch;
}

// Else:
//   an old leader's entries 6 to 20 are on a full disk, segment 2 begins with
//   11; another leader's take their place, and wait for room; 10 is committed
//   and a snapshot covers it; segment 1 goes; power cut: the old 11 to 20 stand
//   behind the snapshot as if they followed it
Index ReleasableBefore(const std::vector<Persist>& waiting, Index through) {
  for (const Persist& persist : waiting) {
    const Index first = std::max(persist.truncate_from, persist.base.index);
    if (first > Index(0)) through = std::min(through, first - 1);
  }
  return through;
}

absl::Status Format(Vfs* vfs, const std::string& dir, const Identity& identity,
                    const DiskRecord& disk) {
  CHECK(identity.node.valid());
  CHECK(std::is_sorted(identity.initial_voters.begin(),
                       identity.initial_voters.end()));
  absl::Status status = vfs->MakeDir(dir);
  if (!status.ok()) return status;
  absl::StatusOr<std::unique_ptr<Vfs::Lock>> lock = vfs->LockDir(dir);
  if (!lock.ok()) return lock.status();
  absl::StatusOr<Identity> present = ReadIdentity(vfs, dir);
  if (present.ok()) {
    // Who hears "already" may rely on it: a killed Format may have left it so.
    status = SyncNames(vfs, dir);
    if (!status.ok()) return status;
    return absl::FailedPreconditionError(absl::StrCat(
        dir, ": is already formatted for cluster ", present->cluster.value(),
        ", node ", ToString(present->node)));
  }
  if (!absl::IsNotFound(present.status())) return present.status();

  // The identity comes last: where it is, all the rest is.
  const std::string wal_dir = WalDir(dir);
  status = vfs->MakeDir(wal_dir);
  if (status.ok()) status = CheckNoRecords(vfs, wal_dir);
  if (status.ok()) {
    status = CreateFirstSegment(
        vfs, wal_dir, {.cluster = identity.cluster, .node = identity.node});
  }
  if (status.ok() && disk.disk != DiskId(0)) {
    status = WriteDiskRecord(vfs, dir, disk);
  }
  if (status.ok()) status = SyncNames(vfs, dir);
  if (status.ok()) status = WriteIdentity(vfs, dir, identity);
  return status;
}

absl::StatusOr<OpenResult> Open(Vfs* vfs, const std::string& dir,
                                const StorageOptions& options,
                                const SnapshotVisitor& visit,
                                const Warn& warn, uint64_t log_bytes_max) {
  absl::StatusOr<std::unique_ptr<Vfs::Lock>> lock = vfs->LockDir(dir);
  absl::StatusOr<Identity> identity =
      lock.ok() ? ReadIdentity(vfs, dir, options.understands) : lock.status();
  if (absl::IsNotFound(identity.status())) {
    return absl::NotFoundError(
        absl::StrCat(dir,
                     ": is not formatted; to create a new node, run: registryd "
                     "format --data_dir=",
                     dir, " (", identity.status().message(), ")"));
  }
  if (!identity.ok())
    return ExplainDamagedIdentity(vfs, dir, identity.status());
  absl::StatusOr<DiskRecord> disk = ReadDiskRecord(vfs, dir);
  if (auto marked = CheckNoRollback(vfs, dir); !marked.ok()) disk = marked;
  if (absl::IsDataLoss(disk.status())) {
    return absl::DataLossError(absl::StrCat(
        disk.status().message(), ". ", HowToComeBack(dir, identity->node)));
  }
  if (!disk.ok()) return disk.status();
  // Format may have been killed between its last rename and its last sync.
  absl::Status status = SyncNames(vfs, dir);
  if (!status.ok()) return status;

  const std::string wal_dir = WalDir(dir);
  const WalOwner owner = {.cluster = identity->cluster, .node = identity->node};
  absl::StatusOr<RecoveredWal> recovered =
      RecoverWal(vfs, wal_dir, owner, dir, CorruptEnd::kRefuse, log_bytes_max);
  if (!recovered.ok()) return recovered.status();
  OpenResult result;
  status = RecoverSnapshots(vfs, dir, owner, visit, &*recovered, &result);
  if (status.ok()) {
    status = SettleVersion(vfs, dir, *recovered, result, options.understands,
                           &*identity);
  }
  if (!status.ok()) return status;
  if (warn) WarnOfOmissions(*recovered, result.recovered, warn);
  absl::StatusOr<std::unique_ptr<Wal>> wal =
      Wal::Start(vfs, wal_dir, options, recovered->next, recovered->last_batch,
                 recovered->older, std::move(recovered->log.index));
  if (!wal.ok()) return wal.status();
  CHECK((*wal)->state().last_index == recovered->log.state.last_index);
  TrimPrevious(vfs, wal_dir, recovered->next);
  status = (*wal)->Release(Index(0));  // for the spare segment
  if (!status.ok()) return status;

  result.recovered.identity = *identity;
  result.recovered.disk = *std::move(disk);
  TakeRecoveredLog(&*recovered, &result.recovered);
  result.recovered.short_of_room = (*wal)->short_of_room();
  result.storage = std::make_unique<DirectoryStorage>(
      vfs, dir, *std::move(identity), *std::move(lock), *std::move(wal));
  return result;
}

absl::Status DropCorruptEnd(Vfs* vfs, const std::string& dir,
                            const WalOwner& owner) {
  const absl::StatusOr<RecoveredWal> wal =
      RecoverWal(vfs, WalDir(dir), owner, dir, CorruptEnd::kDrop,
                 /*bytes_max=*/0);
  if (!wal.ok()) return wal.status();
  // The node's next start replaces this segment, so it needs no free space.
  return Wal::Start(vfs, WalDir(dir), {.segment_bytes = 0}, wal->next,
                    wal->last_batch)
      .status();
}

}  // namespace raregistry::raft::storage
