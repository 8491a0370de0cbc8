// Builds the header of a trace from a node's options and its recovered
// directory.
#ifndef RAREGISTRY_REGISTRY_REPLICA_TRACE_HEADER_H_
#define RAREGISTRY_REGISTRY_REPLICA_TRACE_HEADER_H_

#include "raft/base/types.h"
#include "registry/ports/trace.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

wire::TraceHeader MakeTraceHeader(const ReplicaOptions& options,
                                  const raft::storage::Recovered& recovered,
                                  raft::Time now);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_TRACE_HEADER_H_
