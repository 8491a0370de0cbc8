// Explore: runs the seeds on all cores, and shrinks the first failure.
#include <dlfcn.h>
#include <poll.h>
#include <raregistry/simulation.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "raft/base/digest.h"
#include "sim/reduce.h"
#include "tools/app_simulation/deployment.h"
#include "tools/app_simulation/draw_faults.h"
#include "tools/app_simulation/report.h"
#include "tools/app_simulation/run.h"
#include "tools/app_simulation/stop_notice.h"

namespace raregistry::tools::app {
namespace {

using simulation::Report;
using simulation::internal::Application;
using simulation::internal::Tools;

constexpr int kNodesMax = 7;
// Shrinking gives up after this much simulated time.
constexpr int64_t kShrinkBudget = 2'500 * kSecond;
// A fault may be needed only for the luck of one seed.
constexpr uint64_t kOtherSeeds = 3;
constexpr uint32_t kOtherMoments = 8;
// With more faults than this, the following seeds may have a simpler failure.
constexpr size_t kFewFaults = 3;
constexpr uint64_t kFollowingSeeds = 25;
// One passed run of this many is repeated.
constexpr int kRepeatPeriod = 25;
constexpr char kNotSimulated[] =
    " went differently. The code depends on something that is not simulated, "
    "such as the order of addresses, a hash table with a random seed, or a "
    "file.\n";

// Other tracers, such as strace, would not survive the trap at the failure.
bool IsDebugged() {
  constexpr std::string_view kField = "TracerPid:\t";
  const std::string status = ReadFileText("/proc/self/status");
  const size_t at = status.find(kField);
  if (at == status.npos) {
    return false;
  }
  const std::string name = ReadFileText(
      "/proc/" + std::to_string(std::atoi(&status[at + kField.size()])) +
      "/comm");
  return name.find("gdb") != name.npos || name.starts_with("lldb") ||
         name == "rr\n";
}

int AllowedCores() {
  cpu_set_t allowed;
  return sched_getaffinity(0, sizeof allowed, &allowed) == 0
             ? CPU_COUNT(&allowed)
             : 1;
}

bool HasOtherThreads() {
  std::error_code error;
  const std::filesystem::directory_iterator threads("/proc/self/task", error);
  return std::distance(begin(threads), end(threads)) > 1;
}

// Whether an argument keeps Catch2 from printing failures as they occur.
bool HasCatchReporter() {
  std::istringstream arguments(ReadFileText("/proc/self/cmdline"));
  for (std::string word; std::getline(arguments, word, '\0');) {
    if (word.starts_with("-r") || word.starts_with("--reporter") ||
        word.starts_with("-o") || word == "--out" ||
        word.starts_with("--out=")) {
      return true;
    }
  }
  return false;
}

// Applies the environment. Returns an empty string, or what is wrong.
std::string Complete(simulation::Options* options) {
  const char* scenario = getenv("RAREGISTRY_SCENARIO");
  if (scenario != nullptr && scenario[0] != '\0') {
    options->scenario = scenario;
  }
  const char* seeds = getenv("RAREGISTRY_SEEDS");
  if (seeds != nullptr && seeds[0] != '\0') {
    char* end = nullptr;
    const uint64_t first = strtoull(seeds, &end, 10);
    const uint64_t last = std::string_view(end).starts_with("..")
                              ? strtoull(end + 2, &end, 10)
                              : first;
    if (*end != '\0' || seeds[0] == '-' || last < first ||
        last - first >= INT_MAX) {
      return "RAREGISTRY_SEEDS must be a seed, or a range such as 1..1000";
    }
    options->first_seed = first;
    options->seeds = static_cast<int>(last - first + 1);
  }
  if (options->nodes < 1 || options->nodes > kNodesMax) {
    return "Options::nodes must be from 1 to 7";
  }
  if (options->seeds < 1 || options->jobs < 0) {
    return "Options::seeds must be positive, and Options::jobs not negative";
  }
  if (dlsym(RTLD_DEFAULT, "__tsan_init") != nullptr) {
    return "the simulation does not work under ThreadSanitizer";
  }
  if (HasStaticJemalloc()) {
    return "the simulation needs jemalloc as a shared library, or none";
  }
  return "";
}

class Explorer {
 public:
  // With `kept`, the runs are its variants.
  Explorer(const simulation::Options* options, const Application* application,
           const Tools* tools, std::optional<Scenario> kept)
      : options_(options),
        settings_{.options = options,
                  .application = application,
                  .tools = tools,
                  .core = std::max(sched_getcpu(), 0),
                  .lacks_threads = HasOtherThreads()},
        kept_(std::move(kept)) {}
  ~Explorer() { Show(""); }

  // Runs the scenario of RAREGISTRY_SCENARIO once, and prints its output.
  Report Repeat(const Scenario& scenario);
  Report Search();

 private:
  struct Job {
    std::unique_ptr<Run> run;
    int core;
  };

  RunSettings SettingsFor(Scenario scenario) const {
    RunSettings settings = settings_;
    settings.scenario = std::move(scenario);
    return settings;
  }
  // The jobs after the last seed repeat a sample of the seeds.
  RunSettings SettingsOfJob(int64_t job) const;
  void ShowRunning(const std::deque<Job>& started) const;
  // Returns the failed run with the lowest seed, or nullptr.
  std::unique_ptr<Run> RunSeeds();
  bool Count(Run* run);
  void CompareWithFirstRun(Run* again, size_t sample);
  void DescribeSkippedFaults(const Scenario& scenario);
  void DescribeSuccess();
  size_t FaultCount() const { return failed_->scenario().faults.size(); }
  Scenario Without(size_t begin, size_t end) const;
  std::unique_ptr<Run> Reproduce(Scenario candidate);
  bool Try(Scenario candidate);
  void RemoveFaults();
  void RemoveConditions();
  void Shrink();
  void CheckRepetition();
  void Show(const std::string& progress) const;

  const simulation::Options* const options_;
  const RunSettings settings_;
  const std::optional<Scenario> kept_;
  const bool on_terminal_ = isatty(STDERR_FILENO) != 0;
  const StopNotice stop_notice_;
  Report report_;
  Evidence evidence_;
  std::vector<uint64_t> sampled_digests_;
  std::string repetition_warning_;
  std::unique_ptr<Run> failed_;
  int64_t shrink_time_ = 0;
};

void Explorer::Show(const std::string& progress) const {
  if (on_terminal_) {
    std::fprintf(stderr, "\r%s\x1b[K", progress.c_str());
  }
}

RunSettings Explorer::SettingsOfJob(int64_t job) const {
  const bool again = job >= options_->seeds;
  const uint64_t index = again ? (job - options_->seeds) * kRepeatPeriod : job;
  RunSettings settings = SettingsFor(
      kept_.has_value()
          ? VariantOf(*kept_, index == 0 ? 0 : options_->first_seed - 1 + index)
          : DrawScenario(options_->first_seed + index, *options_));
  settings.shuffles_heap = again;
  return settings;
}

void Explorer::ShowRunning(const std::deque<Job>& started) const {
  Show("simulating: " + std::to_string(report_.passed) + " of " +
       std::to_string(options_->seeds) + " seeds have passed");
  std::string notice = "\nThe simulation was stopped while running:\n";
  for (const Job& job : started) {
    const Scenario& scenario = job.run->scenario();
    if (job.run->descriptor() >= 0) {
      notice +=
          kept_.has_value()
              ? "    RAREGISTRY_SCENARIO='" + ToText(scenario) + "'\n"
              : absl::StrCat("    RAREGISTRY_SEEDS=", scenario.seed, "\n");
    }
  }
  stop_notice_.Set(notice);
}

// Returns whether the run has passed.
bool Explorer::Count(Run* run) {
  const Outcome& outcome = run->Wait();
  report_.digest = raft::Mix(report_.digest, outcome.digest);
  if (!outcome.rule.empty()) {
    return false;
  }
  if (report_.passed++ % kRepeatPeriod == 0) {
    sampled_digests_.push_back(outcome.digest);
  }
  report_.simulated += simulation::Duration(outcome.at_us);
  evidence_.AddRun(outcome.evidence, run->scenario().seed);
  return true;
}

// Even a failure is only a warning, because the first run may have caused it.
void Explorer::CompareWithFirstRun(Run* again, size_t sample) {
  const Outcome& outcome = again->Wait();
  if (repetition_warning_.empty() &&
      (!outcome.rule.empty() || outcome.digest != sampled_digests_[sample])) {
    repetition_warning_ = absl::StrCat("Warning: a second run of seed ",
                                       again->scenario().seed, kNotSimulated);
  }
}

// Runs count in the order of their seeds, so that the report does not depend on
// which process ends first.
std::unique_ptr<Run> Explorer::RunSeeds() {
  const int64_t seeds = options_->seeds;
  const int64_t total = seeds + (seeds + kRepeatPeriod - 1) / kRepeatPeriod;
  const int jobs = options_->jobs > 0 ? options_->jobs : AllowedCores();
  std::vector<int> free_cores;
  for (int i = 0; i < std::min<int64_t>(jobs, seeds); ++i) {
    free_cores.push_back(settings_.core + i);
  }
  std::deque<Job> started;
  for (int64_t next = 0, done = 0; done < total;) {
    for (; next < (done < seeds ? seeds : total) && !free_cores.empty() &&
           std::cmp_less(started.size(), 4 * int64_t{jobs});
         ++next) {
      RunSettings settings = SettingsOfJob(next);
      settings.core = free_cores.back();
      free_cores.pop_back();
      started.push_back({std::make_unique<Run>(settings), settings.core});
    }
    ShowRunning(started);
    std::vector<pollfd> pipes;
    for (const Job& job : started) {
      pipes.push_back({job.run->descriptor(), POLLIN});
    }
    poll(pipes.data(), pipes.size(), pipes[0].fd < 0 ? 0 : -1);
    for (size_t i = 0; i < pipes.size(); ++i) {
      if (pipes[i].revents != 0) {
        started[i].run->Wait();
        free_cores.push_back(started[i].core);
      }
    }
    for (; !started.empty() && started[0].run->descriptor() < 0;
         started.pop_front(), ++done) {
      if (done >= seeds) {
        CompareWithFirstRun(started[0].run.get(), done - seeds);
      } else if (!Count(started[0].run.get())) {
        return std::move(started[0].run);
      }
    }
  }
  return nullptr;
}

// Generated scenarios may have overlapping faults, and get only a warning. So
// do those that were written for release 1.5.
void Explorer::DescribeSkippedFaults(const Scenario& scenario) {
  const auto describe = [this](const std::string& fault, int64_t runs,
                               const std::string& reason, bool generated) {
    const std::string text =
        absl::StrCat("the scenario's `", fault, "` did not strike in ", runs,
                     " of ", report_.passed, " runs, because ", reason);
    if (runs == report_.passed && !generated && report_.failure.empty()) {
      report_.failure = text;
    } else if (runs > 0) {
      absl::StrAppend(&report_.remarks, "Warning: ", text, ".\n");
    }
  };
  for (size_t i = 0; i < scenario.faults.size(); ++i) {
    const Fault& fault = scenario.faults[i];
    const auto [runs, reason] = evidence_.SkipsOf(i);
    describe(ToText(fault), runs, reason, !fault.must_strike);
  }
  if (scenario.conditions.double_handlers &&
      !evidence_.HasFault(kDoubledHandlers)) {
    describe("double_handlers", report_.passed,
             "no program completed a durable Write during RunWithFaults",
             scenario.has_seed);
  }
  if (scenario.conditions.late_messages &&
      !evidence_.HasFault(kMessageDelays)) {
    describe("late_messages", report_.passed,
             "no program took a message between the faults of RunWithFaults",
             scenario.has_seed);
  }
}

void Explorer::DescribeSuccess() {
  report_.remarks =
      evidence_.Summary() + evidence_.Warnings() + repetition_warning_;
  if (kept_.has_value()) {
    DescribeSkippedFaults(*kept_);
  }
  if (report_.passed == 1) {
    return;
  }
  if (evidence_.has_faults() && evidence_.CountOfEffect(kLocksTaken) > 0 &&
      evidence_.CountOfEffect(kExpiredLeases) == 0) {
    report_.remarks += "Warning: no lease has expired, so no lock was lost.\n";
  }
  if (const auto labels = evidence_.LabelsThatNeverHeld();
      !labels.empty() && !kept_.has_value()) {
    report_.failure =
        absl::StrCat("World::Sometimes was true in none of ", report_.passed,
                     " runs: ", absl::StrJoin(labels, ", "));
  }
}

// Returns the candidate's run if it breaks the same rule, or else null.
std::unique_ptr<Run> Explorer::Reproduce(Scenario candidate) {
  if (shrink_time_ > kShrinkBudget) {
    return nullptr;
  }
  Show("shrinking seed " + std::to_string(failed_->scenario().seed) + ": " +
       std::to_string(FaultCount()) + " faults are left");
  stop_notice_.Set(
      "\nThe simulation was stopped while shrinking a failure:\n    "
      "RAREGISTRY_SCENARIO='" +
      ToText(failed_->scenario()) + "'\n");
  auto run = std::make_unique<Run>(SettingsFor(std::move(candidate)));
  shrink_time_ += std::max(run->Wait().at_us, kSecond);
  return run->Wait().rule == failed_->Wait().rule ? std::move(run) : nullptr;
}

// Keeps the candidate if it breaks the same rule with no more faults.
bool Explorer::Try(Scenario candidate) {
  std::unique_ptr<Run> run = Reproduce(std::move(candidate));
  if (run == nullptr || run->scenario().faults.size() > FaultCount()) {
    return false;
  }
  failed_ = std::move(run);
  return true;
}

Scenario Explorer::Without(size_t begin, size_t end) const {
  Scenario candidate = failed_->scenario();
  const auto first = candidate.faults.begin();
  candidate.faults.erase(first + static_cast<ptrdiff_t>(begin),
                         first + static_cast<ptrdiff_t>(end));
  return candidate;
}

void Explorer::RemoveFaults() {
  sim::ReduceList(
      [this] { return FaultCount(); },
      [this](size_t begin, size_t end) { return Try(Without(begin, end)); });
}

void Explorer::RemoveConditions() {
  for (bool Conditions::*condition :
       {&Conditions::split_sends, &Conditions::spurious_wakeups,
        &Conditions::clocks, &Conditions::double_handlers,
        &Conditions::late_messages}) {
    Scenario milder = failed_->scenario();
    bool removed = !std::exchange(milder.conditions.*condition, false);
    for (uint64_t i = 0; !removed && i <= kOtherSeeds; ++i) {
      removed = Try(VariantOf(milder, i));
    }
  }
}

void Explorer::Shrink() {
  const uint64_t seed = failed_->scenario().seed;
  RemoveFaults();
  for (uint64_t i = 1; i <= kFollowingSeeds && FaultCount() > kFewFaults; ++i) {
    // A failure that starts with more faults may end with fewer.
    if (auto other = Reproduce(DrawScenario(seed + i, *options_))) {
      std::swap(other, failed_);
      RemoveFaults();
      if (FaultCount() > other->scenario().faults.size()) {
        failed_ = std::move(other);
      }
    }
  }
  RemoveConditions();
  for (size_t i = FaultCount(); i-- > 0 && FaultCount() > 1;) {
    const Scenario fewer = Without(i, i + 1);
    bool removed = false;
    for (Scenario other = fewer;
         !removed && ++other.seed <= fewer.seed + kOtherSeeds;) {
      removed = Try(other);
    }
    // It may also have moved the moment at which the last fault strikes.
    Scenario moved = fewer;
    Fault& last = moved.faults.back();
    uint32_t& moment =
        last.after_calls > 0 ? last.after_calls : last.after_sends;
    for (moment = 1; !removed && moment <= kOtherMoments; ++moment) {
      removed = Try(moved);
    }
  }
}

void Explorer::CheckRepetition() {
  RunSettings settings = SettingsFor(failed_->scenario());
  settings.shuffles_heap = true;
  Run again(std::move(settings));
  const Outcome& first = failed_->Wait();
  if (again.Wait().digest != first.digest || again.Wait().rule != first.rule) {
    absl::StrAppend(&report_.remarks, "Warning: a second run of this scenario",
                    kNotSimulated);
  }
}

Report Explorer::Repeat(const Scenario& scenario) {
  RunSettings settings = SettingsFor(scenario);
  // A run leaves its globals behind, so only one can use this process.
  settings.debugged = kernel == nullptr && IsDebugged();
  Run run(std::move(settings));
  const bool passed = Count(&run);
  std::cout << ReadFileText(run.directory() + "/output") << std::flush;
  passed ? DescribeSuccess() : DescribeFailure(&run, &report_);
  return report_;
}

Report Explorer::Search() {
  failed_ = RunSeeds();
  if (failed_ == nullptr) {
    DescribeSuccess();
    return report_;
  }
  const std::string rule = failed_->Wait().rule;
  if (!kept_.has_value() && rule != kStuck && rule != kUnsupported &&
      rule != kMisuse) {
    if (options_->shrink) {
      Shrink();
    }
    CheckRepetition();
  }
  Show("drawing the page");
  DescribeFailure(failed_.get(), &report_);
  return report_;
}

}  // namespace
}  // namespace raregistry::tools::app

namespace raregistry::simulation {

Report internal::Explore(const Options& given, const Application& application,
                         const Tools& tools) {
  namespace app = tools::app;
  FailIfSimulated(app::kMisuse, "Explore was called inside a simulation");
  Options options = given;
  if (std::string problem = app::Complete(&options); !problem.empty()) {
    return {.failure = std::move(problem)};
  }
  if (tools.needs_console && app::HasCatchReporter()) {
    return {.failure =
                "with this reporter, include Catch2 before "
                "<raregistry/simulation.h>"};
  }
  app::RemoveAbandonedRuns();
  if (options.scenario.empty()) {
    return app::Explorer(&options, &application, &tools, std::nullopt).Search();
  }
  const auto scenario = app::ParseScenario(options.scenario);
  if (!scenario.ok()) {
    return {.failure = absl::StrCat("the scenario is invalid: ",
                                    scenario.status().message())};
  }
  app::Explorer explorer(&options, &application, &tools, *scenario);
  const char* command = getenv("RAREGISTRY_SCENARIO");
  return scenario->has_seed && command != nullptr && command[0] != '\0'
             ? explorer.Repeat(*scenario)
             : explorer.Search();
}

}  // namespace raregistry::simulation
