// Scenarios of names: their text, their steps, and how they shrink.
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/worlds.h"
#include "sim/shrink.h"

namespace raregistry::sim {
namespace {

// This includes that each quota leaves room for all sessions that can stay.
TEST(NameScenarioTest, EveryDrawnScenarioIsValidAndSurvivesItsText) {
  for (uint64_t seed = 1; seed <= 450; ++seed) {
    const Scenario drawn =
        DrawWorld(Worlds()[1 + seed % (Worlds().size() - 1)], {.seed = seed});
    const auto read = ParseScenario(ToText(drawn));
    ASSERT_TRUE(read.ok()) << seed << ": " << read.status().message();
    EXPECT_TRUE(read->scenario == drawn) << ToText(drawn);
  }
}

TEST(NameScenarioTest, StepsSurviveTheirText) {
  for (const std::string steps :
       {"", "steps none\n",
        "steps 4 action 3,7..9\nsteps 4 fault 1\nsteps 7 action 2..5\n"}) {
    const std::string text =
        "seed 0\nconfig clients=1\nheal 5us\nworkload names\n" + steps;
    const auto read = ParseScenario(text);
    ASSERT_TRUE(read.ok()) << read.status().message();
    EXPECT_EQ(ToText(read->scenario), text);
    EXPECT_EQ(IsEnabled(read->scenario.steps, 4, StepKind::kAction, 8),
              steps != "steps none\n");
    EXPECT_EQ(IsEnabled(read->scenario.steps, 4, StepKind::kFault, 8),
              steps.empty());
  }
}

TEST(NameScenarioTest, ErrorsSayWhatIsWrong) {
  const std::pair<std::string, std::string> cases[] = {
      {"steps 4 jump 1", "line 4: expected"},
      {"steps 4 action 1..2..3", "line 4: expected"},
      {"steps 4 action", "line 4: expected"},
      {"steps 4 action 3..2", "a range does not end before it begins"},
      {"steps 3 action 1", "process 3 belongs to no workload"},
      {"names way_back=pray", "line 4: field \"way_back\""},
      {"names backup_clients=17", "workload backups: clients is at most 16"},
      {"names long_lease_ms=2501", "long_lease_ms is at most 2500"},
      {"at 1 Meteor", "line 4: no fault"},
      {"config watch_us=1", "a scenario with workloads has no"},
      {"workload actor", "line 4: expected one of the workloads actors"},
      {"workload actors nest=yes", "nest"},
      {"workload names", "it is listed twice"},
      {"at 3 LoseCluster way_back=format", "must come after"},
      {"config length_us=4", "before length_us"},
      {"config bounds.node.sessions_per_account=7", "8 sessions may stay"}};
  for (const auto& [line, error] : cases) {
    const std::string message(
        ParseScenario("config clients=1\nheal 5\nnames\n" + line)
            .status()
            .message());
    EXPECT_NE(message.find(error), message.npos) << line << ": " << message;
  }
}

TEST(NameScenarioTest, RemovesExactlyTheGivenSteps) {
  const std::vector<StepRange> all = {{4, StepKind::kAction, 1, 3},
                                      {4, StepKind::kAction, 6, 6},
                                      {5, StepKind::kFault, 2, 5}};
  for (size_t end = 0; end <= CountSteps(all); ++end) {
    for (size_t begin = 0; begin <= end; ++begin) {
      std::vector<StepRange> left = all;
      RemoveSteps(&left, begin, end);
      EXPECT_EQ(CountSteps(left), CountSteps(all) - (end - begin));
      size_t position = 0;
      for (const StepRange& range : all) {
        for (uint64_t n = range.first; n <= range.last; ++n, ++position) {
          EXPECT_EQ(IsEnabled(left, range.process, range.kind, n),
                    position < begin || position >= end);
        }
      }
    }
  }
}

TEST(NameScenarioTest, ShrinksToTheStepsAndOptionsThatMatter) {
  Scenario large = DrawWorld("names", {.seed = 1, .profile = Profile::kNet});
  large.config.bounds = {};
  large.workloads.clear();
  Expand({.programs = 9,
          .operators = true,
          .small_programs = true,
          .http_clients = 2},
         &large);
  const auto shrunk = Shrink(large, [](const Scenario& scenario) {
    const bool fails = !scenario.workloads.empty() &&
                       scenario.workloads[0].Has("operators") &&
                       scenario.workloads[0].Get("programs") >= 2 &&
                       IsEnabled(scenario.steps, 4, StepKind::kAction, 70) &&
                       IsEnabled(scenario.steps, 5, StepKind::kFault, 3);
    return Outcome{.verdict = fails ? Verdict{"safety", "rule"} : Verdict{},
                   .events = 1};
  });
  EXPECT_EQ(ToText(shrunk.scenario),
            "seed 1\nconfig clients=1 length=1us\nheal 1us\n"
            "workload names programs=2 operators=yes\n"
            "steps 4 action 70\nsteps 5 fault 3\n");
}

}  // namespace
}  // namespace raregistry::sim
