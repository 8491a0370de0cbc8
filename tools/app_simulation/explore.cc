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
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "raft/base/digest.h"
#include "sim/reduce.h"
#include "tools/app_simulation/deployment.h"
#include "tools/app_simulation/report.h"
#include "tools/app_simulation/run.h"

namespace raregistry::tools::app {
namespace {

using simulation::Report;
using simulation::internal::Application;

constexpr int kNodesMax = 7;
// Shrinking gives up after this much simulated time.
constexpr int64_t kShrinkBudget = 2'500 * kSecond;
// A fault may be needed only for the luck of one seed.
constexpr uint64_t kOtherSeeds = 3;
constexpr uint32_t kOtherMoments = 8;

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
  return "";
}

class Explorer {
 public:
  Explorer(const simulation::Options* options, const Application* application)
      : options_(options), application_(application) {}
  ~Explorer() { Show(""); }

  Report Repeat(const Scenario& scenario);
  Report Search();

 private:
  struct Job {
    std::unique_ptr<Run> run;
    int core;
  };

  RunSettings SettingsFor(Scenario scenario) const {
    return {options_, application_, std::move(scenario), core_};
  }
  // Returns the failed run with the lowest seed, or nullptr.
  std::unique_ptr<Run> RunSeeds();
  bool Count(const Outcome& outcome);
  bool Try(Scenario candidate);
  void Shrink();
  void CheckRepetition();
  void Show(const std::string& progress) const;

  const simulation::Options* const options_;
  const Application* const application_;
  const bool on_terminal_ = isatty(STDERR_FILENO) != 0;
  const int core_ = std::max(sched_getcpu(), 0);
  Report report_;
  std::unique_ptr<Run> failed_;
  int64_t shrink_time_ = 0;
};

void Explorer::Show(const std::string& progress) const {
  if (on_terminal_) {
    std::fprintf(stderr, "\r%s\x1b[K", progress.c_str());
  }
}

// Returns whether the run has passed.
bool Explorer::Count(const Outcome& outcome) {
  report_.digest = raft::Mix(report_.digest, outcome.digest);
  if (outcome.rule.empty()) {
    ++report_.passed;
    report_.simulated += simulation::Duration(outcome.at_us);
  }
  return outcome.rule.empty();
}

// Runs count in the order of their seeds, so that the report does not depend on
// which process ends first.
std::unique_ptr<Run> Explorer::RunSeeds() {
  const int jobs = options_->jobs > 0 ? options_->jobs : AllowedCores();
  std::vector<int> free_cores;
  for (int i = 0; i < std::min(jobs, options_->seeds); ++i) {
    free_cores.push_back(core_ + i);
  }
  std::deque<Job> started;
  for (int next = 0; report_.passed < options_->seeds;) {
    Show("simulating: " + std::to_string(report_.passed) + " of " +
         std::to_string(options_->seeds) + " seeds have passed");
    for (; next < options_->seeds && !free_cores.empty() &&
           std::cmp_less(started.size(), 4 * int64_t{jobs});
         ++next) {
      RunSettings settings =
          SettingsFor({.seed = options_->first_seed + next, .drawn = true});
      settings.core = free_cores.back();
      free_cores.pop_back();
      started.push_back({std::make_unique<Run>(settings), settings.core});
    }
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
         started.pop_front()) {
      if (!Count(started[0].run->Wait())) {
        return std::move(started[0].run);
      }
    }
  }
  return nullptr;
}

// Keeps the candidate if it breaks the same rule.
bool Explorer::Try(Scenario candidate) {
  if (shrink_time_ > kShrinkBudget) {
    return false;
  }
  Show("shrinking seed " + std::to_string(failed_->scenario().seed) + ": " +
       std::to_string(failed_->scenario().faults.size()) + " faults are left");
  auto run = std::make_unique<Run>(SettingsFor(std::move(candidate)));
  shrink_time_ += std::max(run->Wait().at_us, kSecond);
  if (run->Wait().rule != failed_->Wait().rule) {
    return false;
  }
  failed_ = std::move(run);
  return true;
}

void Explorer::Shrink() {
  const auto count = [this] { return failed_->scenario().faults.size(); };
  const auto without = [this](size_t begin, size_t end) {
    Scenario candidate = failed_->scenario();
    const auto first = candidate.faults.begin();
    candidate.faults.erase(first + static_cast<ptrdiff_t>(begin),
                           first + static_cast<ptrdiff_t>(end));
    return candidate;
  };
  sim::ReduceList(count, [&](size_t begin, size_t end) {
    return Try(without(begin, end));
  });
  for (size_t i = count(); i-- > 0 && count() > 1;) {
    const Scenario fewer = without(i, i + 1);
    bool removed = false;
    for (Scenario other = fewer;
         !removed && ++other.seed <= fewer.seed + kOtherSeeds;) {
      removed = Try(other);
    }
    // It may also have moved the moment at which the last fault strikes.
    Scenario moved = fewer;
    uint32_t& sends = moved.faults.back().after_sends;
    for (sends = 1; !removed && sends <= kOtherMoments; ++sends) {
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
    report_.remarks +=
        "Warning: a second run of this scenario went differently. The code "
        "depends on something that is not simulated, such as the order of "
        "addresses, a hash table with a random seed, or a file.\n";
  }
}

Report Explorer::Repeat(const Scenario& scenario) {
  RunSettings settings = SettingsFor(scenario);
  const bool by_command = getenv("RAREGISTRY_SCENARIO") != nullptr;
  // A run leaves its globals behind, so only one can use this process.
  settings.debugged = by_command && kernel == nullptr && IsDebugged();
  Run run(std::move(settings));
  const bool passed = Count(run.Wait());
  if (by_command) {
    std::cout << ReadFileText(run.directory() + "/output") << std::flush;
  }
  if (!passed) {
    DescribeFailure(&run, application_->framework.test_name, &report_);
  }
  return report_;
}

Report Explorer::Search() {
  failed_ = RunSeeds();
  if (failed_ == nullptr) {
    return report_;
  }
  const std::string rule = failed_->Wait().rule;
  if (rule != kStuck && rule != kUnsupported && rule != kMisuse) {
    if (options_->shrink) {
      Shrink();
    }
    CheckRepetition();
  }
  Show("drawing the page");
  DescribeFailure(failed_.get(), application_->framework.test_name, &report_);
  return report_;
}

}  // namespace
}  // namespace raregistry::tools::app

namespace raregistry::simulation {

Report internal::Explore(const Options& given, const Application& application) {
  namespace app = tools::app;
  FailIfSimulated(app::kMisuse, "Explore was called inside a simulation");
  Options options = given;
  if (std::string problem = app::Complete(&options); !problem.empty()) {
    return {.failure = std::move(problem)};
  }
  app::RemoveAbandonedRuns();
  app::Explorer explorer(&options, &application);
  if (options.scenario.empty()) {
    return explorer.Search();
  }
  const auto scenario = app::ParseScenario(options.scenario);
  if (!scenario.ok()) {
    return {.failure = absl::StrCat("the scenario is invalid: ",
                                    scenario.status().message())};
  }
  return explorer.Repeat(*scenario);
}

}  // namespace raregistry::simulation
