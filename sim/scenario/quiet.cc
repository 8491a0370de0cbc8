// Generates quiet worlds (scenario.h). Hardly anything happens in them, which
// exposes work that is done only when an unrelated event triggers it. A run has
// these phases:
//   1. Clients write, and then only read.
//   2. The faults heal, all clients die, and nothing happens.
//   3. The clients return, and leadership moves from member to member.
//
// Before the heal, one member of a larger cluster is down for a while. It
// misses so much that it receives a snapshot while no client writes. In a
// cluster of one, the node restarts, and only its own deadlines wake it until
// the clients return.
//
// In half of the larger clusters, leases expire while all disks hang. The
// leader cannot end the sessions, so the keep-alives of returning clients wait.
// The leader then loses contact with the other members, and steps down.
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
constexpr uint32_t kQuietAmongAll = 60'000;

// These times are percentages of the run's length.
constexpr int64_t kLastWrite = 18;
constexpr int64_t kHeal = 30;
// A call must complete within this time, even across a change of leader. A
// transfer takes a few milliseconds. A refused client then waits for its
// shortest back-off and for its other requests to the old leader, at most 10 ms
// each.
constexpr int64_t kAnswerUs = 30'000;
// A client asks so soon after a hand-over has begun, at the latest.
constexpr int64_t kMeanwhileUs = 1'000;

template <typename T>
void SortByTime(std::vector<T>* all) {
  std::stable_sort(all->begin(), all->end(),
                   [](const T& a, const T& b) { return a.at_us < b.at_us; });
}

uint32_t DrawNodes(const SeedOptions& options, Draws* draws) {
  constexpr uint32_t kNodes[] = {1, 1, 3, 5};
  const uint32_t drawn = kNodes[draws->Below(4)];
  return options.nodes.value_or(drawn);
}

// In a larger cluster, one member is down during the writes. In a cluster of
// one, the member restarts after the writes.
void DrawAbsence(const WorldConfig& config, FaultPlan* plan, Draws* draws) {
  const int64_t last_write_us = config.length_us * kLastWrite / 100;
  const int64_t early_us = draws->Between(last_write_us / 4, last_write_us / 2);
  const int64_t late_us = draws->Between(last_write_us, plan->heal_at_us);
  const bool power = draws->Chance(500'000);
  if (config.nodes == 1) {
    plan->faults.push_back(
        {late_us, Crash{{Victim::kLeader}, power, /*down_us=*/20'000}});
  } else {
    plan->faults.push_back(
        {early_us, Crash{{Victim::kFollower}, power, late_us - early_us}});
  }
}

// A client is silent until its lease runs out, if that is neither too short nor
// too long; and asks the leader before anything about it can be committed.
void DrawReturns(const WorldConfig& config, FaultPlan* plan, Draws* draws) {
  const int64_t hang_us = config.length_us * kLastWrite / 100;
  const int64_t cut_us = plan->heal_at_us - config.election_us * 3 / 2;
  if (cut_us <= hang_us) return;  // in a run of a few seconds
  for (uint32_t client = 0; client < config.clients; ++client) {
    const int64_t from_us = draws->Between(hang_us / 6, hang_us * 5 / 6);
    const int64_t back_us =
        draws->Between(hang_us, cut_us + config.election_us / 2);
    plan->faults.push_back({from_us, ClientPause{client, back_us - from_us}});
  }
  for (uint32_t node = 0; node < config.nodes; ++node) {
    plan->faults.push_back(
        {hang_us, DiskStall{{node}, plan->heal_at_us - hang_us}});
  }
  plan->faults.push_back(
      {cut_us, Partition{.with = {Victim::kLeader},
                         .length_us = plan->heal_at_us - cut_us}});
}

// Often enough that each client is refused again and again, because all of them
// ask in the middle.
void AddHandOvers(Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kHandOvers);
  const WorldConfig& config = scenario->config;
  const int64_t last_us = scenario->EndUs() * 85 / 100;
  int64_t at_us = scenario->LeaderDueUs();
  while ((at_us += draws.Between(100'000, 400'000)) < last_us) {
    const auto client = static_cast<uint32_t>(draws.Below(config.clients));
    scenario->operations.push_back(
        {.at_us = at_us,
         .client = client,
         .body = registry::TransferRequest{raft::kNobody}});
    for (uint32_t asker = 0; asker < config.clients; ++asker) {
      scenario->operations.push_back(
          {.at_us = at_us + draws.Between(0, kMeanwhileUs),
           .client = asker,
           .body = registry::Operation(
               registry::Register{.registry = kUniqueRegistry,
                                  .key = "own-" + std::to_string(asker),
                                  .value = at_us})});
    }
  }
}

}  // namespace

bool IsQuiet(const SeedOptions& options) {
  if (options.profile == Profile::kQuiet) return !options.plan.has_value();
  return options.profile == Profile::kAll && !options.plan.has_value() &&
         !options.nodes.has_value() && !options.standard &&
         Draws(options.seed, ShapeKey::kQuiet).Chance(kQuietAmongAll);
}

Scenario DrawQuiet(const SeedOptions& options, const WorldConfig& usual) {
  Draws draws(options.seed, ShapeKey::kQuiet, 1);
  Scenario scenario{.seed = options.seed, .config = usual};
  WorldConfig& config = scenario.config;
  config.nodes = DrawNodes(options, &draws);
  config.election_us = std::max<int64_t>(config.election_us, 300'000);
  config.heartbeat_us = config.election_us / 6;
  config.disk = DiskProfile{};
  config.links = LinkProfile{};
  config.bounds = Bounds{};
  config.bounds.node.snapshot_bytes = 1'000;
  config.answer_us = kAnswerUs;
  scenario.plan.heal_at_us = config.length_us * kHeal / 100;
  DrawAbsence(config, &scenario.plan, &draws);
  if (config.nodes > 1 && draws.Chance(500'000)) {
    DrawReturns(config, &scenario.plan, &draws);
  }
  SortByTime(&scenario.plan.faults);
  for (uint32_t client = 0; client < config.clients; ++client) {
    const int64_t back_us = scenario.SilentUntilUs() + draws.Between(1, 50'000);
    scenario.plan.lingering.push_back(
        ClientCrash{client, back_us - scenario.plan.heal_at_us});
  }

  const int64_t operations =
      options.operations_per_second.value_or(50) * config.length_us / kSecond;
  scenario.operations = DrawOperations(options.seed, config.clients, operations,
                                       scenario.EndUs() * 85 / 100);
  const int64_t last_write_us = config.length_us * kLastWrite / 100;
  std::erase_if(scenario.operations, [&](const TimedOperation& operation) {
    const bool writes =
        std::holds_alternative<registry::Operation>(operation.body);
    return writes && operation.at_us >= last_write_us &&
           operation.at_us < scenario.LeaderDueUs();
  });
  AddHandOvers(&scenario);
  SortByTime(&scenario.operations);
  return scenario;
}

}  // namespace raregistry::sim
