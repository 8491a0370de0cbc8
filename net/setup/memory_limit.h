// Finds how much memory this process may use before the kernel kills it, and
// sizes the node's limits to fit.
#ifndef RAREGISTRY_NET_SETUP_MEMORY_LIMIT_H_
#define RAREGISTRY_NET_SETUP_MEMORY_LIMIT_H_

#include <cstdint>
#include <string>

#include "registry/replica/replica_options.h"

namespace raregistry::net {

// The lower of the machine's memory and this process's cgroup limits (version 1
// or 2), in bytes. Containers and MemoryMax= set such limits. Tests pass
// another `root` for the system files.
uint64_t MemoryLimit(const std::string& root = "");

// Divides `limit` bytes between the process, the log, the state, the history of
// changes and the buffers. The buffers give up `feature_bytes`, for the flight
// recorder, TLS and HTTP. No bound is raised. Returns by how much a full node
// with full buffers would still exceed the limit.
uint64_t TakeMemoryLimit(uint64_t limit, uint64_t feature_bytes,
                         registry::ReplicaOptions* options);

// What the buffers give up for the clients of an HTTP port. Add it to the
// `feature_bytes` of TakeMemoryLimit.
uint64_t HttpShareOf(uint64_t limit, uint64_t feature_bytes,
                     const registry::ReplicaOptions& options);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_MEMORY_LIMIT_H_
