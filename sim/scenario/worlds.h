// The values of `--world`. Each is a preset that draws a scenario from a seed.
#ifndef RAREGISTRY_SIM_SCENARIO_WORLDS_H_
#define RAREGISTRY_SIM_SCENARIO_WORLDS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/scenario/parts.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

inline constexpr char kClusterWorld[] = "cluster";
inline constexpr char kMixedWorld[] = "mixed";

struct WorldKind {
  using Addition = void (*)(const SeedOptions&, Scenario*);

  std::string_view name;
  Scenario (*base)(const SeedOptions&);
  std::vector<Addition> then = {};  // applied to the base in this order
  std::vector<Profile> without;     // the profiles that it does not have
  // A sweep with such a profile must exercise these rules, or these groups of
  // rules/README.md. All other rules belong to `cluster` with Profile::kAll.
  std::vector<std::pair<Profile, const char*>> required_rules = {};
  // Returns the scenario of a seed that skips `base` and `then`.
  std::optional<Scenario> (*instead)(const SeedOptions&) = nullptr;
  uint32_t nodes_max = UINT32_MAX;
  bool has_programs = true;
  bool requires_pairs = false;  // of each workload with each family of faults

  bool Has(Profile profile) const {
    return std::ranges::count(without, profile) == 0;
  }
};
const std::vector<WorldKind>& WorldKinds();
const WorldKind& KindOfWorld(std::string_view name);  // It must exist.
std::vector<std::string> Worlds();

// Returns why the world does not take these options, or an empty text.
std::string WhyNotDrawn(std::string_view world, const SeedOptions& options);
Scenario DrawWorld(std::string_view world, const SeedOptions& options);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_WORLDS_H_
