// Property tests: each workload, and the mix, survives any schedule of faults.
// fault_schedule_test.cc explains how to try other seeds.
#include <sstream>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "sim/scenario/scenario_gen.h"
#include "sim/scenario/workloads.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

std::vector<std::string> WorkloadsAndTheMix() {
  std::vector<std::string> names = {"mixed"};
  for (const auto& [name, kind] : WorkloadKinds()) {
    if (!kind.alone) names.push_back(name);
  }
  return names;
}

class WorkloadScheduleTest : public testing::TestWithParam<std::string> {};

TEST_P(WorkloadScheduleTest, AnyIsSurvived) {
  rc::detail::TestParams params = rc::detail::configuration().testParams;
  // A run costs several times as much as one without workloads.
  params.maxSuccess = (params.maxSuccess + 4) / 5;
  const auto result = rc::detail::checkTestable(
      [] {
        const Scenario scenario =
            *AnyScenarioWith(GetParam() == "mixed" ? "" : GetParam());
        for (const Violation& violation : Simulate(scenario).violations) {
          RC_FAIL(violation.checker + ": " + violation.text);
        }
      },
      rc::detail::TestMetadata{GetParam(), GetParam()}, params);
  std::ostringstream message;
  rc::detail::printResultMessage(result, message);
  EXPECT_TRUE(result.is<rc::detail::SuccessResult>()) << message.str();
}

INSTANTIATE_TEST_SUITE_P(All, WorkloadScheduleTest,
                         testing::ValuesIn(WorkloadsAndTheMix()),
                         [](const auto& info) { return info.param; });

}  // namespace
}  // namespace raregistry::sim
