// How a seed chooses the faults of a run.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_DRAW_FAULTS_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_DRAW_FAULTS_H_

#include <raregistry/simulation.h>

#include <cstdint>
#include <string>
#include <vector>

#include "sim/world/random.h"
#include "tools/app_simulation/scenario.h"

namespace raregistry::tools::app {

// A scenario whose run draws the faults of each RunWithFaults.
Scenario DrawScenario(uint64_t seed, const simulation::Options& options);

// The faults of one call of RunWithFaults, with times from 0, in order.
std::vector<Fault> DrawFaults(sim::Draws draws,
                              const simulation::Options& options,
                              int64_t duration_us,
                              const std::vector<std::string>& programs,
                              const std::vector<std::string>& nodes);

// The same faults under another schedule, and at slightly different moments.
// Variant 0 is the scenario itself.
Scenario VariantOf(Scenario scenario, uint64_t variant);

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_DRAW_FAULTS_H_
