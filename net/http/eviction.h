// Decides which clients of HttpClients to close, and whether another client may
// be opened. It does no I/O.
#ifndef RAREGISTRY_NET_HTTP_EVICTION_H_
#define RAREGISTRY_NET_HTTP_EVICTION_H_

#include <cstddef>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::net {

// The limit on clients whose secret this node has not verified. Verified
// clients need no limit, because an account has at most two secrets.
inline constexpr size_t kUnverifiedClientsMax = 64;
inline constexpr raft::Duration kClientIdleMax = raft::Millis(300'000);
// While memory is short. A client that renews a usual lease is not idle so
// long.
inline constexpr raft::Duration kClientIdleMin = raft::Millis(30'000);

struct ClientUse {
  bool verified = false;  // it has the secret of an account, or none
  bool busy = false;
  raft::Time last_used;
};

struct Eviction {
  std::vector<size_t> close;  // indexes, in ascending order
  bool has_room = true;       // for the new client, after those are closed
};

// A busy client is never closed, and a verified one only after `idle_max`.
// There is always room for a verified client. `adds_unverified`: the client
// that is about to be opened is not verified.
Eviction PlanEviction(const std::vector<ClientUse>& clients,
                      bool adds_unverified, raft::Time now,
                      raft::Duration idle_max = kClientIdleMax);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_EVICTION_H_
