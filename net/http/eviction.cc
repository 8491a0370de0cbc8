#include "net/http/eviction.h"

#include <algorithm>

namespace raregistry::net {

Eviction PlanEviction(const std::vector<ClientUse>& clients,
                      bool adds_unverified, raft::Time now,
                      raft::Duration idle_max) {
  Eviction plan;
  size_t unverified = adds_unverified ? 1 : 0;
  std::vector<size_t> candidates;
  for (size_t i = 0; i < clients.size(); ++i) {
    const ClientUse& client = clients[i];
    if (!client.busy && now - client.last_used >= idle_max) {
      plan.close.push_back(i);
    } else if (!client.verified) {
      ++unverified;
      if (!client.busy) candidates.push_back(i);
    }
  }
  std::ranges::stable_sort(candidates, {},
                           [&](size_t i) { return clients[i].last_used; });
  for (const size_t oldest : candidates) {
    if (unverified <= kUnverifiedClientsMax) break;
    plan.close.push_back(oldest);
    --unverified;
  }
  std::ranges::sort(plan.close);
  plan.has_room = !adds_unverified || unverified <= kUnverifiedClientsMax;
  return plan;
}

}  // namespace raregistry::net
