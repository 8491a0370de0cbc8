#include "tools/simulator/any_scenario.h"

#include <utility>

#include "sim/crash_points.h"
#include "sim/workloads/names/name_scenario_text.h"
#include "sim/workloads/names/name_world.h"

namespace raregistry::tools {
namespace {

constexpr char kNamesWorld[] = "names";
constexpr char kHttpWorld[] = "http";
constexpr char kUpdatesWorld[] = "updates";
constexpr char kActorsWorld[] = "actors";
constexpr char kRecordsWorld[] = "records";
constexpr char kRaceWorld[] = "race";

template <typename File>
absl::StatusOr<AnyScenarioFile> AsAnyFile(absl::StatusOr<File> file) {
  if (!file.ok()) return file.status();
  return AnyScenarioFile{std::move(file->scenario), std::move(file->expect)};
}

}  // namespace

std::vector<std::string> Worlds() {
  return {kClusterWorld, kNamesWorld,  kHttpWorld,   kUpdatesWorld,
          kRaceWorld,    kRejoinWorld, kActorsWorld, kRecordsWorld};
}

std::string WhyNotDrawn(std::string_view world,
                        const sim::SeedOptions& options) {
  if (world == kClusterWorld) return "";
  if (world == kRejoinWorld &&
      (options.nodes.has_value() || options.profile != sim::Profile::kAll ||
       options.seconds != sim::SeedOptions().seconds)) {
    return "--world=rejoin does not take --nodes, --profile or --seconds";
  }
  if (options.operations_per_second.has_value() || options.standard ||
      options.crash_points.has_value() || options.disk_life.has_value()) {
    return "--operations, --standard, --crash_points and --disk_life need "
           "--world=cluster";
  }
  // These profiles depend on the clients of the cluster world.
  for (const sim::Profile profile :
       {sim::Profile::kQuiet, sim::Profile::kLeases, sim::Profile::kCorners,
        sim::Profile::kAccounts, sim::Profile::kDegraded}) {
    if (options.profile != profile) continue;
    return "--profile=" + std::string(sim::ToString(profile)) +
           " needs --world=cluster";
  }
  return "";
}

AnyScenario Draw(std::string_view world, const sim::SeedOptions& options) {
  if (world == kNamesWorld) return sim::DrawNameScenario(options);
  if (world == kHttpWorld) return sim::DrawHttpScenario(options);
  if (world == kRecordsWorld) return sim::DrawRecordScenario(options);
  if (world == kUpdatesWorld) return sim::DrawUpdateScenario(options);
  if (world == kActorsWorld) return sim::DrawActorScenario(options);
  if (world == kRaceWorld) return sim::DrawRace(options);
  return sim::ScenarioOf(options);
}

const sim::Scenario& BaseOf(const AnyScenario& scenario) {
  return std::visit([](const auto& one) -> const sim::Scenario& { return one; },
                    scenario);
}

AnyScenario WithSeed(AnyScenario scenario, uint64_t seed) {
  std::visit([seed](sim::Scenario& base) { base.seed = seed; }, scenario);
  return scenario;
}

sim::SimulationResult SimulateAny(const AnyScenario& scenario,
                                  const sim::Observers& observers) {
  if (const auto* names = std::get_if<sim::NameScenario>(&scenario)) {
    return sim::SimulateNames(*names, observers);
  }
  return sim::Simulate(BaseOf(scenario), observers);
}

std::string ToText(const AnyScenarioFile& file) {
  std::string text = std::visit(
      [](const auto& one) { return sim::ToText(one); }, file.scenario);
  if (file.expect.has_value()) {
    text += "expect " + sim::ToString(*file.expect) + "\n";
  }
  return text;
}

absl::StatusOr<AnyScenarioFile> ParseAnyScenario(std::string_view text) {
  return sim::IsNameScenario(text) ? AsAnyFile(sim::ParseNameScenario(text))
                                   : AsAnyFile(sim::ParseScenario(text));
}

}  // namespace raregistry::tools
