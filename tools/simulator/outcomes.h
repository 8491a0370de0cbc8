// Judges a run by the lines `expect seen`, `expect never` and
// `expect write_gap` of its scenario, and by the `result` of its `op` lines.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_OUTCOMES_H_
#define RAREGISTRY_TOOLS_SIMULATOR_OUTCOMES_H_

#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "sim/scenario/scenario_text.h"
#include "tools/simulator/simulated_run.h"
#include "tools/sweep/simulate_sweep.h"

namespace raregistry::tools {

// Refuses a condition that is malformed, and common mistakes with which `never`
// would always pass.
absl::Status CheckCondition(const sim::Expectation& expectation,
                            const sim::WorldConfig& config);

struct UnmetExpectation {
  // The `expect` line, or the position of the operation.
  std::variant<sim::Expectation, size_t> line;
  raft::Time at;  // where the page opens
  std::string text;
  bool judged = true;  // False if the run cannot tell whether it is met.

  // "seen", "never", "write_gap" or "result".
  std::string kind() const;
};

// The conditions must have passed CheckCondition. The result is in the order of
// time.
std::vector<UnmetExpectation> JudgeOutcomes(
    const std::vector<sim::Expectation>& expected, const SimulatedRun& run);

// What the client of the scenario's operation at `position` got, if anything.
std::optional<registry::Error> ResultOf(const SimulatedRun& run,
                                        size_t position);

// The form that AnnotatedRun reads.
std::string NotesOf(const std::vector<UnmetExpectation>& unmet);

struct OutcomeVerdict {
  std::vector<SweepFailure> failures;
  std::string seen;  // a line about the `seen` expectations, if they were met
};

// Judges the seeds of `sweep` for which `scenario_of` returns a scenario.
// Unless `strict` is set, it is enough that one seed meets all `seen`
// expectations.
OutcomeVerdict JudgeSeeds(
    const sim::ScenarioFile& file, const SweepOptions& sweep, bool strict,
    const std::function<std::optional<sim::Scenario>(uint64_t)>& scenario_of);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_OUTCOMES_H_
