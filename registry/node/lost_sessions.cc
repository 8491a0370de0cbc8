#include "registry/node/lost_sessions.h"

namespace raregistry::registry {

void LostSessions::Add(const SessionDeparture& departure) {
  ++sessions;
  names += departure.names;
  if (listed.size() < kListedMax) listed.push_back(departure);
}

}  // namespace raregistry::registry
