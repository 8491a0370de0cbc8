// Writes a node's limits into the header of a trace, and reads them and the
// node's behavior back.
#ifndef RAREGISTRY_REGISTRY_REPLICA_TRACED_LIMITS_H_
#define RAREGISTRY_REGISTRY_REPLICA_TRACED_LIMITS_H_

#include "absl/status/statusor.h"
#include "raft/base/behavior.h"
#include "registry/ports/trace.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

void TellLimits(const ReplicaOptions& options, wire::TraceLimits* told);
// An older release did not record all limits. Those that cannot be 0 then get
// their defaults.
void TakeLimits(const wire::TraceLimits& told, ReplicaOptions* options);

// How the node behaved that made the trace. Fails if its release is newer than
// this program.
absl::StatusOr<raft::Behavior> BehaviorOf(const wire::TraceHeader& header);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_TRACED_LIMITS_H_
