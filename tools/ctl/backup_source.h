// Finds a node for a backup, and waits until it has written its snapshot.
#ifndef RAREGISTRY_TOOLS_CTL_BACKUP_SOURCE_H_
#define RAREGISTRY_TOOLS_CTL_BACKUP_SOURCE_H_

#include <memory>
#include <string>
#include <variant>

#include "net/client.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

// Without --timeout, a backup that has begun may make no progress for this
// long. A busy disk can take many seconds to sync a large snapshot.
inline constexpr raft::Duration kBackupStallDefault = raft::Millis(60'000);

struct BackupSource {
  std::string endpoint;
  std::unique_ptr<net::BlockingClient> client;
  registry::BackupPiece first;  // Describes the snapshot.
};

// Contacts all endpoints at once, and asks the one that ChooseBackupNode picks
// for a snapshot. If that node fails or makes no progress, it asks the next.
std::variant<BackupSource, registry::Failure> BeginBackup(
    const Invocation& ctl);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_BACKUP_SOURCE_H_
