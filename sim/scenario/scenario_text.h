// Converts scenarios to and from text. docs/fault-suites.md has the format.
#ifndef RAREGISTRY_SIM_SCENARIO_SCENARIO_TEXT_H_
#define RAREGISTRY_SIM_SCENARIO_SCENARIO_TEXT_H_

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "sim/scenario/expectation.h"
#include "sim/scenario/random_faults.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// How a run ends: well, or with a first violation. Two failures are the same
// bug if their verdicts are equal.
struct Verdict {
  std::string kind;     // of sim::Violation; empty: nothing was wrong
  std::string checker;  // of a CHECK: FILE:LINE
  bool ok() const { return kind.empty(); }
  bool operator==(const Verdict&) const = default;
};
// "ok", or "KIND CHECKER".
std::string ToString(const Verdict& verdict);

struct ScenarioFile {
  Scenario scenario;
  std::optional<Verdict> expect;
  std::vector<Expectation> outcomes = {};
  std::vector<RandomFaults> random = {};  // see AddRandomFaults
  bool operator==(const ScenarioFile&) const = default;
};

// What is read again is equal.
std::string ToText(const Scenario& scenario);
std::string ToText(const ScenarioFile& file);
// One line of it: "Crash victim=leader down=300ms".
std::string ToText(const Fault& fault, uint32_t nodes);
// What follows the time in an `op` line.
std::string ToText(const TimedOperation& operation);
// The names of all fields of a fault, with their choices: "way=both|out|in".
std::vector<std::string> FieldsOf(const Fault& fault);

// InvalidArgument names the line and the reason, also if the scenario cannot
// run as written. `check_condition` validates each expected condition.
using CheckCondition =
    std::function<absl::Status(const Expectation&, const WorldConfig&)>;
absl::StatusOr<ScenarioFile> ParseScenario(
    std::string_view text, const CheckCondition& check_condition = nullptr);

// False if a fault or operation comes too late, or has a missing target.
bool RunsAsWritten(const Scenario& scenario);

// InvalidArgument for what no world can be made of: no nodes, a link of a
// process that is not there, a time before the start.
absl::Status Validate(const Scenario& scenario);

// As a scenario is to be: faults and operations by time, equal times as they
// stand.
void SortByTime(Scenario* scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_SCENARIO_TEXT_H_
