// A property with its own operations and invariants. See docs/fault-suites.md.
#include "sim/property.h"

#include <set>

namespace raregistry::sim {

// Clients add 1 to a counter, under generated crashes.
Scenario AnyIncrements() {
  Scenario scenario = *AnyScenario(Profile::kProcess);
  const registry::Operation create = registry::Register{"unique", "n", 0};
  const registry::Operation add =
      registry::UpdateValue{.registry = "unique",
                            .key = "n",
                            .change = registry::AddValue{1},
                            .any_owner = true};
  scenario.operations = {{.at_us = 200'000, .body = create}};
  for (int left = *AnyBetween(1, 50); left > 0; --left) {
    scenario.operations.push_back({.at_us = *AnyBetween(200'000, 3'400'000),
                                   .client = *AnyBetween(0U, 1U),
                                   .body = add});
  }
  return scenario;
}

Outcome CheckIncrements(const Scenario& scenario) {
  bool holds = true;
  Observers observers;
  observers.nodes.on_step = [&](const NodeObserver::Step& step) {
    holds &= step.state.state().applied() <= step.state.raft().commit();
  };
  const SimulationResult result = Simulate(scenario, observers);
  std::set<registry::Value> seen;  // No two increments see the same value.
  for (const auto& [position, response] : result.responses) {
    const auto* reply = std::get_if<registry::CommandReply>(&response);
    if (reply && reply->previous) holds &= seen.insert(*reply->previous).second;
  }
  return OutcomeOf(result, holds);
}

TEST(MyRaft, Counts) {
  EXPECT_TRUE(HoldsForAll(AnyIncrements, CheckIncrements));
}

}  // namespace raregistry::sim
