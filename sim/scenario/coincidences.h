// Makes the clients' load coincide with faults. Requests that are spread evenly
// rarely leave a long uncommitted log behind a fault, or a quiet cluster after
// it.
#ifndef RAREGISTRY_SIM_SCENARIO_COINCIDENCES_H_
#define RAREGISTRY_SIM_SCENARIO_COINCIDENCES_H_

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// Moves some of the scenario's operations to its faults, and adds faults of
// clients to faults of nodes. Call this before adding operations whose order or
// time matters. It leaves a plan that the caller has supplied alone.
void DrawCoincidences(const SeedOptions& options, Scenario* scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_COINCIDENCES_H_
