// What meters and checks share about rare events, such as restarts.
#ifndef RAREGISTRY_REGISTRY_METERS_RECENT_EVENTS_H_
#define RAREGISTRY_REGISTRY_METERS_RECENT_EVENTS_H_

#include <cstddef>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::registry {

// Older events are neither reported nor counted. Kubernetes pauses for up to
// five minutes between the starts of a crashing container.
inline constexpr raft::Duration kEventMemory = raft::Millis(15 * 60'000L);

// Appends the event, and keeps only the newest events.
template <typename Event>
void KeepRecent(const Event& event, std::vector<Event>* events) {
  constexpr size_t kEventsMax = 16;
  if (events->size() == kEventsMax) events->erase(events->begin());
  events->push_back(event);
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_RECENT_EVENTS_H_
