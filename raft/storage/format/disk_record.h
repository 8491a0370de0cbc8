// Reads and writes the file `disk`, which records the id of this disk and the
// disks that founded its cluster (raft/base/disk.h). FORMAT.md describes the
// layout. Release 1.0 neither writes nor reads this file.
#ifndef RAREGISTRY_RAFT_STORAGE_FORMAT_DISK_RECORD_H_
#define RAREGISTRY_RAFT_STORAGE_FORMAT_DISK_RECORD_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/disk.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::raft::storage {

std::string EncodeDiskRecord(const DiskRecord& record);
// Returns DataLoss for corruption, and FailedPrecondition for another format
// version.
absl::StatusOr<DiskRecord> DecodeDiskRecord(std::string_view bytes);

// Returns an empty record, with no disk id, if the file does not exist.
absl::StatusOr<DiskRecord> ReadDiskRecord(Vfs* vfs, const std::string& dir);
// The write is durable and atomic.
absl::Status WriteDiskRecord(Vfs* vfs, const std::string& dir,
                             const DiskRecord& record);

// The file `rolled_back` marks a directory that lacks entries which its node
// has acknowledged. That node's vote could elect a leader without those
// entries. The file is empty, so that a full disk can store it.
absl::Status RecordRollback(Vfs* vfs, const std::string& dir);
absl::Status ForgetRollback(Vfs* vfs, const std::string& dir);
// Returns DataLoss if the directory is marked.
absl::Status CheckNoRollback(Vfs* vfs, const std::string& dir);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_FORMAT_DISK_RECORD_H_
