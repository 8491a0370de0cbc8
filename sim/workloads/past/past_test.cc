// Tests that the world `past` satisfies its rules, and reaches its hard cases.
#include <map>
#include <string>

#include "gtest/gtest.h"
#include "sim/scenario/worlds.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

TEST(PastWorldTest, KeepsReadsAndRestoresUnderFaults) {
  std::map<std::string, uint64_t> counts;
  // Few seeds rescue an allocation, as seed 18 does.
  for (const uint64_t seed : {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 18}) {
    Scenario scenario = DrawWorld("past", {.seed = seed});
    for (WorkloadSpec& spec : scenario.workloads) {
      // The next test has these two rules.
      if (spec.name == "past") spec.Set("elastic", 0).Set("patient", 0);
    }
    const SimulationResult result = Simulate(scenario);
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation.text;
    }
    for (const auto& [name, count] : result.faults) counts[name] += count;
    for (const auto& [name, count] : result.counts) counts[name] += count;
  }
  for (const char* name : {"archive_packing_steps",
                           "archive_crashes_in_steps",
                           "archive_clock_jumps",
                           "archive_expired_by_age",
                           "archive_expired_by_size",
                           "archive_expired_for_space",
                           "archive_warnings",
                           "archive_allocations_rescued",
                           "past_gaps",
                           "past_reads_without_faults",
                           "past_reads_overtaken",
                           "past_lost_entries_withheld",
                           "past_times_chosen",
                           "past_times_refused",
                           "undo_plans_finished",
                           "undo_reverts",
                           "undo_resumes",
                           "undo_kills_in_append",
                           "undo_kills_before_calls",
                           "undo_kills_in_calls",
                           "undo_doubts_restored",
                           "undo_overwritten",
                           "undo_skipped"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(PastWorldTest, FollowsTheStateAndDoubtsTheClockAsANodeDoes) {
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    Scenario scenario = DrawWorld("past", {.seed = seed});
    for (WorkloadSpec& spec : scenario.workloads) {
      if (spec.name != "past") continue;
      spec.Set("elastic", 1).Set("patient", 1).Set("clock_jumps", 1);
    }
    const SimulationResult result = Simulate(scenario);
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation.text;
    }
    for (const auto& [name, count] : result.faults) counts[name] += count;
    for (const auto& [name, count] : result.counts) counts[name] += count;
  }
  for (const char* name : {"archive_clock_jumps", "archive_expired_by_age"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

}  // namespace
}  // namespace raregistry::sim
