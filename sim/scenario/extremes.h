// Some bugs need several rare conditions at once. In every world, one seed in
// ten therefore gets a random subset of these: all limits tiny, little room for
// clients, a learner, and leaders that have just installed a snapshot.
#ifndef RAREGISTRY_SIM_SCENARIO_EXTREMES_H_
#define RAREGISTRY_SIM_SCENARIO_EXTREMES_H_

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// Call this last, because the limits depend on the scenario's workloads.
void DrawExtremes(const SeedOptions& options, Scenario* scenario);
void DrawExtremesWithLargestRequests(const SeedOptions& options,
                                     Scenario* scenario);

// One seed in five draws its delays and its calls' deadline over several orders
// of magnitude. Some also get values that fill several pages of the real size.
void DrawMagnitudes(const SeedOptions& options, Scenario* scenario);

// One seed in seven gives the nodes a tiny cache for the Raft log, and little
// memory for snapshots. If the profile has crashes, snapshots are also slow on
// some nodes, and any node is killed or stopped meanwhile.
void DrawSmallCache(const SeedOptions& options, Scenario* scenario);

// Whether some clients send hundreds of requests at once, or very large ones.
bool HasHeavyLoad(const Scenario& scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_EXTREMES_H_
