#include "sim/property.h"

#include <cstdio>
#include <exception>
#include <optional>
#include <sstream>

#include "absl/cleanup/cleanup.h"
#include "raft/base/check.h"
#include "sim/scenario/scenario_edit.h"
#include "sim/scenario/scenario_text.h"

namespace raregistry::sim {
namespace {

const Scenario* running_scenario = nullptr;

// A failed CHECK ends the process, so its scenario can only be printed.
Outcome RunAndReportCrash(const RunScenario& property,
                          const Scenario& scenario) {
  running_scenario = &scenario;
  raft::SetCheckFailureHook([](const char*) {
    std::fprintf(stderr, "in the scenario\n%s",
                 ToText(*running_scenario).c_str());
  });
  const absl::Cleanup reset = [] { raft::SetCheckFailureHook(nullptr); };
  try {
    return property(scenario);
  } catch (const rc::detail::CaseResult& result) {
    if (result.type != rc::detail::CaseResult::Type::Failure) throw;
    return {.verdict = {"property", "assertion"}, .text = result.description};
  } catch (const std::exception& error) {
    return {.verdict = {"property", "exception"}, .text = error.what()};
  }
}

// A candidate that RC_PRE discards does not fail.
Outcome RunCandidate(const RunScenario& run, const Scenario& scenario) {
  try {
    return run(scenario);
  } catch (const rc::detail::CaseResult&) {
    return {};
  }
}

}  // namespace

testing::AssertionResult HoldsForAll(const std::function<Scenario()>& generate,
                                     const RunScenario& property, int cost) {
  const RunScenario run = std::bind_front(RunAndReportCrash, property);
  const rc::detail::TestParams& given = rc::detail::configuration().testParams;
  rc::detail::TestParams params = given;
  params.maxSuccess = (params.maxSuccess + cost - 1) / cost;
  params.disableShrinking = true;
  std::optional<Scenario> failing;
  const rc::detail::TestResult result = rc::detail::checkTestable(
      [&] {
        Scenario scenario = *rc::gen::exec(generate);
        SortByTime(&scenario);
        if (const absl::Status valid = Validate(scenario); !valid.ok()) {
          RC_FAIL("the scenario is invalid: " + valid.ToString());
        }
        if (run(scenario).verdict.ok()) return;
        failing = scenario;
        RC_FAIL("the property does not hold");
      },
      rc::detail::TestMetadata(), params);
  if (result.is<rc::detail::SuccessResult>()) {
    return testing::AssertionSuccess();
  }
  if (!failing.has_value()) {
    std::ostringstream message;
    rc::detail::printResultMessage(result, message);
    return testing::AssertionFailure() << message.str();
  }
  std::fprintf(stderr, "shrinking a failure with %zu faults\n",
               FaultsOf(*failing));
  const Shrunk shrunk = Shrink(*failing, std::bind_front(RunCandidate, run));
  return testing::AssertionFailure()
         << ToString(shrunk.verdict) << ": " << run(shrunk.scenario).text
         << "\n# Found with RC_PARAMS=\"seed=" << given.seed
         << " max_success=" << given.maxSuccess << " max_size=" << given.maxSize
         << "\", and shrunk in " << shrunk.runs << " runs"
         << (shrunk.gave_up ? " (stopped early)" : "") << ":\n"
         << ToText(shrunk.scenario);
}

}  // namespace raregistry::sim
