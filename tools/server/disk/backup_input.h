// The backup that `restore` reads: a file, a pipe or standard input.
#ifndef RAREGISTRY_TOOLS_SERVER_DISK_BACKUP_INPUT_H_
#define RAREGISTRY_TOOLS_SERVER_DISK_BACKUP_INPUT_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::tools {

// Opens `path`, or standard input for "-". The result is read-only, and a read
// must not start before the previous one. It keeps only the bytes of the last
// read, so a pipe needs neither a temporary file nor memory of its size.
absl::StatusOr<std::unique_ptr<raft::storage::File>> OpenBackupInput(
    const std::string& path);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_DISK_BACKUP_INPUT_H_
