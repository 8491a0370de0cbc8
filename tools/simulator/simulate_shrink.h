// Scenarios that are written: run, judged by what they expect, and made from a
// failing one that is shrunk.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_SHRINK_H_
#define RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_SHRINK_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "sim/scenario/scenario_text.h"
#include "sim/shrink.h"
#include "tools/simulator/failed_expectation.h"
#include "tools/sweep/simulate_sweep.h"

namespace raregistry::tools {

// Files are named as the caller sees them. Errors name the file, and its line.
absl::StatusOr<sim::ScenarioFile> ReadScenario(const std::string& file);
absl::Status WriteScenario(const std::string& file,
                           const sim::ScenarioFile& scenario);

// How the one run of a sweep has ended. A CHECK that failed goes by its place:
// "crash raft.cc:12".
sim::Verdict VerdictOf(const SweepResult& result);

// Tells stderr how the run has ended if that is not what was expected. 0 if it
// was, else the code of the failure, or kExitUnexpected if there was none.
int ExitCodeOf(const sim::Verdict& expected, const SweepResult& result);

struct ShrinkReport {
  sim::ScenarioFile file;  // has the violation, or the unmet expectation
  sim::Verdict verdict;
  uint64_t runs = 0;
  bool gave_up = false;
  size_t faults_before = 0;
  size_t operations_before = 0;
  // The steps that actors took; absent if the world has none or the run
  // crashed.
  std::optional<uint64_t> steps_before;
  int64_t cpu_us = 0;
  // What was written and read again fails in the same way, run alone.
  bool fails_alone = false;
};
// FailedPrecondition if `failing` does not fail in a process of its own.
// It must violate a rule, unless `expectation` is given.
absl::StatusOr<ShrinkReport> ShrinkFailure(
    sim::Scenario failing, const FailedExpectation* expectation);
// For people, with the command that repeats it; `out`: where the scenario is
// written to, or empty.
std::string ToText(const ShrinkReport& report, const std::string& out);
std::string ToJson(const ShrinkReport& report);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_SHRINK_H_
