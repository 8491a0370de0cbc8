#include "raft/storage/relabel.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/wal.h"
#include "raft/storage/wal_recovery.h"

namespace raregistry::raft::storage {
namespace {

// FORMAT.
constexpr char kNextIdentity[] = "identity.next";
constexpr char kNextDisk[] = "disk.next";
constexpr Version kRelabelVersion{4};

absl::StatusOr<Identity> ReadNextIdentity(Vfs* vfs, const std::string& dir) {
  const auto file =
      vfs->Open(absl::StrCat(dir, "/", kNextIdentity), OpenMode::kRead);
  if (!file.ok()) return file.status();
  std::string bytes;
  const absl::Status status = ReadWhole(file->get(), &bytes);
  if (!status.ok()) return status;
  return DecodeIdentity(bytes);
}

absl::StatusOr<bool> HasData(Vfs* vfs, const std::string& dir,
                             const absl::StatusOr<Identity>& identity) {
  if (!identity.ok()) return identity.status();
  const absl::StatusOr<RecoveredWal> wal = RecoverWal(
      vfs, dir + "/wal", {.cluster = identity->cluster, .node = identity->node},
      dir, CorruptEnd::kRefuse, /*bytes_max=*/0);
  if (!wal.ok()) return wal.status();
  const auto snapshots = vfs->List(dir + "/snapshots");
  if (!snapshots.ok() && !absl::IsNotFound(snapshots.status())) {
    return snapshots.status();
  }
  return wal->log.state.term > Term(0) ||
         wal->log.state.last_index > Index(0) ||
         (snapshots.ok() && !snapshots->empty());
}

// An interrupted Relabel leaves the old log, no log, or the new log. A log that
// is corrupt or unreadable must not count as empty, or it would be deleted.
absl::StatusOr<bool> HasDataDuringRelabel(Vfs* vfs, const std::string& dir) {
  const auto names = vfs->List(dir + "/wal");
  if (!names.ok()) return names.status();
  if (std::ranges::none_of(*names, [](const std::string& name) {
        return ParseSegmentName(name).has_value();
      })) {
    return false;
  }
  absl::StatusOr<bool> has_data = HasData(vfs, dir, ReadIdentity(vfs, dir));
  if (!absl::IsFailedPrecondition(has_data.status())) return has_data;
  return HasData(vfs, dir, ReadNextIdentity(vfs, dir));
}

// An older release would ignore an interrupted Relabel, and could store data
// that FinishRelabel would then delete.
absl::Status ExcludeOlderReleases(Vfs* vfs, const std::string& dir) {
  absl::StatusOr<Identity> identity = ReadIdentity(vfs, dir);
  if (!identity.ok() || identity->version >= kRelabelVersion) {
    return identity.status();
  }
  identity->version = kRelabelVersion;
  return WriteIdentity(vfs, dir, *identity);
}

// The segments are empty, but their headers name the previous identity.
absl::Status ReplaceEmptyLog(Vfs* vfs, const std::string& wal,
                             const Identity& identity) {
  const auto names = vfs->List(wal);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    absl::Status removed = vfs->Remove(absl::StrCat(wal, "/", name));
    if (!removed.ok()) return removed;
  }
  absl::Status status = vfs->SyncDir(wal);
  if (!status.ok()) return status;
  return CreateFirstSegment(
      vfs, wal, {.cluster = identity.cluster, .node = identity.node});
}

// Every step can be repeated. The caller holds the lock.
absl::Status InstallNextIdentity(Vfs* vfs, const std::string& dir) {
  const std::string next = absl::StrCat(dir, "/", kNextIdentity);
  const absl::StatusOr<Identity> identity = ReadNextIdentity(vfs, dir);
  if (!identity.ok()) return identity.status();
  // A killed process may not have synced `next`.
  absl::Status status = vfs->SyncDir(dir);
  if (status.ok()) status = ReplaceEmptyLog(vfs, dir + "/wal", *identity);
  if (!status.ok()) return status;
  status = vfs->Rename(absl::StrCat(dir, "/", kNextDisk), dir + "/disk");
  if (status.ok() || absl::IsNotFound(status)) status = vfs->SyncDir(dir);
  if (status.ok()) status = vfs->Rename(next, dir + "/identity");
  return status.ok() ? vfs->SyncDir(dir) : status;
}

}  // namespace

absl::Status Relabel(Vfs* vfs, const std::string& dir, const Identity& identity,
                     const DiskRecord& disk) {
  const auto lock = vfs->LockDir(dir);
  if (!lock.ok()) return lock.status();
  const absl::StatusOr<bool> has_data =
      HasData(vfs, dir, ReadIdentity(vfs, dir));
  if (!has_data.ok()) return has_data.status();
  if (*has_data) {
    return absl::FailedPreconditionError(
        dir + " contains data, so it cannot get a new identity");
  }
  absl::Status status = ExcludeOlderReleases(vfs, dir);
  if (status.ok()) {
    status = ReplaceFile(vfs, dir, kNextDisk, EncodeDiskRecord(disk));
  }
  if (status.ok()) {
    status = ReplaceFile(vfs, dir, kNextIdentity, EncodeIdentity(identity));
  }
  return status.ok() ? InstallNextIdentity(vfs, dir) : status;
}

absl::Status FinishRelabel(Vfs* vfs, const std::string& dir) {
  const auto names = vfs->List(dir);
  // Open explains a missing directory.
  if (absl::IsNotFound(names.status())) return absl::OkStatus();
  if (!names.ok()) return names.status();
  if (std::ranges::count(*names, std::string(kNextIdentity)) == 0) {
    return absl::OkStatus();
  }
  const auto lock = vfs->LockDir(dir);
  if (!lock.ok()) return lock.status();
  const absl::StatusOr<bool> has_data = HasDataDuringRelabel(vfs, dir);
  if (!has_data.ok()) return has_data.status();
  // No node has run since Relabel checked the log, so the file was copied here.
  if (*has_data) {
    return absl::FailedPreconditionError(
        absl::StrCat(dir, " contains data and a stray file ", kNextIdentity,
                     "; delete that file"));
  }
  return InstallNextIdentity(vfs, dir);
}

}  // namespace raregistry::raft::storage
