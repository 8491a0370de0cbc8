// Runs the rows for a Program, and judges their cost. README.md has the rules.
//
// Usage: program_cost_test [PREFIX...], where a prefix selects rows by name.
#include <algorithm>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cost/program_rows.h"

namespace raregistry::cost {
namespace {

constexpr int kLargeSize = 5'000;
// Ten times the size makes a logarithm about a third larger.
constexpr int64_t kLogarithmicPercent = 150;
constexpr int64_t kLinearPercent = 1'500;
constexpr int kRepetitions = 11;

class ProgramTable {
 public:
  explicit ProgramTable(std::vector<std::string> prefixes)
      : prefixes_(std::move(prefixes)) {}

  // Returns the exit code.
  int Run() {
    std::printf("%-36s %10s %7s %9s %9s %7s\n", "row", "work", "growth",
                "of blocks", "bytes", "growth");
    for (const ProgramRow& row : ProgramRows()) {
      if (!IsSelected(row.name)) continue;
      std::vector<ProgramCost> costs;
      for (const int size : {kLargeSize / 10, kLargeSize}) {
        Scene scene;
        costs.push_back(row.run(&scene, size));
      }
      Judge(std::string(row.name), raft::Tick::kName, costs[0], costs[1],
            row.growth);
    }
    for (const Load& load : Loads()) RunBeside(load);
    std::printf("%d rows, %d failed\n", rows_, failed_);
    return rows_ == 0 || failed_ > 0 ? 1 : 0;
  }

 private:
  bool IsSelected(std::string_view name) const {
    return prefixes_.empty() ||
           std::ranges::any_of(prefixes_, [&](const std::string& prefix) {
             return name.starts_with(prefix);
           });
  }

  void RunBeside(const Load& load) {
    const auto name = [&](const ProgramTrial& trial) {
      return std::string(load.name) + "/" + std::string(trial.name);
    };
    std::vector<ProgramTrial> trials = ProgramTrials();
    std::erase_if(trials, [&](const auto& t) { return !IsSelected(name(t)); });
    if (trials.empty()) return;
    Scene small;
    Scene large;
    load.add(&small, kLargeSize / 10);
    load.add(&large, kLargeSize);
    for (const ProgramTrial& trial : trials) {
      Judge(name(trial), trial.event, RunTrial(trial, &small),
            RunTrial(trial, &large),
            trial.exits ? Growth::kLinear : Growth::kLogarithmic);
    }
  }

  // Returns the median, so that a table that doubles or a periodic request does
  // not count.
  static ProgramCost RunTrial(const ProgramTrial& trial, Scene* scene) {
    if (trial.exits) {
      // It fills reused vectors once, so what it allocates depends on their
      // earlier capacity.
      ProgramCost cost = trial.run(scene);
      cost.work = cost.blocks;
      return cost;
    }
    std::vector<ProgramCost> costs(kRepetitions);
    for (ProgramCost& cost : costs) cost = trial.run(scene);
    for (const uint64_t call : scene->pending_calls) {
      if (scene->own->Has<registry::MessageDone>(call)) {
        ProgramWorld::Fail(
            "a call of the load has ended: " +
            raft::Describe(scene->own->Await<registry::MessageDone>(call)));
      }
    }
    std::ranges::sort(costs, {}, &ProgramCost::work);
    return costs[costs.size() / 2];
  }

  static double Ratio(int64_t small, int64_t large) {
    return static_cast<double>(large) /
           static_cast<double>(std::max<int64_t>(small, 1));
  }

  void Judge(const std::string& name, std::string_view event,
             const ProgramCost& small, const ProgramCost& large,
             Growth growth) {
    const auto percent = [growth](Growth linear_from) {
      return growth >= linear_from ? kLinearPercent : kLogarithmicPercent;
    };
    std::string faults;
    if (100 * large.work > percent(Growth::kLinearWork) * small.work) {
      faults += " GROWTH";
    }
    if (100 * large.bytes > percent(Growth::kLinear) * small.bytes) {
      faults += " BYTES";
    }
    if (!large.events.contains(event)) faults += " NOT_RUN";
    if (large.work == 0) faults += " NOT_COUNTED";
    std::printf("%-36s %10" PRId64 " %7.2f %9.2f %9" PRId64 " %7.2f%s\n",
                name.c_str(), large.work, Ratio(small.work, large.work),
                Ratio(small.blocks, large.blocks), large.bytes,
                Ratio(small.bytes, large.bytes), faults.c_str());
    std::fflush(stdout);
    ++rows_;
    failed_ += faults.empty() ? 0 : 1;
  }

  std::vector<std::string> prefixes_;
  int rows_ = 0;
  int failed_ = 0;
};

}  // namespace
}  // namespace raregistry::cost

int main(int argc, char** argv) {
  return raregistry::cost::ProgramTable({argv + 1, argv + argc}).Run();
}
