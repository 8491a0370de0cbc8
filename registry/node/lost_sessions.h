// LostSessions collects the sessions that lost names by an expired lease or a
// disconnection, for the diagnostic log and `registryctl top`. It also lists
// the sessions that another client has ended, but does not count them.
#ifndef RAREGISTRY_REGISTRY_NODE_LOST_SESSIONS_H_
#define RAREGISTRY_REGISTRY_NODE_LOST_SESSIONS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "registry/state/change_log.h"

namespace raregistry::registry {

struct LostSessions {
  static constexpr size_t kListedMax = 10;

  void Add(const SessionDeparture& departure);

  uint64_t sessions = 0;
  uint64_t names = 0;
  std::vector<SessionDeparture> listed;  // The first ones of each group.
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_LOST_SESSIONS_H_
