#include "tools/simulator/failed_expectation.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "sim/scenario/scenario_edit.h"
#include "tools/simulator/outcomes.h"

namespace raregistry::tools {
namespace {

// Whether it demands an event, which the empty scenario lacks as well.
bool DemandsEvent(const sim::Expectation& expectation) {
  return expectation.kind == sim::Expectation::Kind::kSeen ||
         expectation.kind == sim::Expectation::Kind::kGapAtLeast;
}

// Returns the key of the name that a call is about, or an empty string.
template <typename Body>
std::string KeyOf(const Body& body) {
  if constexpr (requires { std::string(body.key); }) {
    return body.key;
  } else if constexpr (requires { body.index(); }) {
    return std::visit([](const auto& one) { return KeyOf(one); }, body);
  } else {
    return "";
  }
}

// Returns the earlier calls that have the key of a call with a wrong result,
// and their results.
FailedExpectation::Calls CallsOfKey(const SimulatedRun& run,
                                    const UnmetExpectation& unmet) {
  const auto* position = std::get_if<size_t>(&unmet.line);
  if (position == nullptr) return {};
  const std::vector<sim::TimedOperation>& all = run.scenario().operations;
  const std::string key = KeyOf(all[*position].body);
  FailedExpectation::Calls calls;
  for (size_t i = 0; !key.empty() && i < *position; ++i) {
    if (KeyOf(all[i].body) == key) {
      calls.emplace_back(all[i].body, ResultOf(run, i));
    }
  }
  return calls;
}

}  // namespace

absl::StatusOr<FailedExpectation> FailedExpectation::Choose(
    const sim::ScenarioFile& file) {
  const SimulatedRun run(file.scenario);
  std::string why = "the run violates no rule, and meets every expectation";
  for (const UnmetExpectation& unmet : JudgeOutcomes(file.outcomes, run)) {
    FailedExpectation failed;
    failed.file_ = {file.scenario, sim::Verdict()};
    failed.kind_ = unmet.kind();
    std::vector<sim::TimedOperation>& all = failed.file_.scenario.operations;
    for (sim::TimedOperation& operation : all) operation.result.reset();
    if (const auto* position = std::get_if<size_t>(&unmet.line)) {
      all[*position] = file.scenario.operations[*position];
      failed.result_ = ResultOf(run, *position);
    } else {
      failed.file_.outcomes = {std::get<sim::Expectation>(unmet.line)};
    }
    failed.follows_write_ =
        run.result().writes.HasWriteBefore(unmet.at.micros());
    failed.calls_ = CallsOfKey(run, unmet);
    failed.needs_faults_ = failed.IsMetWithoutFaults(failed.file_.scenario);
    if (!unmet.judged) {
      why = "the run cannot judge its expectation";
    } else if (!failed.needs_faults_ &&
               std::ranges::any_of(failed.file_.outcomes, DemandsEvent)) {
      why =
          "what the scenario expects does not happen without its faults "
          "either";
    } else {
      return failed;
    }
  }
  return absl::NotFoundError(why);
}

bool FailedExpectation::AppliesTo(const sim::Scenario& scenario) const {
  const sim::ScenarioFile file{scenario, file_.expect, file_.outcomes};
  const absl::StatusOr<sim::ScenarioFile> read =
      sim::ParseScenario(ToText(file), CheckCondition);
  return read.ok() && *read == file;
}

bool FailedExpectation::FailsIn(const SimulatedRun& run) const {
  const std::vector<UnmetExpectation> unmet =
      JudgeOutcomes(file_.outcomes, run);
  if (unmet.empty() || !unmet.front().judged) return false;
  if (const auto* position = std::get_if<size_t>(&unmet.front().line);
      position != nullptr && ResultOf(run, *position) != result_) {
    return false;
  }
  if (kind_ == "write_gap" && follows_write_ &&
      !run.result().writes.HasWriteBefore(unmet.front().at.micros())) {
    return false;
  }
  return needs_faults_ ? IsMetWithoutFaults(run.scenario())
                       : CallsOfKey(run, unmet.front()) == calls_;
}

bool FailedExpectation::IsMetWithoutFaults(sim::Scenario scenario) const {
  sim::RemoveFaults(&scenario, 0, sim::FaultsOf(scenario));
  scenario.config.client_faults = false;
  if (!Validate(scenario).ok()) return false;
  return JudgeOutcomes(file_.outcomes, SimulatedRun(std::move(scenario)))
      .empty();
}

}  // namespace raregistry::tools
