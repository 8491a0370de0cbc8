// BootState is what a replica loads from its data directory at startup.
#ifndef RAREGISTRY_REGISTRY_REPLICA_BOOT_STATE_H_
#define RAREGISTRY_REGISTRY_REPLICA_BOOT_STATE_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "raft/parts/log.h"
#include "raft/storage/storage.h"
#include "registry/node/node.h"
#include "registry/ports/ports.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

struct BootState {
  raft::storage::OpenResult opened;
  std::optional<LoadedState> loaded;  // if there is a snapshot
  std::string state_bytes;            // ... for the trace
  // If the recovered log is abridged: the log with only its end in memory, and
  // its newest entry that changes accounts.
  std::optional<raft::Log> long_log;
  Revision account_change;
};

// Opens the directory, which blocks. The errors are those of storage::Open.
absl::StatusOr<BootState> LoadBootState(const ReplicaOptions& options,
                                        const Ports& ports, raft::Time now,
                                        const raft::storage::Warn& warn);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_BOOT_STATE_H_
