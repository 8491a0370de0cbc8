// Gives a new identity to a data directory that has never stored a vote or a
// log entry. FORMAT.md lists the steps.
#ifndef RAREGISTRY_RAFT_STORAGE_RELABEL_H_
#define RAREGISTRY_RAFT_STORAGE_RELABEL_H_

#include <string>

#include "absl/status/status.h"
#include "raft/base/disk.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::raft::storage {

// Returns FailedPrecondition, and changes nothing, if the directory has a term,
// an entry or a snapshot. After a crash and FinishRelabel, the directory has
// either the old or the new identity and disk record.
absl::Status Relabel(Vfs* vfs, const std::string& dir, const Identity& identity,
                     const DiskRecord& disk);

// Completes an interrupted Relabel, if there is one. Call it before Open.
absl::Status FinishRelabel(Vfs* vfs, const std::string& dir);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_RELABEL_H_
