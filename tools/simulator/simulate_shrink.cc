#include "tools/simulator/simulate_shrink.h"

#include <sys/resource.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <functional>

#include "absl/strings/str_cat.h"
#include "registry/text/json.h"
#include "sim/scenario/scenario_edit.h"
#include "sim/simulation.h"
#include "tools/common/caller_path.h"
#include "tools/simulator/outcomes.h"
#include "tools/simulator/progress.h"
#include "tools/simulator/simulate_report.h"

namespace raregistry::tools {
namespace {

using registry::JsonWriter;

// A candidate that takes longer turns in a circle.
constexpr unsigned kPatienceSeconds = 20;

constexpr size_t kScenarioBytesMax = size_t{256} << 20;

volatile std::sig_atomic_t interrupted = 0;

// Of this process and of those that it has waited for.
int64_t CpuMicros() {
  int64_t sum = 0;
  for (const int who : {RUSAGE_SELF, RUSAGE_CHILDREN}) {
    rusage usage;
    getrusage(who, &usage);
    for (const timeval& time : {usage.ru_utime, usage.ru_stime}) {
      sum += int64_t{time.tv_sec} * 1'000'000 + time.tv_usec;
    }
  }
  return sum;
}

// The counter with which a worker reports that the expectation has failed.
constexpr char kExpectationFailed[] = "expectation_failed";

// Runs a scenario in a process of its own, so that a CHECK that fails is an
// outcome like others. `expectation` and `missed` may be null.
SweepResult SweepAlone(const sim::Scenario& scenario,
                       const FailedExpectation* expectation, size_t* missed) {
  // Not sealed: a process for each of hundreds of runs.
  SweepOptions options{.patience_seconds = kPatienceSeconds, .sealed = false};
  options.simulate = [&](const sim::SeedOptions&) {
    // What a CHECK says is in the outcome.
    if (!std::freopen("/dev/null", "w", stderr)) return sim::SimulationResult();
    if (expectation == nullptr) return sim::Simulate(scenario);
    const SimulatedRun run(scenario);
    sim::SimulationResult result = run.result();
    result.counts.emplace_back(kExpectationFailed, expectation->FailsIn(run));
    return result;
  };
  options.on_strike = [missed](uint64_t, const sim::Strike& strike) {
    if (missed != nullptr) *missed += !strike.problem.empty();
  };
  return Sweep(options, nullptr);
}

sim::Outcome RunAlone(const FailedExpectation* expectation,
                      const sim::Scenario& scenario) {
  if (expectation != nullptr && !expectation->AppliesTo(scenario)) return {};
  size_t missed = 0;
  const SweepResult result = SweepAlone(scenario, expectation, &missed);
  sim::Verdict verdict = VerdictOf(result);
  if (verdict.ok() && result.CountOf(kExpectationFailed) > 0) {
    verdict = {std::string(kExpectationKind), expectation->kind()};
  }
  return {.verdict = verdict,
          .events = sim::CostOf(result.events, result.counts),
          .end_us = result.simulated_us,
          .missed = missed};
}

sim::Shrunk ShrinkWithProgress(const sim::Scenario& failing,
                               const sim::RunScenario& run) {
  Progress progress;
  const auto show = [&progress](const sim::Shrunk& best) {
    progress.Show(absl::StrCat("shrinking: ", sim::FaultsOf(best.scenario),
                               " faults and ", best.scenario.operations.size(),
                               " operations after ", best.runs,
                               " runs; Ctrl-C keeps this"));
    return interrupted == 0;
  };
  return sim::Shrink(failing, run, {.on_progress = show});
}

// The number of steps that a scenario enables, if it lists them.
std::optional<uint64_t> ListedSteps(const sim::Scenario& scenario) {
  if (!scenario.steps.has_value()) return std::nullopt;
  return sim::CountSteps(*scenario.steps);
}

std::string StepsText(const ShrinkReport& report) {
  const std::optional<uint64_t> steps = ListedSteps(report.file.scenario);
  if (!steps.has_value()) return "";
  std::string text = ", " + std::to_string(*steps) + " steps";
  if (!report.steps_before.has_value()) return text;
  return text + " (of " + std::to_string(*report.steps_before) + ")";
}

}  // namespace

absl::StatusOr<sim::ScenarioFile> ReadScenario(const std::string& file) {
  std::ifstream in(CallerPath(file), std::ios::binary);
  std::string text;
  for (char block[4096]; in && text.size() <= kScenarioBytesMax;) {
    in.read(block, sizeof block);
    text.append(block, static_cast<size_t>(in.gcount()));
  }
  if (!in.eof()) {
    return absl::NotFoundError(
        "cannot read " + file + ": " +
        (in ? "it is larger than 256 MiB" : std::strerror(errno)));
  }
  absl::StatusOr<sim::ScenarioFile> scenario =
      sim::ParseScenario(text, CheckCondition);
  if (scenario.ok()) return scenario;
  return absl::InvalidArgumentError(file + ": " +
                                    std::string(scenario.status().message()));
}

absl::Status WriteScenario(const std::string& file,
                           const sim::ScenarioFile& scenario) {
  std::ofstream out(CallerPath(file), std::ios::binary);
  out << ToText(scenario);
  out.close();
  if (out) return absl::OkStatus();
  return absl::UnavailableError("cannot write " + file);
}

sim::Verdict VerdictOf(const SweepResult& result) {
  if (result.failures.empty()) return {};
  const SweepFailure& failure = result.failures.front();
  const size_t check = failure.text.find(": CHECK failed");
  if (failure.kind != "crash" || check == std::string::npos) {
    return {failure.kind, failure.checker};
  }
  const std::string place = failure.text.substr(0, check);
  const size_t slash = place.rfind('/');
  return {failure.kind,
          slash == std::string::npos ? place : place.substr(slash + 1)};
}

int ExitCodeOf(const sim::Verdict& expected, const SweepResult& result) {
  const sim::Verdict verdict = VerdictOf(result);
  if (verdict == expected) return 0;
  std::fprintf(stderr, "expected %s, but it was %s\n",
               sim::ToString(expected).c_str(), sim::ToString(verdict).c_str());
  return verdict.ok() ? kExitUnexpected : ExitCode(result.failures);
}

absl::StatusOr<ShrinkReport> ShrinkFailure(
    sim::Scenario failing, const FailedExpectation* expectation) {
  if (expectation == nullptr) {
    for (sim::TimedOperation& one : failing.operations) one.result.reset();
  }
  // The workers inherit the handler, so a Ctrl-C does not look like a crash.
  for (const int number : {SIGINT, SIGTERM}) {
    std::signal(number, [](int) { interrupted = 1; });
  }
  const sim::RunScenario run = std::bind_front(RunAlone, expectation);
  if (run(failing).verdict.ok()) {
    return absl::FailedPreconditionError(
        "it does not fail when it is run alone: what failed depends on more "
        "than the scenario");
  }
  const int64_t before_us = CpuMicros();
  const sim::Shrunk shrunk = ShrinkWithProgress(failing, run);
  sim::ScenarioFile file{{}, shrunk.verdict};
  if (expectation != nullptr) file = expectation->file();
  file.scenario = shrunk.scenario;
  ShrinkReport report{.file = std::move(file),
                      .verdict = shrunk.verdict,
                      .runs = shrunk.runs,
                      .gave_up = shrunk.gave_up};
  report.cpu_us = CpuMicros() - before_us;
  report.faults_before = sim::FaultsOf(failing);
  report.operations_before = failing.operations.size();
  if (!failing.workloads.empty()) {
    const SweepResult first = SweepAlone(failing, nullptr, nullptr);
    if (first.events > 0) report.steps_before = first.operations_min;
  }
  const absl::StatusOr<sim::ScenarioFile> read =
      sim::ParseScenario(ToText(report.file));
  report.fails_alone =
      read.ok() && run(read->scenario).verdict == report.verdict;
  return report;
}

std::string ToText(const ShrinkReport& report, const std::string& out) {
  char counts[256];
  std::snprintf(
      counts, sizeof counts,
      "# %zu faults (of %zu), %zu operations (of %zu)%s; %llu runs, %lld.%lld "
      "CPU seconds%s\n",
      sim::FaultsOf(report.file.scenario), report.faults_before,
      report.file.scenario.operations.size(), report.operations_before,
      StepsText(report).c_str(), static_cast<unsigned long long>(report.runs),
      static_cast<long long>(report.cpu_us / 1'000'000),
      static_cast<long long>(report.cpu_us / 100'000 % 10),
      report.gave_up ? "; stopped early, and --shrink can continue" : "");
  std::string text = ToText(report.file) + counts;
  if (!report.fails_alone) {
    text +=
        "# it does not fail like that when it is run alone: a bug of ours\n";
  }
  if (out.empty()) return text + "# --scenario_out=FILE saves this scenario\n";
  return text + "read it: " + ScenarioCommand(out) +
         " --story --html=run.html\n";
}

std::string ToJson(const ShrinkReport& report) {
  JsonWriter json;
  json.BeginObject();
  json.Key("kind").Text(report.verdict.kind);
  json.Key("checker").Text(report.verdict.checker);
  json.Key("faults_before").Unsigned(report.faults_before);
  json.Key("faults").Unsigned(sim::FaultsOf(report.file.scenario));
  json.Key("operations_before").Unsigned(report.operations_before);
  json.Key("operations").Unsigned(report.file.scenario.operations.size());
  if (report.steps_before.has_value()) {
    json.Key("steps_before").Unsigned(*report.steps_before);
  }
  if (const std::optional<uint64_t> steps = ListedSteps(report.file.scenario)) {
    json.Key("steps").Unsigned(*steps);
  }
  json.Key("runs").Unsigned(report.runs);
  json.Key("cpu_ms").Number(report.cpu_us / 1000);
  json.Key("gave_up").Bool(report.gave_up);
  json.Key("fails_alone").Bool(report.fails_alone);
  json.Key("scenario").Text(ToText(report.file));
  json.EndObject();
  return json.Take();
}

}  // namespace raregistry::tools
