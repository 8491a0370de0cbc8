// The rejoin world: machines with `rejoin = auto` lose their disks while a
// client writes. README.md describes its faults and rules.
#ifndef RAREGISTRY_SIM_WORKLOADS_REJOIN_REJOIN_WORLD_H_
#define RAREGISTRY_SIM_WORKLOADS_REJOIN_REJOIN_WORLD_H_

#include <cstdint>

#include "sim/simulation.h"

namespace raregistry::sim {

// The seed determines the cluster and all faults. Of the observers, only
// `narrator` and `trail` are called.
SimulationResult SimulateRejoin(uint64_t seed, const Observers& observers = {});

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_REJOIN_REJOIN_WORLD_H_
