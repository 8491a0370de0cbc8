// A `random` line of a scenario file asks each seed for further faults:
//   random Kill,network except=Flap count=10 from=2s until=6s
#ifndef RAREGISTRY_SIM_SCENARIO_RANDOM_FAULTS_H_
#define RAREGISTRY_SIM_SCENARIO_RANDOM_FAULTS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

struct RandomFaults {
  // Each name is that of a fault or a family, or `all`.
  std::vector<std::string> kinds;
  std::vector<std::string> except = {};
  uint32_t count = 5;
  int64_t from_us = 1'000'000;
  std::optional<int64_t> until_us = {};  // by default, the heal
  bool operator==(const RandomFaults&) const = default;
};

// `words` follow the verb.
absl::Status ReadRandomFaults(const std::vector<Word>& words,
                              RandomFaults* random);
std::string ToText(const RandomFaults& random);

// The heal of a file that has no `heal` line, and whose run has this length.
int64_t ImpliedHealUs(const RandomFaults& random, int64_t length_us);
// Why the line cannot add faults to the scenario, or an empty string.
std::string WhyNoRandomFaults(const Scenario& scenario,
                              const RandomFaults& random);

// Adds the faults of the scenario's seed. Returns the new number of each fault
// that the scenario had before (see FaultPlan::at).
std::vector<size_t> AddRandomFaults(const std::vector<RandomFaults>& lines,
                                    Scenario* scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_RANDOM_FAULTS_H_
