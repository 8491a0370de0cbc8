// Internal declarations of the corner-case scenarios: small worlds that each
// set up a situation which random faults almost never produce.
#ifndef RAREGISTRY_SIM_SCENARIO_CORNERS_H_
#define RAREGISTRY_SIM_SCENARIO_CORNERS_H_

#include "sim/scenario/scenario.h"
#include "sim/world/random.h"

namespace raregistry::sim {

// corners_members.cc. Each fills in a scenario that has a plain world and no
// operations yet.
void DrawRollingUpgrade(Scenario* scenario, Draws* draws);
void DrawDiskLostInChange(Scenario* scenario, Draws* draws);
// corners_snapshots.cc, likewise.
void DrawSlowFollower(Scenario* scenario, Draws* draws);
void DrawSlowSnapshots(Scenario* scenario, Draws* draws);
// corners_races.cc, likewise.
void DrawRace(Scenario* scenario, Draws* draws);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_CORNERS_H_
