// How long a recovery or a restore waits before the new cluster begins.
#ifndef RAREGISTRY_REGISTRY_RECOVERY_LEASE_WAIT_H_
#define RAREGISTRY_REGISTRY_RECOVERY_LEASE_WAIT_H_

#include <algorithm>

#include "raft/base/types.h"
#include "registry/recovery/survivor.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// The time after the old cluster has stopped for which a program may still rely
// on its names. `state` is what the new cluster begins with. `unknown_lease` is
// the lease that is assumed for sessions that `state` does not contain.
inline raft::Duration LeaseWait(const StateMachine& state,
                                raft::Duration unknown_lease) {
  const raft::Duration lease = std::max(LongestLease(state), unknown_lease);
  // The clock of a program may be slower by the declared error, and the last
  // keep-alive may have been answered just now.
  return raft::Duration(lease.value() * 9 / 8);
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_RECOVERY_LEASE_WAIT_H_
