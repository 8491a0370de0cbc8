// What `backup` and `past backup` share. Defined in registryctl_backup.cc.
#ifndef RAREGISTRY_TOOLS_CTL_BACKUP_OUTPUT_H_
#define RAREGISTRY_TOOLS_CTL_BACKUP_OUTPUT_H_

#include <optional>
#include <string>

#include "raft/storage/format/snapshot_format.h"
#include "tools/ctl/registryctl_command.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {

// Prints an error and returns the exit code if `target` cannot take a backup.
std::optional<int> RefuseBackupTarget(const Invocation& ctl,
                                      const TargetFile& target);
void PrintBackup(const Invocation& ctl, const std::string& path,
                 const raft::storage::SnapshotHeader& header,
                 const TargetFile& target);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_BACKUP_OUTPUT_H_
