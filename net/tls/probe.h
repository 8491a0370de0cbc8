// Probes an address, to help explain why a node does not respond.
#ifndef RAREGISTRY_NET_TLS_PROBE_H_
#define RAREGISTRY_NET_TLS_PROBE_H_

#include <string>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::net {

// Returns one of `addresses` whose port accepts only TLS, or an empty string.
// Waits at most `lookup_wait` for the lookups of all host names together, and
// `patience` for each response.
std::string FindTlsOnly(const std::vector<std::string>& addresses,
                        raft::Duration lookup_wait, raft::Duration patience);

// Whether `address` accepts a TCP connection. The lookup of its name has no
// deadline, because a recovery must not take a running member for stopped.
bool Listens(const std::string& address, raft::Duration patience);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_PROBE_H_
