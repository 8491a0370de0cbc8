#include "sim/scenario/scenario_checks.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/spelling.h"
#include "sim/scenario/time_text.h"
#include "sim/scenario/trigger_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

// Sums of a few such times cannot overflow.
constexpr int64_t kScenarioTimeMaxUs = INT64_MAX / 64;

using Numbers = std::vector<std::pair<std::string_view, int64_t>>;

template <typename T>
void CollectNumbers(const T& value, Numbers* numbers) {
  value.Fields([numbers]<typename F>(std::string_view name, const F& field) {
    if constexpr (std::is_same_v<F, int64_t> || std::is_same_v<F, uint32_t>) {
      numbers->emplace_back(name, field);
    } else if constexpr (std::is_same_v<F, LinkProfile> ||
                         std::is_same_v<F, DiskProfile>) {
      CollectNumbers(field, numbers);
    }
  });
}

Numbers NumbersOf(const Fault& fault) {
  Numbers numbers;
  std::visit([&](const auto& one) { CollectNumbers(one, &numbers); }, fault);
  return numbers;
}

std::string WhyOutOfRange(const Numbers& numbers) {
  for (auto [name, value] : numbers) {
    if (name.ends_with("_us")) name.remove_suffix(3);
    if (value > kScenarioTimeMaxUs) return std::string(name) + " is too large";
    if (value < 0 && !name.ends_with("_ppm")) {
      return std::string(name) + " is negative";
    }
  }
  return "";
}

std::string NoSuchClient(int64_t client, uint32_t clients) {
  return absl::StrCat("there is no client ", client, "; the clients are 0 to ",
                      clients - 1);
}

// Returns the first reason that `why` gives for a fault or an operation.
template <typename F>
std::string FirstReason(const Scenario& scenario, const F& why) {
  std::string reason;
  for (const auto& [at_us, fault, wait] : scenario.plan.faults) {
    if (reason.empty()) reason = why(fault, at_us);
  }
  for (const Fault& fault : scenario.plan.lingering) {
    if (reason.empty()) reason = why(fault, std::nullopt);
  }
  for (const TimedOperation& operation : scenario.operations) {
    if (reason.empty()) reason = why(operation);
  }
  return reason;
}

}  // namespace

std::string WhyNoSuchNode(Victim victim, uint32_t nodes) {
  if (victim.node == Victim::kThat) return "";
  if (victim.node - (victim.is_role() ? Victim::kLeader : 0) < nodes) return "";
  return absl::StrCat("there is no ", VictimText(victim), " in a cluster of ",
                      nodes, "; `config nodes=N` sets the size");
}

std::string WhyInvalid(const WorldConfig& config) {
  constexpr uint32_t kNodesMax = 9;
  constexpr uint32_t kClientsMax = 1000;
  if (config.nodes < 1 || config.nodes > kNodesMax) {
    return absl::StrCat("there are 1 to ", kNodesMax, " nodes");
  }
  if (config.clients < 1 || config.clients > kClientsMax) {
    return absl::StrCat("there are 1 to ", kClientsMax, " clients");
  }
  if (config.first_voters > config.nodes) return "first_voters exceeds nodes";
  if ((config.first_voters > 0 ? config.first_voters : config.nodes) >
      raft::kVotersMax) {
    return absl::StrCat("a cluster has at most ", raft::kVotersMax,
                        " voters; lower nodes, or set first_voters");
  }
  if (config.leader.has_value() &&
      config.leader->node >=
          (config.first_voters > 0 ? config.first_voters : config.nodes)) {
    return "`leader` must be one of the first voters, such as n1";
  }
  if (std::min({config.heartbeat_us, config.election_us,
                config.call_deadline_us, config.length_us}) <= 0) {
    return "heartbeat, election, call_deadline and length must be positive";
  }
  if (config.distance.round_trip_us < 0) return "round_trip is negative";
  if (config.releases.size() > config.nodes) {
    return "`releases` has more entries than there are nodes";
  }
  if (config.old_version > raft::kNewestVersion.value()) {
    return "old_version is unknown";
  }
  if (config.election_us <= config.heartbeat_us) {
    return "the election timeout must be longer than a heartbeat";
  }
  if (!config.bounds.raft.valid() || !config.bounds.node.valid()) {
    return "a limit of the nodes is 0 or above its maximum";
  }
  Numbers numbers;
  CollectNumbers(config, &numbers);
  return WhyOutOfRange(numbers);
}

std::string WhyInvalid(const Scenario& scenario, const Fault& fault,
                       std::optional<int64_t> at_us) {
  const WorldConfig& config = scenario.config;
  if (config.degraded_sync_us > 0 &&
      at_us.value_or(kDegradedFromUs) < kDegradedFromUs) {
    return "with degraded_sync_us, no fault may begin before " +
           TimeText(kDegradedFromUs);
  }
  if ((HasTrait<kNeedsOperator>(fault) ||
       std::holds_alternative<EndFaults>(fault)) &&
      !at_us.has_value()) {
    return std::string(NameOf(fault)) + " needs an `at` line";
  }
  if (!at_us.has_value() && BindThat(fault, 0) != fault) {
    return "`that` needs a `when`";
  }
  if (std::holds_alternative<Reconfigure>(fault) && VictimsOf(fault).empty()) {
    return "ChangeMembers needs `add`, `remove`, `learner` or `voter`";
  }
  Numbers numbers = NumbersOf(fault);
  for (const auto& [name, value] : numbers) {
    if ((name == "from" || name == "to" || name == "first" ||
         name == "second") &&
        value >= SpareProcess(scenario)) {
      return NoSuchClient(value - config.nodes,
                          SpareProcess(scenario) - config.nodes);
    }
  }
  numbers.emplace_back("the time", at_us.value_or(0));
  return WhyOutOfRange(numbers);
}

std::string WhyInvalid(const Scenario& scenario,
                       const TimedOperation& operation) {
  if (operation.client >= scenario.config.clients) {
    return NoSuchClient(operation.client, scenario.config.clients);
  }
  if (std::holds_alternative<registry::StatusRequest>(operation.body)) {
    return "clients of a scenario do not ask for a status";
  }
  return WhyOutOfRange({{"the time", operation.at_us}});
}

std::string WhyNotAsWritten(const Scenario& scenario, const Fault& fault,
                            std::optional<int64_t> at_us) {
  const WorldConfig& config = scenario.config;
  if (at_us >= scenario.plan.heal_at_us && !HasTrait<kMayFollowHeal>(fault)) {
    return "the fault would never strike, because all faults end at `heal " +
           TimeText(scenario.plan.heal_at_us) + "`; move or remove that line";
  }
  const uint32_t clients =
      config.program_links && HasTrait<kMayHitPrograms>(fault)
          ? SpareProcess(scenario) - config.nodes
          : config.clients;
  for (const auto& [name, value] : NumbersOf(fault)) {
    if (name == "client" && value >= clients) {
      return NoSuchClient(value, clients);
    }
  }
  for (const Victim& victim : VictimsOf(fault)) {
    const std::string why = WhyNoSuchNode(victim, config.nodes);
    if (why.empty()) continue;
    return std::holds_alternative<Reconfigure>(fault)
               ? why + ", and `first_voters=N` the initial members"
               : why;
  }
  return "";
}

std::string WhyNotAsWritten(const Scenario& scenario,
                            const TimedOperation& operation) {
  if (operation.at_us <= scenario.EndUs()) return "";
  return "the operation comes after the end of the run at " +
         TimeText(scenario.EndUs()) + "; raise or remove `config length`";
}

absl::Status Validate(const Scenario& scenario) {
  std::string why = WhyInvalid(scenario.config);
  if (why.empty()) why = WhyOutOfRange({{"heal", scenario.plan.heal_at_us}});
  if (why.empty()) {
    why = FirstReason(scenario, [&scenario](const auto&... line) {
      return WhyInvalid(scenario, line...);
    });
  }
  for (size_t i = 0; why.empty() && i < scenario.plan.faults.size(); ++i) {
    why = WhyInvalidWait(scenario, i);
  }
  if (why.empty()) why = WhyInvalidWorkloads(scenario);
  return why.empty() ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

bool RunsAsWritten(const Scenario& scenario) {
  return FirstReason(scenario,
                     [&scenario](const auto&... line) {
                       return WhyNotAsWritten(scenario, line...);
                     })
      .empty();
}

}  // namespace raregistry::sim
