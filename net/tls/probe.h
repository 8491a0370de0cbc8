// Probes an address, to help explain why a node does not respond.
#ifndef RAREGISTRY_NET_TLS_PROBE_H_
#define RAREGISTRY_NET_TLS_PROBE_H_

#include <string>

#include "raft/base/types.h"

namespace raregistry::net {

// Whether the port at `address` accepts only TLS. Waits at most `patience` for
// each response, and one second for the lookup of the host's name.
bool WantsTls(const std::string& address, raft::Duration patience);

// Whether `address` accepts a TCP connection.
bool Listens(const std::string& address, raft::Duration patience);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_PROBE_H_
