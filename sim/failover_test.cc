// The cost of replacing a killed leader of five nodes with default timeouts.
#include <array>
#include <cstdint>
#include <iostream>
#include <optional>
#include <string>
#include <variant>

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

// The leader is killed, hands over or hangs, in turn.
TEST(FailoverTest, IdleClientsKeepTheirNamesAndTokens) {
  constexpr uint32_t kClients = 100;
  constexpr int64_t kGapUs = 2'500'000;
  const auto failures = static_cast<int64_t>(raft::Shortened(300, 12));
  const int64_t end_us = (failures + 2) * kGapUs;
  Scenario scenario{.seed = 1};
  scenario.config = {.clients = kClients,
                     .length_us = end_us + 2 * kGapUs,
                     .lease_us = 10'000'000,
                     .client_faults = false};
  const std::array<Fault, 3> faults = {Crash{{Victim::kLeader}, false, 500'000},
                                       TransferLeader{{Victim::kFollower}},
                                       Pause{{Victim::kLeader}, 1'200'000}};
  for (int64_t i = 0; i < failures; ++i) {
    scenario.plan.faults.push_back({(i + 2) * kGapUs, faults[i % 3]});
  }
  scenario.plan.heal_at_us = end_us + kGapUs;
  auto& operations = scenario.operations;
  operations.push_back(
      {2'000'000, 0, registry::Operation(registry::CreateRegistry{"idle"})});
  for (uint32_t client = 0; client < kClients; ++client) {
    const registry::Register name{"idle", std::to_string(client)};
    operations.push_back({3'000'000, client, registry::Operation(name)});
  }
  for (uint32_t client = 0; client < kClients; ++client) {
    const registry::Lookup name{"idle", std::to_string(client)};
    operations.push_back({end_us, client, registry::ReadOperation(name)});
  }
  const SimulationResult result = Simulate(scenario);
  for (const Violation& one : result.violations) ADD_FAILURE() << one.text;
  EXPECT_GE(result.leaders_lost(), static_cast<uint64_t>(failures));
  for (size_t i = 1; i <= kClients; ++i) {
    const auto& held = std::get<registry::CommandReply>(result.responses.at(i));
    const auto& found =
        std::get<registry::ReadReply>(result.responses.at(i + kClients));
    ASSERT_EQ(found.registrations.size(), 1U) << i;
    EXPECT_EQ(found.registrations[0].revision, held.revision) << i;
  }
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
