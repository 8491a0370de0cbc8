// The cost of replacing a killed leader of five nodes with default timeouts.
#include <cstdint>
#include <iostream>
#include <optional>

#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

const uint64_t kFailovers = raft::Shortened(100, 5);

struct Failovers {
  uint64_t within_two_terms = 0;
  int64_t mean_us = 0;  // from the kill until another node leads
};

// Clients write during half of the failovers, so that the logs differ.
Scenario LeaderIsKilled(uint64_t seed, const WorldConfig& config) {
  const int64_t kill_us =
      2'500'000 + Draws(seed, Stream::kFaults).Between(0, config.heartbeat_us);
  Scenario scenario{.seed = seed, .config = config};
  scenario.config.nodes = 5;
  scenario.config.clients = 2;
  scenario.config.length_us = 5'000'000;
  scenario.plan = {
      .faults = {{kill_us, Crash{{Victim::kLeader}, false, 2'000'000}}},
      .heal_at_us = 4'500'000};
  if (seed % 2 == 0) {
    scenario.operations = DrawOperations(seed, 2, 100, kill_us);
  }
  return scenario;
}

Failovers MeasureFailovers(const WorldConfig& config) {
  Failovers all;
  int64_t total_us = 0;
  for (uint64_t seed = 1; seed <= kFailovers; ++seed) {
    const Scenario scenario = LeaderIsKilled(seed, config);
    const Instant killed(scenario.plan.faults.front().at_us);
    raft::Term before;
    std::optional<raft::Term> after;
    const auto on_step = [&](const NodeObserver::Step& step) {
      const raft::Raft& raft = step.state.raft();
      if (raft.role() != raft::Role::kLeader || after.has_value()) return;
      if (step.at <= killed) {
        before = raft.term();
        return;
      }
      after = raft.term();
      total_us += step.at - killed;
      all.within_two_terms += after->value() <= before.value() + 2 ? 1 : 0;
    };
    for (const Violation& violation :
         Simulate(scenario, {.nodes = {.on_step = on_step}}).violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation.text;
    }
    EXPECT_GT(before, raft::Term()) << "seed " << seed;
    EXPECT_GT(after, before) << "seed " << seed;
  }
  all.mean_us = total_us / static_cast<int64_t>(kFailovers);
  std::cout << all.within_two_terms << " of " << kFailovers
            << " within two terms; mean " << all.mean_us << " us\n";
  return all;
}

TEST(FailoverTest, DistantNodesRarelyNeedMoreThanTwoTerms) {
  const Failovers distant =
      MeasureFailovers({.distance = {.round_trip_us = 80'000}});
  EXPECT_GE(distant.within_two_terms, kFailovers * 9 / 10);
}

TEST(FailoverTest, NearbyNodesAreAsFastAsInVersion5) {
  const Failovers older =
      MeasureFailovers({.old_release = true, .old_version = 5});
  const Failovers newer =
      MeasureFailovers({.old_release = true, .old_version = 6});
  EXPECT_LE(newer.mean_us, older.mean_us);
}

}  // namespace
}  // namespace raregistry::sim
