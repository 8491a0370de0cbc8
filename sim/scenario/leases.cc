// Generates worlds in which leaders change constantly and clients are silent
// (scenario.h), to test the bounds of a lease across any number of leaders.
//
// In about half of the worlds, the leader dies, shuts down or is asked to hand
// over every TTL/2 to TTL. In a quarter, leaders are cut off as soon as they
// are elected. In the rest, a leader is cut off and then leads again. In some
// worlds, all members occasionally lose power. Clients die, or stay silent
// until just before their lease expires. LeaseBound limits how long a session
// may survive, and counts only the time in which a leader commits.
#include <algorithm>
#include <string>
#include <vector>

#include "sim/faults/fault_plan.h"
#include "sim/scenario/scenario.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

// Chance, per million, that a seed of all faults draws such a world instead.
constexpr uint32_t kLeasesAmongAll = 50'000;
// ... and that leaders are deposed, among those worlds.
constexpr uint32_t kShortReigns = 250'000;
// ... and that one node leads repeatedly, among the others.
constexpr uint32_t kReturningLeader = 300'000;
// This client never dies, because it requests the leadership transfers.
constexpr uint32_t kAsker = 0;

void DrawLeaders(Scenario* scenario, Draws* draws) {
  const int64_t ttl_us = scenario->config.lease_us;
  int64_t at_us = kSecond / 2;
  while ((at_us += draws->Between(ttl_us / 2, ttl_us)) <
         scenario->plan.heal_at_us) {
    const int64_t down_us = draws->Between(10'000, ttl_us / 2);
    const uint64_t how = draws->Below(4);
    const bool power = draws->Chance(500'000);
    if (how == 0) {
      scenario->operations.push_back(
          {.at_us = at_us,
           .client = kAsker,
           .body = registry::TransferRequest{raft::kNobody}});
    } else if (how == 1) {
      scenario->plan.faults.push_back(
          {at_us, CleanStop{{Victim::kLeader}, down_us}});
    } else {
      scenario->plan.faults.push_back(
          {at_us, Crash{{Victim::kLeader}, power, down_us}});
    }
  }
}

// Draws leaders that are deposed before their first entry is committed, and
// lead again later. Slow disks lengthen the time before that commit. Clients
// reach such a leader, and some of them die:
//   1. n1 leads, and receives a request from A. n1 is cut off, and n2 leads.
//   2. A dies. n2 marks A as silent, and stops.
//   3. n1 leads again, and must not treat A's old request as recent.
void DrawShortReigns(Scenario* scenario, Draws* draws) {
  WorldConfig& config = scenario->config;
  config.disk.job_us = draws->Between(5'000, 20'000);
  int64_t at_us = kSecond / 2;
  while ((at_us += draws->Between(config.lease_us / 2, config.lease_us)) <
         scenario->plan.heal_at_us) {
    scenario->operations.push_back(
        {.at_us = at_us,
         .client = kAsker,
         .body = registry::TransferRequest{raft::kNobody}});
    scenario->plan.faults.push_back(
        {at_us + draws->Between(1, 5) * config.disk.job_us,
         Partition{.with = {Victim::kLeader},
                   .way = Partition::Way::kOut,
                   .block = SimNetwork::Block::kLose,
                   .length_us = config.election_us * 3 / 2}});
  }
}

// The same node leads again and again, usually without a restart. Each time, it
// is cut off from everyone and appends entries that its successor overwrites.
// It must not rely on anything from its earlier terms.
void DrawReturningLeader(Scenario* scenario, Draws* draws) {
  WorldConfig& config = scenario->config;
  // The node then expires sessions before it notices that it is cut off.
  config.election_us = config.lease_us;
  int64_t at_us = kSecond / 2;
  while (at_us < scenario->plan.heal_at_us) {
    // The node may have to reconnect and catch up first.
    for (const int64_t later_us : {10'000, 50'000, 150'000}) {
      scenario->operations.push_back(
          {.at_us = at_us + later_us,
           .client = kAsker,
           .body = registry::TransferRequest{{.slot = 1, .incarnation = 1}}});
    }
    at_us += draws->Between(config.lease_us / 2, config.lease_us);
    const int64_t length_us = 2 * config.election_us;
    if (at_us + length_us >= scenario->plan.heal_at_us) return;
    scenario->plan.faults.push_back(
        {at_us, Partition{.with = {0}, .length_us = length_us}});
    for (uint32_t client = 0; client < config.clients; ++client) {
      scenario->plan.faults.push_back(
          {at_us, ClientCut{client, 1, Way::kBoth, length_us}});
    }
    at_us += length_us;
  }
}

// All members lose power, and their disks are slow for a while. A leader then
// receives requests before it has applied the entries that open and mark their
// sessions.
void DrawPowerCuts(Scenario* scenario, Draws* draws) {
  const int64_t ttl_us = scenario->config.lease_us;
  int64_t at_us = kSecond / 2;
  while ((at_us += draws->Exponential(3 * ttl_us)) <
         scenario->plan.heal_at_us) {
    scenario->plan.faults.push_back(
        {at_us, PowerCut{draws->Between(5'000, ttl_us / 8)}});
    const int64_t percent = draws->Between(100, 5'000);
    for (uint32_t node = 0; node < scenario->config.nodes; ++node) {
      scenario->plan.faults.push_back(
          {at_us + 1, SlowDisk{{node}, percent, ttl_us}});
    }
  }
}

void DrawClients(Scenario* scenario, Draws* draws) {
  const int64_t ttl_us = scenario->config.lease_us;
  const int64_t heal_us = scenario->plan.heal_at_us;
  for (uint32_t client = kAsker + 1; client < scenario->config.clients;
       ++client) {
    int64_t at_us = draws->Between(kSecond / 2, heal_us / 3);
    if (draws->Chance(600'000)) {
      scenario->plan.faults.push_back(
          {at_us, ClientCrash{client, heal_us - at_us}});
      continue;
    }
    while (at_us < heal_us) {
      const int64_t silent_us = draws->Between(ttl_us / 2, ttl_us);
      scenario->plan.faults.push_back({at_us, ClientPause{client, silent_us}});
      at_us += silent_us + draws->Between(0, ttl_us / 2);
    }
  }
}

}  // namespace

bool IsOfLeases(const SeedOptions& options) {
  if (options.profile == Profile::kLeases) return !options.plan.has_value();
  return options.profile == Profile::kAll && !options.plan.has_value() &&
         !options.nodes.has_value() && !options.standard &&
         Draws(options.seed, ShapeKey::kLeases).Chance(kLeasesAmongAll);
}

Scenario DrawLeases(const SeedOptions& options, const WorldConfig& usual) {
  Draws draws(options.seed, ShapeKey::kLeases, 1);
  Scenario scenario{.seed = options.seed, .config = usual};
  WorldConfig& config = scenario.config;
  // A shorter run has no room for these events.
  config.length_us = std::max(config.length_us, 3 * kSecond);
  // In seven to sixteen of them leaders change and clients are silent.
  config.lease_us = config.length_us / draws.Between(10, 24);
  config.links = LinkProfile{};
  const uint64_t looks = config.bounds.node.leases_per_check;
  config.bounds = Bounds{};
  config.bounds.node.leases_per_check = looks;
  // Small snapshot thresholds test that the marks are restored from snapshots.
  const uint64_t snapshots[] = {1'000, 16'000, registry::kSnapshotEveryBytes};
  config.bounds.node.snapshot_bytes = snapshots[draws.Below(3)];
  scenario.plan.heal_at_us = config.length_us * 70 / 100;
  const int64_t operations =
      options.operations_per_second.value_or(40) * config.length_us / kSecond;
  scenario.operations = DrawOperations(options.seed, config.clients, operations,
                                       scenario.EndUs() * 85 / 100);
  Draws reigns(options.seed, ShapeKey::kLeases, 3);
  if (reigns.Chance(kShortReigns)) {
    DrawShortReigns(&scenario, &reigns);
  } else if (reigns.Chance(kReturningLeader)) {
    DrawReturningLeader(&scenario, &reigns);
  } else {
    DrawLeaders(&scenario, &draws);
  }
  DrawClients(&scenario, &draws);
  Draws power(options.seed, ShapeKey::kLeases, 2);
  if (power.Chance(400'000)) DrawPowerCuts(&scenario, &power);
  const auto by_time = [](const auto& a, const auto& b) {
    return a.at_us < b.at_us;
  };
  std::ranges::stable_sort(scenario.plan.faults, by_time);
  std::ranges::stable_sort(scenario.operations, by_time);
  return scenario;
}

}  // namespace raregistry::sim
