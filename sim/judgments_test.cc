#include "sim/judgments.h"

#include <map>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/scenario/worlds.h"
#include "sim/sleeping_rules.h"

namespace raregistry::sim {
namespace {

class JudgmentsTest : public testing::Test {
 protected:
  void Add(const SimulationResult& result) {
    for (const auto& [name, count] : result.counts) sums_[name] += count;
  }
  std::vector<Count> Sums() const { return {sums_.begin(), sums_.end()}; }

  // The rule `queue` judges only before a node is killed.
  void AddRunWithKill() {
    JudgmentLog log(/*nodes=*/3);
    Violations violations;
    violations.CountJudgmentsIn(log.counts());
    SimulationResult result;
    violations.Judged("bounds");
    log.NoteFaults(result);
    violations.Judged("queue");
    result.faults = {{"processes_killed", 1}};
    log.NoteFaults(result);
    violations.Judged("bounds");
    log.AddTo(&result);
    Add(result);
  }

 private:
  std::map<std::string, uint64_t> sums_;
};

TEST_F(JudgmentsTest, ARuleThatStopsAtAFaultSleeps) {
  for (int run = 0; run < 19; ++run) AddRunWithKill();
  EXPECT_EQ(SleepingRules(Sums()), std::vector<std::string>());
  AddRunWithKill();
  EXPECT_EQ(SleepingRules(Sums()), std::vector<std::string>{"queue+kill"});
  EXPECT_EQ(TimesJudged(Sums(), "bounds"), 40U);
}

TEST_F(JudgmentsTest, ARuleThatExemptsTheVictimForGoodSleeps) {
  const FaultPlan plan{.faults = {{.fault = Pause{{1}}}}};
  for (int run = 0; run < 30; ++run) {
    JudgmentLog log(/*nodes=*/3);
    const auto judge = [&log](Process node, const char* rule) {
      ++(*log.counts({SimEvent::Kind::kTurn, node}))[rule];
    };
    judge(1, "queue");
    log.OnHeal(plan, {Strike{}});
    judge(0, "queue");
    judge(1, "bounds");
    judge(2, "queue");
    SimulationResult result;
    log.AddTo(&result);
    Add(result);
  }
  EXPECT_EQ(SleepingRules(Sums()), std::vector<std::string>{"queue@Pause"});
}

TEST_F(JudgmentsTest, CountingDoesNotChangeARun) {
  for (const char* world : {kClusterWorld, kMixedWorld}) {
    const Scenario scenario = DrawWorld(world, {.seed = 1});
    EXPECT_EQ(Simulate(scenario, {.counts_judgments = true}).digest,
              Simulate(scenario).digest);
  }
}

TEST_F(JudgmentsTest, ARuleThatNeverJudgesIsIdleInItsOwnProfile) {
  AddRunWithKill();
  EXPECT_EQ(IdleRules(Sums(), kClusterWorld, Profile::kLeases),
            std::vector<std::string>{"lease_bound"});
  EXPECT_EQ(IdleRules(Sums(), kClusterWorld, Profile::kNet),
            std::vector<std::string>());
}

TEST_F(JudgmentsTest, TheRulesOfTheWorkloadsJudge) {
  for (uint64_t seed = 1; seed <= raft::Shortened(60, 5); ++seed) {
    const SimulationResult result = Simulate(
        DrawWorld(kMixedWorld, {.seed = seed}), {.counts_judgments = true});
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << violation.checker << ": " << violation.text
                    << "\nreproduce: ./bazelw run //tools:simulate -- "
                    << "--world=mixed --seed=" << seed;
    }
    Add(result);
  }
  EXPECT_EQ(SleepingRules(Sums()), std::vector<std::string>());
  EXPECT_GT(TimesJudged(Sums(), "one_believer"), 0U);
  if (!raft::InLongSuite()) return;  // Many rules judge only in a few seeds.
  // About ten rules need hundreds of seeds.
  const auto idle = IdleRules(Sums(), kMixedWorld, Profile::kAll);
  EXPECT_LE(idle.size(), 10U) << testing::PrintToString(idle);
}

}  // namespace
}  // namespace raregistry::sim
