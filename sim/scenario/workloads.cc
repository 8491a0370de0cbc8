#include "sim/scenario/workloads.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"

namespace raregistry::sim {
namespace {

std::map<std::string, WorkloadKind>& MutableKinds() {
  static auto* const kKinds = new std::map<std::string, WorkloadKind>();
  return *kKinds;
}

uint32_t UsualValue(const WorkloadSpec& spec, const std::string& option) {
  const std::vector<WorkloadOption>& options = KindOf(spec).options;
  const auto found = std::ranges::find(options, option, &WorkloadOption::name);
  CHECK(found != options.end());
  return found->usual;
}

std::string WhyInvalidWorkload(const Scenario& scenario,
                               const WorkloadSpec& spec) {
  const WorkloadKind& kind = KindOf(spec);
  if (FindWorkload(scenario, spec.name) != &spec) return "it is listed twice";
  if (!kind.needs.empty() && FindWorkload(scenario, kind.needs) == nullptr) {
    return "it needs the workload " + kind.needs;
  }
  for (const WorkloadOption& option : kind.options) {
    if (spec.Get(option.name) <= option.max) continue;
    return absl::StrCat(option.name, " is at most ", option.max);
  }
  const LoseCluster* disaster = FindDisaster(scenario);
  if (disaster != nullptr && disaster->way_back == RecoveryMethod::kFormat &&
      !kind.allows_format(scenario, spec)) {
    return "its rules do not hold after way_back=format";
  }
  return kind.why_invalid(scenario, spec);
}

std::string WhyInvalidDisaster(const Scenario& scenario,
                               const TimedFault& timed) {
  const auto* disaster = std::get_if<LoseCluster>(&timed.fault);
  if (disaster == nullptr) return "";
  const RecoveryMethod way = disaster->way_back;
  if (scenario.workloads.empty()) return "LoseCluster needs a workload";
  if (disaster != FindDisaster(scenario)) return "LoseCluster is listed twice";
  if (way == RecoveryMethod::kNotNeeded) return "LoseCluster needs a way_back";
  if (timed.at_us >= scenario.config.length_us) {
    return "LoseCluster must come before length_us";
  }
  if (way == RecoveryMethod::kRestore &&
      FindWorkload(scenario, "backups") == nullptr) {
    return "way_back=restore needs `workload backups`; see also restore_empty";
  }
  const bool formats = way == RecoveryMethod::kFormat;
  if (disaster->everywhere && (formats || way == RecoveryMethod::kRecover)) {
    return "only a restore can happen everywhere";
  }
  if (disaster->grows &&
      (formats || disaster->everywhere || scenario.config.nodes > 5)) {
    return "`grows` needs a recovery on one of at most 5 nodes";
  }
  if (formats && scenario.config.old_release) {
    return "programs cannot notice that a cluster of release 1.0 was formatted";
  }
  // These recoveries assume that the nodes reach each other. The simulated
  // network could also carry a late duplicate into the next cluster, which TCP
  // cannot.
  const int64_t calm_us =
      scenario.plan.heal_at_us + (formats ? SimNetwork::kDuplicateLateUs : 0);
  if ((formats || disaster->everywhere) &&
      (timed.at_us <= calm_us || scenario.config.embedded)) {
    return absl::StrCat("this LoseCluster must come after ", calm_us,
                        " us, and excludes embedded nodes");
  }
  return "";
}

std::string WhyInvalidConfig(const Scenario& scenario) {
  const WorldConfig& config = scenario.config;
  if (config.answer_us != 0 || config.lease_us != 0 || config.watch_us != 0 ||
      config.still_from_us != 0 || config.caught_up_us != 0) {
    return "a scenario with workloads has no answer_us, lease_us, watch_us, "
           "still_from_us or caught_up_us";
  }
  const LoseCluster* disaster = FindDisaster(scenario);
  if (config.degraded_sync_us != 0 &&
      (config.embedded || disaster != nullptr ||
       FindWorkload(scenario, "rejoin") != nullptr)) {
    return "degraded_sync_us excludes embedded nodes, LoseCluster and rejoin";
  }
  // Each of these would make more than a minority faulty.
  if (!scenario.plan.lingering.empty() &&
      (config.embedded || disaster != nullptr)) {
    return "`then` lines exclude embedded nodes and LoseCluster";
  }
  const int64_t heal_us = scenario.plan.heal_at_us;
  int64_t needed_us = disaster == nullptr ? 0 : RecoveryUs(disaster->way_back);
  if (!scenario.plan.lingering.empty()) {
    needed_us = scenario.ProgressDueUs() - heal_us;
  }
  if (heal_us < 1) return "a scenario with workloads needs `heal 1` or later";
  if (config.length_us - heal_us < needed_us) {
    return absl::StrCat(
        "the faults must end before length_us; `config length` must be at "
        "least ",
        (heal_us + needed_us + 999) / 1000, "ms");
  }
  const uint64_t quota = config.bounds.node.sessions_per_account;
  if (quota != 0 && quota < SessionsNeeded(scenario)) {
    return absl::StrCat("sessions_per_account is ", quota, ", but ",
                        SessionsNeeded(scenario), " sessions may stay open");
  }
  return "";
}

}  // namespace

bool RegisterWorkload(const std::string& name, WorkloadKind kind) {
  const bool is_new = MutableKinds().emplace(name, std::move(kind)).second;
  CHECK(is_new);
  return true;
}

const std::map<std::string, WorkloadKind>& WorkloadKinds() {
  return MutableKinds();
}

uint32_t WorkloadSpec::Get(const std::string& option) const {
  const auto found = changed.find(option);
  return found == changed.end() ? UsualValue(*this, option) : found->second;
}

WorkloadSpec& WorkloadSpec::Set(const std::string& option, uint32_t value) {
  changed.erase(option);
  if (value != UsualValue(*this, option)) changed[option] = value;
  return *this;
}

const WorkloadSpec* FindWorkload(const Scenario& scenario,
                                 std::string_view name) {
  const auto found =
      std::ranges::find(scenario.workloads, name, &WorkloadSpec::name);
  return found == scenario.workloads.end() ? nullptr : &*found;
}

const LoseCluster* FindDisaster(const Scenario& scenario) {
  for (const TimedFault& timed : scenario.plan.faults) {
    if (const auto* found = std::get_if<LoseCluster>(&timed.fault)) {
      return found;
    }
  }
  return nullptr;
}

Process SpareProcess(const Scenario& scenario) {
  Process next = FirstProgram(scenario);
  for (const WorkloadSpec& spec : scenario.workloads) {
    next += KindOf(spec).processes(scenario, spec);
  }
  return next;
}

Process ProcessesOf(const Scenario& scenario) {
  if (std::ranges::any_of(scenario.plan.faults, HasTrait<kNeedsOperator>,
                          &TimedFault::fault)) {
    return FirstOperator(scenario) + scenario.config.nodes;
  }
  return scenario.workloads.empty() ? SpareProcess(scenario)
                                    : FirstOperator(scenario);
}

int64_t WritesEndUs(const Scenario& scenario) {
  if (scenario.workloads.empty()) {
    int64_t last_us = 0;
    for (const TimedOperation& one : scenario.operations) {
      if (!std::holds_alternative<registry::Operation>(one.body)) continue;
      last_us = std::max(last_us, one.at_us);
    }
    return last_us;
  }
  const int64_t early_us = scenario.plan.heal_at_us - kDegradedSettleUs;
  return scenario.config.degraded_sync_us > 0 && early_us > 0
             ? early_us
             : scenario.config.length_us;
}

// A protocol client's session may be permanent, and then outlives a crash.
uint64_t SessionsNeeded(const Scenario& scenario) {
  const LoseCluster* disaster = FindDisaster(scenario);
  uint64_t sessions = scenario.config.clients;
  if (disaster != nullptr && disaster->grows) ++sessions;
  for (const TimedFault& timed : scenario.plan.faults) {
    sessions += std::holds_alternative<ClientCrash>(timed.fault) ? 1 : 0;
  }
  for (const WorkloadSpec& spec : scenario.workloads) {
    sessions += KindOf(spec).sessions(scenario, spec);
  }
  return sessions;
}

int64_t RecoveryUs(RecoveryMethod way) {
  if (way == RecoveryMethod::kNotNeeded) return 0;
  return 5'000'000 +
         (way == RecoveryMethod::kFormat ? SimNetwork::kDuplicateLateUs : 0);
}

std::vector<registry::Grant> GrantsOfOthers(const Scenario& scenario,
                                            std::string_view workload) {
  std::vector<registry::Grant> grants;
  for (const WorkloadSpec& spec : scenario.workloads) {
    if (spec.name == workload) continue;
    for (const std::string& name : KindOf(spec).registries) {
      grants.push_back({.right = registry::Right::kWrite, .registry = name});
    }
  }
  const LoseCluster* disaster = FindDisaster(scenario);
  if (ChangesMembers(scenario) || (disaster != nullptr && disaster->grows) ||
      FindWorkload(scenario, "rejoin") != nullptr) {
    grants.push_back({.right = registry::Right::kCluster});
  }
  return grants;
}

bool ChangesMembers(const Scenario& scenario) {
  for (const TimedFault& timed : scenario.plan.faults) {
    if (std::holds_alternative<Reconfigure>(timed.fault)) return true;
  }
  return std::ranges::any_of(
      scenario.operations, [](const TimedOperation& one) {
        return std::holds_alternative<registry::ChangeMembersRequest>(one.body);
      });
}

std::string WhyInvalidWorkloads(const Scenario& scenario) {
  for (const WorkloadSpec& spec : scenario.workloads) {
    const std::string why = WhyInvalidWorkload(scenario, spec);
    if (!why.empty()) return "workload " + spec.name + ": " + why;
    if (KindOf(spec).allows_faults && scenario.workloads.size() > 1) {
      return "workload " + spec.name + " allows no other workload";
    }
    if (KindOf(spec).alone && !KindOf(spec).allows_faults &&
        (scenario.workloads.size() > 1 || !scenario.plan.faults.empty() ||
         !scenario.plan.lingering.empty())) {
      return "workload " + spec.name + " allows no fault and no other workload";
    }
  }
  for (const TimedFault& timed : scenario.plan.faults) {
    if (HasTrait<kNeedsRejoin>(timed.fault) &&
        FindWorkload(scenario, "rejoin") == nullptr) {
      return std::string(NameOf(timed.fault)) + " needs `workload rejoin`";
    }
    std::string why = WhyInvalidDisaster(scenario, timed);
    if (!why.empty()) return why;
  }
  for (const Fault& fault : scenario.plan.lingering) {
    if (HasTrait<kNeedsRejoin>(fault) || HasTrait<kMayFollowHeal>(fault)) {
      return std::string(NameOf(fault)) + " needs an `at` line";
    }
  }
  const Process spare = SpareProcess(scenario);
  for (const StepRange& range :
       scenario.steps.value_or(std::vector<StepRange>())) {
    if (range.process < FirstProgram(scenario) || range.process >= spare) {
      return absl::StrCat("process ", range.process, " belongs to no workload");
    }
    if (range.first < 1 || range.last < range.first) {
      return "steps count from 1, and a range does not end before it begins";
    }
  }
  return scenario.workloads.empty() ? "" : WhyInvalidConfig(scenario);
}

}  // namespace raregistry::sim
