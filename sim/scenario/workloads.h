// The kinds of workload that a scenario can list, and which scenarios they
// allow. Each file in sim/workloads registers one kind.
#ifndef RAREGISTRY_SIM_SCENARIO_WORKLOADS_H_
#define RAREGISTRY_SIM_SCENARIO_WORKLOADS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

class ProgramWorkload;
class WorkloadHost;

// An option is written, read, drawn and shrunk without further code.
struct WorkloadOption {
  std::string name;
  uint32_t usual = 0;
  uint32_t max = 1;  // 1 makes it a flag
  // The range from which `--world=mixed` draws it.
  uint32_t least_drawn = 0;
  uint32_t most_drawn = 1;
  // Its draw leaves the rest of each seed's scenario as it is without it.
  bool drawn_apart = false;
};

struct WorkloadKind {
  template <typename T>
  using Property = std::function<T(const Scenario&, const WorkloadSpec&)>;
  template <typename T>
  static Property<T> Always(T value) {
    return [value](const Scenario&, const WorkloadSpec&) { return value; };
  }

  std::vector<WorkloadOption> options = {};
  // Operators that restrict `anonymous` leave these writable.
  std::vector<std::string> registries = {};
  std::string needs = {};  // another workload
  // Its rules hold only without faults and without other workloads.
  bool alone = false;
  bool allows_faults = false;  // although it is alone; see `why_invalid`
  Property<uint32_t> processes = Always(1U);
  Property<uint32_t> sessions = Always(1U);  // that may be open at the end
  // Whether its rules hold while the nodes' clocks exceed the declared error.
  Property<bool> allows_wild_clocks = Always(true);
  // Whether they hold if revisions repeat, as after RecoveryMethod::kFormat.
  Property<bool> allows_format = Always(false);
  Property<bool> needs_wall_clocks = Always(false);
  Property<std::string> why_invalid = Always(std::string());
  std::unique_ptr<ProgramWorkload> (*make)(WorkloadHost* host,
                                           const WorkloadSpec& spec,
                                           Process first) = nullptr;
};

// Returns true, so that the call can initialize a constant.
bool RegisterWorkload(const std::string& name, WorkloadKind kind);
const std::map<std::string, WorkloadKind>& WorkloadKinds();
inline const WorkloadKind& KindOf(const WorkloadSpec& spec) {
  return WorkloadKinds().at(spec.name);
}

// These return null if the scenario has none.
const WorkloadSpec* FindWorkload(const Scenario& scenario,
                                 std::string_view name);
const LoseCluster* FindDisaster(const Scenario& scenario);

// The workloads' processes are [FirstProgram, SpareProcess). Nothing runs on
// the spare process. The machine for clones and the operator of a recovery
// follow it.
inline Process FirstProgram(const Scenario& scenario) {
  return scenario.config.nodes + scenario.config.clients;
}
Process SpareProcess(const Scenario& scenario);
// A plan with requests of an operator has a further process for each node.
inline Process FirstOperator(const Scenario& scenario) {
  return SpareProcess(scenario) + 3;
}
Process ProcessesOf(const Scenario& scenario);
// When the programs stop writing or, without programs, the protocol clients do.
int64_t WritesEndUs(const Scenario& scenario);

// The longest lease that a program of `names` draws by itself.
inline constexpr uint32_t kUsualLeaseMs = 900;
inline constexpr uint32_t kLongLeaseMsMax = 2'500;

// The most sessions that can stay open at the end. All clients may share the
// account `anonymous`, so a smaller quota can refuse a program forever.
uint64_t SessionsNeeded(const Scenario& scenario);
// The time after the heal that the operator needs for this recovery.
int64_t RecoveryUs(RecoveryMethod way);
// The permissions that all clients except those of `workload` need.
std::vector<registry::Grant> GrantsOfOthers(const Scenario& scenario,
                                            std::string_view workload);
bool ChangesMembers(const Scenario& scenario);

// Returns why the workloads cannot run, or why a correct product would violate
// a rule. The result is empty for a valid scenario.
std::string WhyInvalidWorkloads(const Scenario& scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_WORKLOADS_H_
