// Draws the scenarios of `--world=neighbors`.
#ifndef RAREGISTRY_SIM_SCENARIO_NEIGHBORS_H_
#define RAREGISTRY_SIM_SCENARIO_NEIGHBORS_H_

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// sim/workloads/neighbors/README.md lists the kinds of greed.
Scenario DrawNeighbors(const SeedOptions& options);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_NEIGHBORS_H_
