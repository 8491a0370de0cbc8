// Runs the rows of the cost table on metered nodes, and judges their cost.
// README.md has the rules.
//
// Usage: cost_test [--full] [PREFIX...], where a prefix selects rows by name.
#include <algorithm>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cost/metered_world.h"
#include "tools/cost/rows.h"

namespace raregistry::cost {
namespace {

constexpr int64_t kTurnMax = 10'000'000;
constexpr int64_t kGrowthMax = 15;
// Ten times the unrelated state makes a logarithm a quarter larger or less.
constexpr int64_t kUnrelatedPercentMax = 150;
// About a millisecond, for the thresholds that only the larger run passes.
constexpr int64_t kSlack = 500'000;
// Of the memory limit: the process itself, and the flight recorder.
constexpr int kOutsideHeapMib = 32;
constexpr int kQuickMemoryMib = 256;
constexpr Size kUnrelated{20'000, 150'000};
constexpr int kRequestsBesideState = 20;

// A backup copies the whole state. After a change of accounts, a node checks
// the permission of every waiting watch again.
bool ConcernsAllState(std::string_view operation) {
  return operation == registry::Backup::kName ||
         operation == registry::ChangeAccount::kName ||
         operation == registry::TakeAdminSecret::kName;
}

class Table {
 public:
  Table(bool full, std::vector<std::string> prefixes)
      : full_(full), prefixes_(std::move(prefixes)) {}

  // Returns the exit code.
  int Run() {
    std::printf("%-26s %8s %9s %7s %8s %8s %5s\n", "row (work in millions)",
                "size", "work", "growth", "turn", "entry", "MiB");
    for (const Row& row : AllRows()) {
      if (IsSelected(row.name)) RunRow(row);
    }
    RunBesideState();
    std::printf("%d rows, %d failed; the dearest entry has %.1f million (%s)\n",
                rows_, failed_, Millions(dearest_), dearest_row_.c_str());
    return rows_ == 0 || failed_ > 0 ? 1 : 0;
  }

 private:
  static double Millions(int64_t work) {
    return static_cast<double>(work) / 1e6;
  }

  bool IsSelected(const std::string& name) const {
    return prefixes_.empty() ||
           std::ranges::any_of(prefixes_, [&](const std::string& prefix) {
             return name.starts_with(prefix);
           });
  }

  void RunRow(const Row& row) {
    const int size = full_ ? row.size.full : row.size.quick;
    const int memory_mib = full_ ? row.full_memory_mib : kQuickMemoryMib;
    std::printf("%-26s %8d ", row.name.c_str(), size);
    std::vector<Cost> costs;
    for (const int count : {(size + 9) / 10, size}) {
      MeteredWorld world(row.nodes, memory_mib);
      row.run(&world, count);
      costs.push_back(world.Finish());
    }
    // A burst beyond the node's queues is refused, and then sent again.
    const auto work_max = static_cast<int64_t>(
        static_cast<double>(kGrowthMax * costs[0].work) *
        std::max(costs[1].attempts / costs[0].attempts, 1.0));
    Judge(row.name, row.operation, costs[0], costs[1], work_max + kSlack,
          memory_mib);
  }

  // One world serves all trials, because the state takes long to build.
  void RunBesideState() {
    std::vector<Trial> trials = ReadTrials();
    std::ranges::move(CommandTrials(), std::back_inserter(trials));
    std::erase_if(trials, [this](const Trial& trial) {
      return !IsSelected(std::string(trial.operation) + "/beside");
    });
    if (trials.empty()) return;
    const int size = full_ ? kUnrelated.full : kUnrelated.quick;
    std::vector<std::vector<Cost>> costs;
    for (const int count : {size / 10, size}) {
      MeteredWorld world(1, kQuickMemoryMib);
      AddUnrelatedState(&world, count);
      costs.emplace_back();
      for (const Trial& trial : trials) {
        costs.back().push_back(RunOneByOne(trial, &world));
      }
    }
    for (size_t i = 0; i < trials.size(); ++i) {
      const std::string name = std::string(trials[i].operation) + "/beside";
      std::printf("%-26s %8d ", name.c_str(), size);
      const int64_t percent = ConcernsAllState(trials[i].operation)
                                  ? 100 * kGrowthMax
                                  : kUnrelatedPercentMax;
      Judge(name, trials[i].operation, costs[0][i], costs[1][i],
            costs[0][i].work * percent / 100, kQuickMemoryMib);
    }
  }

  // Returns the median, so that a table that doubles or a snapshot does not
  // count.
  static Cost RunOneByOne(const Trial& trial, MeteredWorld* world) {
    std::vector<Cost> costs;
    for (int i = 0; i < kRequestsBesideState; ++i) {
      const Trial::Action action = trial.prepare(world, 1);
      world->Measure();
      action();
      costs.push_back(world->Finish());
    }
    std::ranges::sort(costs, {}, &Cost::work);
    Cost median = costs[costs.size() / 2];
    median.worst_turn =
        std::ranges::max(costs, {}, &Cost::worst_turn).worst_turn;
    return median;
  }

  void Judge(const std::string& name, std::string_view operation,
             const Cost& small, const Cost& large, int64_t work_max,
             int memory_mib) {
    // In a burst, a large entry shares its step with others.
    int64_t& entry = entries_[name.substr(0, name.find('/'))];
    entry = std::max(operation.empty() ? 0 : entry, large.worst_entry);
    std::string faults;
    if (large.work > work_max) faults += " GROWTH";
    // The history copies an entry's changes in the same turn.
    if (large.worst_turn > kTurnMax + entry + entry / 4) faults += " TURN";
    if (large.peak_bytes >> 20 >= memory_mib - kOutsideHeapMib) {
      faults += " MEMORY";
    }
    if (!operation.empty() && !large.operations.contains(operation)) {
      faults += " NOT_RUN";
    }
    if (large.work == 0) faults += " NOT_COUNTED";
    std::printf(
        "%9.2f %7.1f %8.2f %8.2f %5" PRId64 "%s\n", Millions(large.work),
        Millions(large.work) / Millions(small.work), Millions(large.worst_turn),
        Millions(large.worst_entry), large.peak_bytes >> 20, faults.c_str());
    std::fflush(stdout);
    ++rows_;
    failed_ += faults.empty() ? 0 : 1;
    if (large.worst_entry <= dearest_) return;
    dearest_ = large.worst_entry;
    dearest_row_ = name;
  }

  bool full_;
  std::vector<std::string> prefixes_;
  std::map<std::string, int64_t> entries_;  // the dearest of each operation
  int rows_ = 0;
  int failed_ = 0;
  int64_t dearest_ = 0;
  std::string dearest_row_;
};

}  // namespace
}  // namespace raregistry::cost

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  const bool full = std::erase(words, "--full") > 0;
  return raregistry::cost::Table(full, std::move(words)).Run();
}
