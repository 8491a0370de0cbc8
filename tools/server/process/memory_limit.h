// How much memory this process may take before the kernel ends it.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_MEMORY_LIMIT_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_MEMORY_LIMIT_H_

#include <cstdint>
#include <string>

#include "registry/replica/replica_options.h"

namespace raregistry::tools {

// Bytes: the least of what the machine has and what the control groups of this
// process allow (cgroups(7), version 1 or 2), as in a container or a service
// with MemoryMax=. `root`: of the files that say so; for tests.
uint64_t MemoryLimit(const std::string& root = "");

// Divides `limit` bytes between the process, the log and the state: snapshots
// come sooner if there is little, for the log between two of them is in memory.
void TakeMemoryLimit(uint64_t limit, registry::ReplicaOptions* options);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_MEMORY_LIMIT_H_
