// Scenarios of names: their text, their steps, and how they shrink.
#include "sim/workloads/names/name_scenario.h"

#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "sim/workloads/names/name_scenario_text.h"
#include "sim/workloads/names/name_shrink.h"

namespace raregistry::sim {
namespace {

// This includes that each quota leaves room for all sessions that can stay.
TEST(NameScenarioTest, EveryDrawnScenarioIsValidAndSurvivesItsText) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const NameScenario drawn = DrawNameScenario({.seed = seed});
    const auto read = ParseNameScenario(ToText(drawn));
    ASSERT_TRUE(read.ok()) << seed << ": " << read.status().message();
    EXPECT_TRUE(read->scenario == drawn) << ToText(drawn);
  }
}

TEST(NameScenarioTest, StepsSurviveTheirText) {
  for (const std::string steps :
       {"", "steps none\n",
        "steps 4 action 3,7..9\nsteps 4 fault 1\nsteps 7 action 2..5\n"}) {
    const std::string text =
        "seed 0\nconfig clients=1\nheal 5\nnames way_back=recover\n" + steps;
    const auto read = ParseNameScenario(text);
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
      {"steps 3 action 1", "process 3 is not an actor"},
      {"names way_back=pray", "line 4: field \"way_back\""},
      {"names backup_clients=17", "at most 16 backup clients"},
      {"names long_lease_ms=2501", "long_lease_ms is at most 2500"},
      {"at 1 Meteor", "line 4: no fault"},
      {"config watches=yes", "a world of names has no"},
      {"config length_us=4", "before length_us"},
      {"config bounds.node.sessions_per_account=7", "8 sessions may stay"}};
  for (const auto& [line, error] : cases) {
    const std::string message(
        ParseNameScenario("config clients=1\nheal 5\nnames\n" + line)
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
  NameScenario large = DrawNameScenario({.seed = 1, .profile = Profile::kNet});
  large.config.bounds = {};
  large.names = {.programs = 9, .operators = true, .small_programs = true};
  const auto shrunk = ShrinkNames(large, [](const NameScenario& scenario) {
    const bool fails = scenario.names.operators &&
                       scenario.names.programs >= 2 &&
                       IsEnabled(scenario.steps, 4, StepKind::kAction, 70) &&
                       IsEnabled(scenario.steps, 5, StepKind::kFault, 3);
    return Outcome{.verdict = fails ? Verdict{"safety", "rule"} : Verdict{},
                   .events = 1};
  });
  EXPECT_EQ(ToText(shrunk.scenario),
            "seed 1\nconfig clients=1 length_us=1\nheal 1\n"
            "names programs=2 operators=yes\n"
            "steps 4 action 70\nsteps 5 fault 3\n");
}

}  // namespace
}  // namespace raregistry::sim
