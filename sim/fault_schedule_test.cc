// Property tests of whole worlds: the cluster and each workload survive any
// schedule of faults. A failure prints a shrunk scenario, which `simulate` can
// run.
//
// Seeds are fixed. To try others:
//   T=//tools/long_suite:fault_schedule_test
//   ./bazelw test $T --test_env=RC_PARAMS="seed=7 max_success=2000"
#include <set>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/property.h"
#include "sim/scenario/scenario_edit.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

Outcome Survives(const Scenario& scenario) {
  return OutcomeOf(Simulate(scenario));
}

class FaultScheduleTest : public testing::TestWithParam<Profile> {};

TEST_P(FaultScheduleTest, AnyIsSurvived) {
  std::set<std::string_view> missing;
  for (const Fault& kind : GeneratedFaultKinds(GetParam())) {
    missing.insert(NameOf(kind));
  }
  const size_t kinds = missing.size();
  int cases = 0;
  const auto survives = [&](const Scenario& scenario) {
    const SimulationResult result = Simulate(scenario);
    ++cases;
    for (const Strike& strike : result.strikes) {
      if (!strike.withheld) {
        missing.erase(NameOf(scenario.plan.at(strike.fault)));
      }
    }
    return OutcomeOf(result);
  };
  ASSERT_TRUE(HoldsForAll([] { return *AnyScenario(GetParam()); }, survives,
                          /*cost=*/raft::InLongSuite() ? 1 : 4));
  if (cases >= rc::detail::TestParams().maxSuccess / 4) {
    EXPECT_LE(missing.size(), kinds / 2) << "Most faults never struck.";
  }
  if (cases >= rc::detail::TestParams().maxSuccess) {
    EXPECT_THAT(missing, testing::IsEmpty()) << "These faults never struck.";
  }
}

INSTANTIATE_TEST_SUITE_P(All, FaultScheduleTest,
                         testing::Values(Profile::kAll, Profile::kNet,
                                         Profile::kDisk, Profile::kClock,
                                         Profile::kProcess, Profile::kHealthy),
                         [](const auto& info) {
                           return std::string(ToString(info.param));
                         });

std::vector<std::string> WorkloadsAndTheMix() {
  std::vector<std::string> names = {"mixed"};
  for (const auto& [name, kind] : WorkloadKinds()) {
    if (!kind.alone) names.push_back(name);
  }
  return names;
}

class WorkloadScheduleTest : public testing::TestWithParam<std::string> {};

TEST_P(WorkloadScheduleTest, AnyIsSurvived) {
  const std::string only = GetParam() == "mixed" ? "" : GetParam();
  // A run costs several times as much as one without workloads.
  EXPECT_TRUE(HoldsForAll([&] { return *AnyScenarioWith(only); }, Survives,
                          /*cost=*/5));
}

INSTANTIATE_TEST_SUITE_P(All, WorkloadScheduleTest,
                         testing::ValuesIn(WorkloadsAndTheMix()),
                         [](const auto& info) { return info.param; });

// Returns the scenario that the message of a failed property ends with.
Scenario PrintedScenario(const testing::AssertionResult& result) {
  const std::string message = result.message();
  return ParseScenario(message.substr(message.find("# Found")))
      .value()
      .scenario;
}

TEST(ShrinkingTest, LyingDisksNeedOneFault) {
  const testing::AssertionResult result = HoldsForAll(
      [] {
        Scenario scenario = *AnyScenario(Profile::kAll);
        scenario.config.lying_disks = true;
        return scenario;
      },
      Survives);
  ASSERT_FALSE(result) << "lying disks were not noticed";
  const Scenario shrunk = PrintedScenario(result);
  EXPECT_LE(FaultsOf(shrunk), 1U) << result.message();
  EXPECT_FALSE(Survives(shrunk).verdict.ok());
}

// A deposed leader believes for a while that it still leads.
Outcome HasOneLeaderAtATime(const Scenario& scenario) {
  std::set<uint32_t> leaders;
  bool holds = true;
  Observers observers;
  observers.nodes.on_end = [&](Instant, uint32_t node) { leaders.erase(node); };
  observers.nodes.on_step = [&](const NodeObserver::Step& step) {
    leaders.erase(step.node);
    if (step.state.raft().role() != raft::Role::kLeader) return;
    holds &= leaders.empty();
    leaders.insert(step.node);
  };
  const SimulationResult result = Simulate(scenario, observers);
  return OutcomeOf(result, holds);
}

TEST(ShrinkingTest, ATestsOwnPredicateIsShrunk) {
  const testing::AssertionResult result = HoldsForAll(
      [] { return *AnyScenario(Profile::kNet); }, HasOneLeaderAtATime);
  ASSERT_FALSE(result);
  const Scenario shrunk = PrintedScenario(result);
  EXPECT_LE(FaultsOf(shrunk) + shrunk.operations.size(), 2U)
      << result.message();
  EXPECT_EQ(HasOneLeaderAtATime(shrunk).verdict.kind, "property");
}

// Shrinking removes the operation that the property expects.
TEST(ShrinkingTest, AssertionsAndExceptionsAreFailuresOfTheirOwn) {
  const testing::AssertionResult result =
      HoldsForAll([] { return *AnyScenario(Profile::kAll); },
                  [](const Scenario& scenario) {
                    RC_PRE(FaultsOf(scenario) > 0);
                    RC_ASSERT(scenario.operations.at(0).at_us < 0);
                    return Outcome();
                  });
  ASSERT_FALSE(result);
  EXPECT_EQ(FaultsOf(PrintedScenario(result)), 1U) << result.message();
  EXPECT_LE(PrintedScenario(result).operations.size(), 1U);
}

}  // namespace
}  // namespace raregistry::sim
