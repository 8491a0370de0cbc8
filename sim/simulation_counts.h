// Adds named counters of what happened in a run to its SimulationResult.
#ifndef RAREGISTRY_SIM_SIMULATION_COUNTS_H_
#define RAREGISTRY_SIM_SIMULATION_COUNTS_H_

#include "sim/checkers/cluster_checker.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/workload.h"
#include "sim/simulation.h"

namespace raregistry::sim {

void SetCountsOfFaults(const NetworkEffects& network,
                       const ClusterEffects& cluster,
                       const WorkloadEffects& workload,
                       SimulationResult* result);
// Counts the events of disks and releases.
void AddCountsOfDisks(const Cluster& of, bool unrecoverable,
                      SimulationResult* result);
// Counts the changes of leaders, members, sessions, watches and registries.
void AddCountsOfChanges(const Cluster& of, const Workload& clients,
                        const ClusterChecker& checker,
                        SimulationResult* result);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SIMULATION_COUNTS_H_
