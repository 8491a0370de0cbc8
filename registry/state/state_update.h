// StateUpdate is what a change of the replicated state must keep up to date.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_UPDATE_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_UPDATE_H_

#include <cstdint>

#include "registry/protocol/messages.h"
#include "registry/state/snapshot_cut.h"
#include "registry/state/state_digest.h"

namespace raregistry::registry {

struct StateUpdate {
  Revision revision;  // of the entry that is being applied
  ClusterTime stamp;  // of its command
  StateDigest& digest;
  uint64_t& work;  // as TurnBudget counts it
  // The running snapshot, which needs an entry before it changes; may be null.
  SnapshotCut* cut = nullptr;
  raft::Version version = raft::kNewestVersion;  // of the cluster
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_UPDATE_H_
