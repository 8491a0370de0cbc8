#include "tools/simulator/simulate_report.h"

#include <cstdio>
#include <map>

namespace raregistry::tools {
namespace {

// Prints a line for each workload, with its number of runs under each fault.
void PrintPairs(const SweepResult& result) {
  std::map<std::string, std::string> lines;
  for (const auto* counts : {&result.faults, &result.counts}) {
    for (const auto& [name, runs] : *counts) {
      const size_t plus = name.find('+');
      if (plus == name.npos || runs == 0) continue;
      std::string& line = lines[name.substr(0, plus)];
      line += (line.empty() ? "" : ", ") + name.substr(plus + 1) + " " +
              std::to_string(runs);
    }
  }
  for (const auto& [workload, line] : lines) {
    std::printf("  %s under: %s\n", workload.c_str(), line.c_str());
  }
}

}  // namespace

void PrintSummary(const SweepResult& result, bool details) {
  std::printf(
      "%llu runs, %llu failed; %llu events in %lld simulated and %lld CPU "
      "seconds; %llu runs lost a leader or unsynced bytes; digest %016llx\n",
      static_cast<unsigned long long>(result.runs),
      static_cast<unsigned long long>(FailedRuns(result.failures)),
      static_cast<unsigned long long>(result.events),
      static_cast<long long>(result.simulated_us / 1'000'000),
      static_cast<long long>((result.cpu_us + 999'999) / 1'000'000),
      static_cast<unsigned long long>(result.runs_hurt),
      static_cast<unsigned long long>(result.digest));
  if (!result.unsealed.empty()) {
    std::printf("  not sealed: %s\n", result.unsealed.c_str());
  }
  if (details) {
    for (const auto* counts : {&result.faults, &result.counts}) {
      for (const auto& [name, value] : *counts) {
        std::printf("  %-32s %llu\n", name.c_str(),
                    static_cast<unsigned long long>(value));
      }
    }
    return;
  }
  PrintPairs(result);
  for (const std::string& name : FaultsWithoutEffect(result)) {
    std::printf("  never happened: %s\n", name.c_str());
  }
  for (const std::string& name : ProbesNeverFired(result)) {
    std::printf("  never seen: %s\n", name.c_str());
  }
}

void PrintFailure(const SweepFailure& failure, const std::string& options,
                  const std::string& scenario) {
  const std::string command =
      scenario.empty()
          ? ReproduceLine(failure.seed, options)
          : "reproduce: ./bazelw run //tools:simulate -- --scenario=" +
                scenario + " --seed=" + std::to_string(failure.seed);
  const char* const advice =
      "--html=FILE: the run as a page to look at; --shrink: the smallest "
      "scenario that fails like it";
  std::fprintf(stderr, "seed %llu: %s, %s: %s\n%s\n(%s)\n",
               static_cast<unsigned long long>(failure.seed),
               failure.kind.c_str(), failure.checker.c_str(),
               failure.text.c_str(), command.c_str(), advice);
}

}  // namespace raregistry::tools
