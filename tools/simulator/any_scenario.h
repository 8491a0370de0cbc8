// AnyScenario: a scenario of any world that `simulate` can run. The rest of the
// program uses these functions and does not tell the worlds apart.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_ANY_SCENARIO_H_
#define RAREGISTRY_TOOLS_SIMULATOR_ANY_SCENARIO_H_

#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/scenario/scenario_text.h"
#include "sim/simulation.h"
#include "sim/workloads/names/name_scenario.h"

namespace raregistry::tools {

using AnyScenario = std::variant<sim::Scenario, sim::NameScenario>;

struct AnyScenarioFile {
  AnyScenario scenario;
  std::optional<sim::Verdict> expect;
};

// The values of --world.
inline constexpr char kClusterWorld[] = "cluster";
// This world has no scenarios, because its faults depend on the course of a
// run.
inline constexpr char kRejoinWorld[] = "rejoin";
std::vector<std::string> Worlds();
// Returns why the world cannot be drawn with these options, or an empty text.
std::string WhyNotDrawn(std::string_view world,
                        const sim::SeedOptions& options);
AnyScenario Draw(std::string_view world, const sim::SeedOptions& options);

// The part that every world has: the seed, the cluster and its faults.
const sim::Scenario& BaseOf(const AnyScenario& scenario);
AnyScenario WithSeed(AnyScenario scenario, uint64_t seed);

sim::SimulationResult SimulateAny(const AnyScenario& scenario,
                                  const sim::Observers& observers = {});

std::string ToText(const AnyScenarioFile& file);
absl::StatusOr<AnyScenarioFile> ParseAnyScenario(std::string_view text);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_ANY_SCENARIO_H_
