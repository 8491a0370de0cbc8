// The reasons for which a healthy cluster may be without a leader.
#ifndef RAREGISTRY_SIM_ELECTIONS_H_
#define RAREGISTRY_SIM_ELECTIONS_H_

#include <cstdint>

#include "sim/cluster/cluster.h"

namespace raregistry::sim {

// Before version 6, a node retries a split vote within 14 ms at any distance,
// and doubles that limit with each campaign. Two such nodes keep colliding
// until it reaches two round trips, where later releases start. Returns the
// duration of those campaigns.
int64_t OldSplitVotesUs(const Cluster& cluster, int64_t round_trip_us);

// Whether a node campaigns because its leader has handed over to it. A client's
// request for that may arrive long after the heal.
bool IsHandingOver(const Cluster& cluster);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_ELECTIONS_H_
