// Draws the scenarios of `--world=incidents`.
#ifndef RAREGISTRY_SIM_SCENARIO_INCIDENTS_H_
#define RAREGISTRY_SIM_SCENARIO_INCIDENTS_H_

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// sim/workloads/incidents/README.md lists the incidents.
Scenario DrawIncidents(const SeedOptions& options);

// Whether the fault ends at the heal, and leaves the nodes able to measure
// time.
bool FitsIncidents(const Fault& fault);
// Whether the fault is an operator's routine, which excuses no warning.
bool IsRoutine(const Fault& fault);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_INCIDENTS_H_
