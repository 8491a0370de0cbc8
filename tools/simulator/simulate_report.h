// What is said of a sweep to people: a summary, and of each failure the line
// that repeats it. To programs: sweep_record.h.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_REPORT_H_
#define RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_REPORT_H_

#include <set>
#include <string>
#include <utility>

#include "tools/sweep/sweep_record.h"

namespace raregistry::tools {

// These print to stdout. `faults` has the lines of a FaultReport, or is empty.
void PrintSummary(const SweepRecord& record, const std::string& faults);
void PrintCounters(const SweepResult& result);
// Which workloads met which faults, and what never happened.
void PrintCoverage(const SweepResult& result);

// The number of elections, and the outage `gap` unless it is empty.
std::string OutcomeText(uint64_t elections, const sim::WriteGap& gap);

// A line about the requests that failed, or nothing. Errors that suggest a
// typing mistake come first.
std::string RefusedText(const SweepResult& result);

// A line if `config leader` did not hold, or nothing.
std::string MissedLeaderText(const SweepResult& result);

// The command that runs a scenario file, quoted for a shell.
std::string ScenarioCommand(const std::string& file);

// Prints failures to stderr, each with the command that repeats it. The first
// failure of a rule also gets its explanation.
class FailurePrinter {
 public:
  // `flags` are those of the sweep's runs. `scenario` is the file that was run
  // instead, or empty. With `advise`, the printer suggests the next command.
  FailurePrinter(std::string flags, std::string scenario, bool advise)
      : flags_(std::move(flags)),
        scenario_(std::move(scenario)),
        advise_(advise) {}

  void Print(const SweepFailure& failure);

 private:
  const std::string flags_;
  const std::string scenario_;
  const bool advise_;
  std::set<std::string> explained_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_REPORT_H_
