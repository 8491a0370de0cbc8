// Writes a node's limits into the header of a trace, and reads them back.
#ifndef RAREGISTRY_REGISTRY_REPLICA_TRACED_LIMITS_H_
#define RAREGISTRY_REGISTRY_REPLICA_TRACED_LIMITS_H_

#include "registry/ports/trace.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

void TellLimits(const ReplicaOptions& options, wire::TraceLimits* told);
// A limit that an older release did not record gets that release's value.
void TakeLimits(const wire::TraceLimits& told, ReplicaOptions* options);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_TRACED_LIMITS_H_
