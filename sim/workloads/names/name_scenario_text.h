// A NameScenario as text. It has the lines of sim/scenario/scenario_text.h, and
// two more kinds:
//
//   names programs=2 operators=yes     NameWorldOptions; this line is required
//   steps 4 action 3,7..9              enables these steps of process 4
//   steps none                         enables no step
//
// Without a `steps` line every step is enabled.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SCENARIO_TEXT_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SCENARIO_TEXT_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "sim/scenario/scenario_text.h"
#include "sim/workloads/names/name_scenario.h"

namespace raregistry::sim {

struct NameScenarioFile {
  NameScenario scenario;
  std::optional<Verdict> expect;
};

std::string ToText(const NameScenario& scenario);

// Whether the text has a `names` line.
bool IsNameScenario(std::string_view text);
// InvalidArgument names the line, or says why Validate refuses the scenario.
absl::StatusOr<NameScenarioFile> ParseNameScenario(std::string_view text);

// Refuses a scenario that the world cannot run, or in which a correct product
// would break a rule.
absl::Status Validate(const NameScenario& scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SCENARIO_TEXT_H_
