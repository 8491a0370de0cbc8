// Decides which node a backup is taken from. It does no input or output.
#ifndef RAREGISTRY_TOOLS_CTL_BACKUP_CHOICE_H_
#define RAREGISTRY_TOOLS_CTL_BACKUP_CHOICE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "registry/protocol/protocol.h"

namespace raregistry::tools::registryctl {

// What is known about one endpoint so far.
struct BackupCandidate {
  std::string endpoint;
  std::optional<registry::StatusReply> status;
  // It has answered a linearizable read, so it is in contact with a majority.
  bool has_read = false;
  // The first request that failed, including a request for a backup.
  std::optional<registry::Failure> failure;
};

// Both fields are empty while the caller has to wait for more responses.
struct BackupChoice {
  std::optional<size_t> candidate;
  std::optional<registry::Failure> failure;  // No candidate can be used.
};

// Chooses the first candidate that can take a backup. Operators list a follower
// first to spare the leader, so a candidate that has not responded yet is
// passed over only if `skip_silent` is set.
BackupChoice ChooseBackupNode(const std::vector<BackupCandidate>& candidates,
                              bool skip_silent);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_BACKUP_CHOICE_H_
