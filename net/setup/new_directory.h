// Fills an empty directory so that the result is a complete data directory or
// none, however the command ends.
//
// A marker file, `format.unfinished` or `restore.unfinished`, is durable before
// anything else is written, and the last step renames it to `identity`. So the
// marker exists exactly while the other files are the remains of a command.
// That tells them from a data directory that has lost its identity file, which
// must never be deleted.
#ifndef RAREGISTRY_NET_SETUP_NEW_DIRECTORY_H_
#define RAREGISTRY_NET_SETUP_NEW_DIRECTORY_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::net {

enum class Creator { kFormat, kRestore };

// Whether `creator` may fill `path`: it is missing, is empty apart from
// lost+found, or holds only the remains of a killed command. Only a restore
// replaces the remains of a restore: a format would start an empty cluster
// where the operator expects the names of the backup.
bool IsVacant(const std::string& path, Creator creator);

bool HasUnfinishedRestore(const std::string& path);

// Removes any remains, and calls `write`, which must
// write the identity file last. After an error the directory is empty again.
// The caller has checked IsVacant under the lock.
absl::Status FillDirectory(
    const PosixVfs& locked, Creator creator,
    const std::function<absl::Status(raft::storage::Vfs*)>& write);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_NEW_DIRECTORY_H_
