#include "registry/node/lost_sessions.h"

#include <algorithm>

namespace raregistry::registry {

void LostSessions::Add(const SessionDeparture& departure) {
  if (departure.cause == RemovalCause::kEvicted) {
    const size_t evicted = std::ranges::count(listed, RemovalCause::kEvicted,
                                              &SessionDeparture::cause);
    if (evicted < kListedMax) listed.push_back(departure);
    return;
  }
  names += departure.names;
  if (sessions++ < kListedMax) listed.push_back(departure);
}

}  // namespace raregistry::registry
