#include "sim/scenario/extremes.h"

#include <algorithm>
#include <cstdint>

#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

constexpr uint64_t kSegmentBytesOfLargeValues = 1 << 20;

void DrawFrequentSnapshots(Draws* draws, registry::Limits* limits) {
  limits->snapshot_bytes = draws->Between(200, 2'000);
  limits->snapshot_soonest_bytes = limits->snapshot_bytes / 2;
}

// The limits on throughput must leave room for what the clients ask, because
// the rules demand progress.
void DrawTinyLimits(Draws draws, Scenario* scenario) {
  const uint64_t load = HasHeavyLoad(*scenario) ? 16 : 1;
  const uint64_t clients = SpareProcess(*scenario) - scenario->config.nodes;
  Bounds& bounds = scenario->config.bounds;
  raft::Limits& raft = bounds.raft;
  raft.append_bytes = load * draws.Between(500, 2'000);
  raft.append_entries = load * draws.Between(4, 8);
  raft.inflight_appends = draws.Between(3, 6);
  raft.inflight_bytes = 2 * raft.append_bytes;
  raft.uncommitted_bytes = load * draws.Between(1'000, 5'000);
  raft.apply_lag = draws.Between(1, 50);
  raft.batch_entries = draws.Between(1, 4);
  registry::Limits& node = bounds.node;
  node.waiting_reads = clients * draws.Between(1, 3);
  node.watchers = clients * (scenario->workloads.empty() ? 1 : 8);
  node.leases_per_check = draws.Between(1, 2);
  DrawFrequentSnapshots(&draws, &node);
  node.snapshot_slice_bytes = load * draws.Between(100, 500);
  node.snapshot_message_bytes = load * draws.Between(1, 1'000);
  node.snapshot_copy_bytes = draws.Between(1, 300);
  node.snapshot_syncs = draws.Between(4, 16);
  node.snapshot_gap_syncs = draws.Below(5);
  node.snapshot_surge_bytes = node.snapshot_bytes;
  node.catch_up_bytes = draws.Between(1, 20'000);
  node.history_changes = draws.Between(2, 50);
  node.history_drops = draws.Between(1, 2);
  node.history_bytes = draws.Between(500, 8'000);
  node.changes_bytes = draws.Between(1, 250);
  node.work_per_turn = load * (uint64_t{1'000} << draws.Below(6));
  node.request_bytes = load * draws.Between(4'000, 16'000);
  node.page_items = load * draws.Between(1, 3);
  node.batch_items = draws.Between(1, 4);
  bounds.peer_queue_bytes = 2 * raft.inflight_bytes;
  bounds.inputs_per_turn = draws.Between(1, 3);
  bounds.short_timers = true;
  scenario->config.segment_bytes = 2 << 10;
  for (WorkloadSpec& spec : scenario->workloads) {
    if (spec.name == "names" || spec.name == "actors") spec.Set("small", 1);
    if (spec.name == "actors") spec.Set("batch_items", node.batch_items);
  }
}

void DrawLittleRoomForClients(Draws draws, Profile profile,
                              Scenario* scenario) {
  Bounds& bounds = scenario->config.bounds;
  const bool heavy = HasHeavyLoad(*scenario);
  bounds.all_client_queues_bytes = (heavy ? 16'000 : 250) << draws.Below(4);
  // A node evicts clients unless the responses of one turn fit. After a
  // recovery, each revision and session in them takes 8 bytes instead of 2.
  if (std::ranges::any_of(scenario->plan.faults, [](const TimedFault& timed) {
        return std::holds_alternative<LoseCluster>(timed.fault);
      })) {
    bounds.all_client_queues_bytes =
        std::max<uint64_t>(bounds.all_client_queues_bytes, 500);
  }
  if (!scenario->workloads.empty()) return;
  bounds.client_queue_bytes =
      std::min<uint64_t>(bounds.client_queue_bytes, 4'000);
  bounds.node.changes_bytes =
      std::min(bounds.node.changes_bytes, bounds.client_queue_bytes / 2);
  if (!HasCrashes(profile) || draws.Chance(500'000)) return;
  // A refused client makes no progress, so a restart lifts the limit.
  bounds.clients_max = draws.Between(1, scenario->config.clients);
  AddFault(scenario->plan.heal_at_us * 3 / 4, Crash{.down_us = 1'000},
           scenario);
}

// Demotes a voter. The request is repeated, because a fault may be in its way.
void DrawLearner(Draws draws, Scenario* scenario) {
  const WorldConfig& config = scenario->config;
  // Those that change their members anyway have learners of their own.
  if (config.nodes < 3 || ChangesMembers(*scenario) ||
      FindWorkload(*scenario, "rejoin") != nullptr) {
    return;
  }
  const raft::MemberChange demote{
      .node = {static_cast<uint8_t>(1 + draws.Below(config.nodes)), 1},
      .to = raft::Standing::kLearner};
  const int64_t last_us = scenario->plan.heal_at_us - config.call_deadline_us;
  if (last_us <= 0) return;
  for (const int64_t at_us : {last_us / 8, last_us / 2}) {
    AddOperations(
        {{.at_us = at_us, .body = registry::ChangeMembersRequest{{demote}}}},
        scenario);
  }
}

void DrawLeadAfterSnapshot(Draws draws, Profile profile, Scenario* scenario) {
  scenario->config.lead_after_snapshot = true;
  DrawFrequentSnapshots(&draws, &scenario->config.bounds.node);
  if (!HasCrashes(profile)) return;
  const int64_t heal_us = scenario->plan.heal_at_us;
  AddFault(draws.Between(heal_us / 8, heal_us / 2),
           Crash{.victim = {Victim::kFollower}, .down_us = heal_us / 4},
           scenario);
}

// Only `mixed` combines workloads, and `limits` cannot tell a quota or a full
// cluster from a failure.
void AddLargestRequests(Scenario* scenario) {
  const Bounds& bounds = scenario->config.bounds;
  if (bounds.memory != 0 || bounds.node.requests_per_second != 0) return;
  Scenario candidate = *scenario;
  if (FindWorkload(candidate, "limits") == nullptr) {
    candidate.workloads.push_back({"limits"});
  }
  std::ranges::find(candidate.workloads, "limits", &WorkloadSpec::name)
      ->Set("full_records", 1);
  candidate.config.bounds.session_ttl_max_ms = 120'000;
  if (IsAllowed(candidate)) *scenario = candidate;
}

void DrawAnyExtremes(const SeedOptions& options, bool largest_requests,
                     Scenario* scenario) {
  const WorldConfig& config = scenario->config;
  // The time limits of degraded and distant runs assume the usual throughput.
  if (options.standard || options.plan.has_value() ||
      config.degraded_sync_us > 0 || config.distance.round_trip_us > 0) {
    return;
  }
  const auto stream = [&options](uint64_t part) {
    return Draws(options.seed, ShapeKey::kExtremes, part);
  };
  Draws draws = stream(0);
  if (!draws.Chance(100'000)) return;
  if (draws.Chance(400'000) && largest_requests) AddLargestRequests(scenario);
  const bool tiny = draws.Chance(600'000);
  if (tiny) DrawTinyLimits(stream(1), scenario);
  Bounds& bounds = scenario->config.bounds;
  bounds.raft.read_fallback_us = stream(5).Between(1'000, 20'000);
  bounds.node.keep_alive_pause_us = stream(6).Between(1'000, 50'000);
  if (draws.Chance(500'000) || tiny) {
    DrawLittleRoomForClients(stream(2), options.profile, scenario);
  }
  if (draws.Chance(400'000)) DrawLearner(stream(3), scenario);
  if (draws.Chance(600'000)) {
    DrawLeadAfterSnapshot(stream(4), options.profile, scenario);
  }
}

// One client fills a registry with more than a page. It then keeps replacing
// values, while the other clients list and watch that registry.
void DrawLargeValues(Draws* draws, Scenario* scenario) {
  constexpr uint64_t kKeys = 20;
  constexpr int64_t kMost = registry::kValueBytesMax;
  WorldConfig& config = scenario->config;
  config.segment_bytes = kSegmentBytesOfLargeValues;
  config.watches = true;
  const int64_t last_us = scenario->EndUs() * 85 / 100;
  std::vector<TimedOperation> more;
  for (uint64_t i = 0; i < 2 * kKeys; ++i) {
    const std::string key = "large-" + std::to_string(i % kKeys);
    const bool first = i < kKeys;
    std::string value = std::to_string(i);
    value.resize(first ? draws->Between(kMost * 3 / 4, kMost)
                       : draws->LogUniform(4, kMost),
                 '.');
    const int64_t at_us =
        draws->Between(last_us / 8, first ? last_us / 4 : last_us);
    if (first) {
      more.push_back({at_us, 0,
                      registry::Operation(
                          registry::Register{kUniqueRegistry, key, value})});
      continue;
    }
    more.push_back({at_us, 0,
                    registry::Operation(registry::UpdateValue{
                        kUniqueRegistry, key, registry::SetValue{value}})});
    if (i % 4 == 0) {
      more.push_back(
          {at_us, 1, registry::ReadOperation(registry::List{kUniqueRegistry})});
    }
  }
  AddOperations(more, scenario);
}

void DrawSlowSnapshotsAndRestart(Draws* draws, Scenario* scenario) {
  const WorldConfig& config = scenario->config;
  const int64_t heal_us = scenario->plan.heal_at_us;
  for (uint32_t node = 0; node < config.nodes; ++node) {
    if (draws->Chance(500'000)) continue;
    const int64_t job_us = (10 * kMillisecond) << draws->Below(8);
    AddFault(heal_us / 8,
             SlowDisk{.victim = {node},
                      .percent = 100 * job_us / config.disk.job_us,
                      .length_us = heal_us * 3 / 4,
                      .snapshots_only = true},
             scenario);
  }
  const Victim victim{static_cast<uint32_t>(draws->Below(config.nodes))};
  const int64_t at_us = draws->Between(heal_us / 4, heal_us / 2);
  const int64_t down_us = draws->Between(heal_us / 8, heal_us * 3 / 8);
  if (draws->Chance(500'000)) {
    AddFault(at_us, Crash{.victim = victim, .down_us = down_us}, scenario);
  } else {
    AddFault(at_us, CleanStop{.victim = victim, .down_us = down_us}, scenario);
  }
}

}  // namespace

void DrawSmallCache(const SeedOptions& options, Scenario* scenario) {
  WorldConfig& config = scenario->config;
  Draws draws(options.seed, ShapeKey::kLittleMemory);
  if (!draws.Chance(143'000) || options.standard || options.plan.has_value() ||
      config.degraded_sync_us > 0 || config.distance.round_trip_us > 0) {
    return;
  }
  const bool heavy = HasHeavyLoad(*scenario) ||
                     config.segment_bytes == kSegmentBytesOfLargeValues;
  const uint64_t load = heavy ? 16 : 1;
  config.bounds.raft.cache_bytes = load * draws.LogUniform(100, 8'000);
  registry::Limits& limits = config.bounds.node;
  DrawFrequentSnapshots(&draws, &limits);
  limits.snapshot_surge_bytes = limits.snapshot_bytes;
  limits.snapshot_copy_bytes = load * draws.LogUniform(100, 4'000);
  // The other clients cannot tell a full cluster from a failure.
  const bool tolerates_limit =
      std::ranges::all_of(scenario->workloads, [](const WorkloadSpec& spec) {
        return spec.name == "names" || spec.name == "http";
      });
  if (!heavy && tolerates_limit && config.bounds.memory == 0) {
    config.bounds.memory = 400'000;
  }
  // These two worlds judge their own faults, and no others.
  const bool takes_faults = FindWorkload(*scenario, "neighbors") == nullptr &&
                            FindWorkload(*scenario, "incidents") == nullptr;
  if (takes_faults && HasCrashes(options.profile) &&
      scenario->plan.heal_at_us > 0) {
    DrawSlowSnapshotsAndRestart(&draws, scenario);
  }
}

void DrawMagnitudes(const SeedOptions& options, Scenario* scenario) {
  WorldConfig& config = scenario->config;
  Draws draws(options.seed, ShapeKey::kMagnitudes);
  config.cluster_checks = !options.standard && !options.plan.has_value() &&
                          raft::Mix(options.seed) % 4 == 0;
  if (!draws.Chance(200'000) || options.standard || options.plan.has_value() ||
      config.degraded_sync_us > 0 || config.distance.round_trip_us > 0) {
    return;
  }
  // Tiny limits and heavy loads need the usual speed.
  const bool has_room =
      config.bounds.raft == raft::Limits() && !HasHeavyLoad(*scenario);
  config.links.delay_us = draws.LogUniform(1, has_room ? 5'000 : 1'500);
  config.links.jitter_us = draws.LogUniform(1, has_room ? 1'000 : 300);
  config.disk.job_us = draws.LogUniform(1, 400);
  if (!scenario->workloads.empty()) return;
  config.call_deadline_us = draws.LogUniform(2'000, config.call_deadline_us);
  if (config.bounds == Bounds() && scenario->plan.lingering.empty()) {
    config.call_deadline_us = WorldConfig().call_deadline_us;
    DrawLargeValues(&draws, scenario);
  }
}

bool HasHeavyLoad(const Scenario& scenario) {
  return std::ranges::any_of(scenario.workloads, [](const WorkloadSpec& spec) {
    return spec.name == "limits" || spec.name == "letters" ||
           spec.name == "busy" || (spec.name == "names" && spec.Has("race"));
  });
}

void DrawExtremes(const SeedOptions& options, Scenario* scenario) {
  DrawAnyExtremes(options, /*largest_requests=*/false, scenario);
}

void DrawExtremesWithLargestRequests(const SeedOptions& options,
                                     Scenario* scenario) {
  DrawAnyExtremes(options, /*largest_requests=*/true, scenario);
}

}  // namespace raregistry::sim
