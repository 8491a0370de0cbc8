// The file `recovery` of a data directory, which `registryd restore` and
// `registryd recover --go` write. Layout: raft/storage/FORMAT.md.
#ifndef RAREGISTRY_REGISTRY_RECOVERY_RECOVERY_RECORD_H_
#define RAREGISTRY_REGISTRY_RECOVERY_RECOVERY_RECORD_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/disk.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::registry {

struct RecoveryRecord {
  raft::FoundingId cluster;  // The new cluster.
  raft::DiskId disk;
  raft::Index first;  // The index of the new cluster's first snapshot.
  // The recovered state is younger than every cluster that began up to this
  // Unix time. It is 0 if the clock could not be trusted.
  uint64_t replaces_until = 0;

  bool operator==(const RecoveryRecord&) const = default;
  RAREGISTRY_FIELDS(cluster, disk, first, replaces_until)
};

std::string EncodeRecoveryRecord(const RecoveryRecord& record);
// Returns DataLoss for corruption, and FailedPrecondition for a newer format.
absl::StatusOr<RecoveryRecord> DecodeRecoveryRecord(std::string_view bytes);

// The write is durable and atomic.
absl::Status WriteRecoveryRecord(raft::storage::Vfs* vfs,
                                 const std::string& dir,
                                 const RecoveryRecord& record);

// Returns nullopt if the directory has no record.
absl::StatusOr<std::optional<RecoveryRecord>> ReadRecoveryRecord(
    raft::storage::Vfs* vfs, const std::string& dir);

// Returns the record if the node has never served the cluster that it
// describes. `cluster` and `last_index` are those of the opened directory. A
// leader writes an entry before its first response, so the log tells whether
// the node has served, even if an older release ran it.
absl::StatusOr<std::optional<RecoveryRecord>> ReadUnservedRecovery(
    raft::storage::Vfs* vfs, const std::string& dir, raft::FoundingId cluster,
    raft::Index last_index);

// Makes every later start refuse the directory, in all releases from 1.2 on.
absl::Status AbandonRecovery(raft::storage::Vfs* vfs, const std::string& dir,
                             const RecoveryRecord& record);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_RECOVERY_RECOVERY_RECORD_H_
