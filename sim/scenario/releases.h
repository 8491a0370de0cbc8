// During an upgrade, members of different releases must work together. One seed
// in ten therefore runs nodes of the last two releases beside current nodes.
#ifndef RAREGISTRY_SIM_SCENARIO_RELEASES_H_
#define RAREGISTRY_SIM_SCENARIO_RELEASES_H_

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// Chooses the release of each node, and of each ChangeRelease in the plan. If
// it `may_restart` nodes, it also adds upgrades and downgrades.
void DrawMixedReleases(const SeedOptions& options, bool may_restart,
                       Scenario* scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_RELEASES_H_
