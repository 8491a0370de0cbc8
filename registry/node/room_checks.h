// Whether a command still has room on the leader's disk, in the voters' memory
// and in its recipients' backlogs.
#ifndef RAREGISTRY_REGISTRY_NODE_ROOM_CHECKS_H_
#define RAREGISTRY_REGISTRY_NODE_ROOM_CHECKS_H_

#include <cstdint>

#include "registry/node/admission.h"

namespace raregistry::registry {

// The memory that the command would add to records and messages. It is 0 if no
// check needs it.
uint64_t GrowthOf(const Admission::View& view, const Command& command);

// Returns kOk, or the refusal. The candidate's `growth` is that of GrowthOf.
Failure CheckRoom(const Admission::View& view,
                  const Admission::Candidate& candidate);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ROOM_CHECKS_H_
