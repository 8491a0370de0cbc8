// `--world=mixed` draws a random subset of the workloads and of the fault
// families. It makes random additions, and keeps those that are allowed.
#ifndef RAREGISTRY_SIM_SCENARIO_MIXED_H_
#define RAREGISTRY_SIM_SCENARIO_MIXED_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

struct FaultFamily {
  std::string_view name;
  std::string_view counter;  // is positive after a run in which it took effect
  uint32_t chance;           // per million runs
  void (*add)(Scenario* scenario);

  bool ends_cluster() const { return counter.starts_with("recoveries_"); }
};
const std::vector<FaultFamily>& FaultFamilies();

// Whether the scenario is valid, and its clocks are good enough for its
// workloads.
bool IsAllowed(const Scenario& scenario);
// With `only`, it draws no other workload, except those that are needed.
Scenario DrawMixed(const SeedOptions& options, std::string_view only = "");
// For a few seeds of `mixed`, returns a run of the workload `slow_site`
// instead.
std::optional<Scenario> DrawSlowSite(const SeedOptions& options);

// The name of the counter for a workload under a fault family. The protocol
// clients count as the workload "protocol".
std::string PairName(std::string_view workload, const FaultFamily& family);
std::vector<std::string> AllowedPairs();

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_MIXED_H_
