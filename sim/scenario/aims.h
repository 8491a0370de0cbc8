// Some seeds aim: they draw pairs of a state and a fault, and the fault waits
// until a node is in that state.
#ifndef RAREGISTRY_SIM_SCENARIO_AIMS_H_
#define RAREGISTRY_SIM_SCENARIO_AIMS_H_

#include <string>

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// Call this after all other faults have been drawn.
void DrawAims(const SeedOptions& options, Scenario* scenario);

// "STATE+FAULT", where the state is the first word of the condition. A role has
// its value, but probes, messages and requests each count as one state.
std::string AimName(const TimedFault& timed);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_AIMS_H_
