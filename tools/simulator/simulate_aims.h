// Counts, prints and requires the pairs of a state and a fault, for
// --require_aims. A pair has struck if its condition held, and its fault was
// not withheld.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_AIMS_H_
#define RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_AIMS_H_

#include <vector>

#include "sim/simulation.h"

namespace raregistry::tools {

void CountAims(const sim::FaultPlan& plan, sim::SimulationResult* result);

// `sums` are the counts of a sweep.
void PrintAims(const std::vector<sim::Count>& sums);
// Prints the reason if the result is false.
bool AllAimsStruck(const std::vector<sim::Count>& sums);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_AIMS_H_
