// The corners (corners.h) in which snapshots are slow.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "sim/faults/fault_plan.h"
#include "sim/scenario/corners.h"
#include "sim/world/durations.h"

namespace raregistry::sim {

// A node returns over a link that carries three to four times as much as the
// clients write. Its snapshot takes a second, in which the leader takes several
// more. The node must catch up while the writes and the slow link last.
void DrawSlowFollower(Scenario* scenario, Draws* draws) {
  constexpr int64_t kNames = 60;
  constexpr size_t kNameBytes = 1'500;
  constexpr size_t kWriteBytes = 400;
  constexpr int64_t kWriteUs = 20 * kMillisecond;
  constexpr int64_t kCrashUs = 200 * kMillisecond;  // after the first boot
  constexpr int64_t kHealUs = 6 * kSecond;
  WorldConfig& config = scenario->config;
  config.length_us = std::max(config.length_us, kHealUs);
  scenario->plan.heal_at_us = kHealUs;
  registry::Limits& limits = config.bounds.node;
  limits.snapshot_bytes = static_cast<uint64_t>(draws->Between(1'500, 3'000));
  limits.snapshot_slice_bytes = limits.snapshot_message_bytes = 2'000;
  // A heartbeat must not wait behind a window for an election timeout.
  config.bounds.raft.append_bytes = 2'000;
  config.bounds.raft.inflight_bytes = 8'000;
  // In some worlds the log exceeds its bound, and only the heal helps.
  if (draws->Chance(250'000)) {
    limits.catch_up_bytes = static_cast<uint64_t>(draws->Between(1, 20'000));
  } else {
    config.caught_up_us = kHealUs - 300 * kMillisecond;
  }

  const Victim slow{static_cast<uint32_t>(draws->Below(config.nodes))};
  const int64_t back_us = draws->Between(2'000, 2'400) * kMillisecond;
  scenario->plan.faults.push_back(
      {kCrashUs, Crash{.victim = slow, .down_us = back_us - kCrashUs}});
  scenario->plan.faults.push_back(
      {back_us, NodeWeather{.victim = slow,
                            .profile = {.bytes_per_second =
                                            draws->Between(80'000, 100'000)},
                            .length_us = kHealUs - back_us}});

  const auto ask = [&](int64_t at_us, int64_t name, registry::Operation what) {
    scenario->operations.push_back(
        {.at_us = at_us,
         .client = static_cast<uint32_t>(name % config.clients),
         .body = std::move(what)});
  };
  const auto key = [](int64_t name) { return "large-" + std::to_string(name); };
  for (int64_t name = 0; name < kNames; ++name) {
    ask(kSecond + name * 5 * kMillisecond, name,
        registry::Register{.registry = kUniqueRegistry,
                           .key = key(name),
                           .value = std::string(kNameBytes, 'v')});
  }
  // Only the first few names change, so the state keeps its size.
  for (int64_t at_us = 3 * kSecond / 2; at_us < kHealUs; at_us += kWriteUs) {
    const auto name = static_cast<int64_t>(draws->Below(config.clients));
    const std::string value =
        std::to_string(at_us) + std::string(kWriteBytes, 'w');
    ask(at_us, name,
        registry::UpdateValue{.registry = kUniqueRegistry,
                              .key = key(name),
                              .change = registry::SetValue{value}});
  }
}

// The nodes have little memory, and each takes its snapshots at its own pace,
// while clients overwrite values. Any node may fail while followers wait.
void DrawSlowSnapshots(Scenario* scenario, Draws* draws) {
  constexpr int64_t kWriteUs = 10 * kMillisecond;
  constexpr int64_t kHealUs = 6 * kSecond;
  WorldConfig& config = scenario->config;
  config.length_us = std::max(config.length_us, kHealUs);
  scenario->plan.heal_at_us = kHealUs;
  config.bounds.memory = 150'000 + draws->Below(50'000);
  registry::Limits& limits = config.bounds.node;
  limits.snapshot_bytes = static_cast<uint64_t>(draws->Between(2'000, 8'000));
  limits.snapshot_surge_bytes = limits.snapshot_bytes;
  limits.snapshot_slice_bytes = static_cast<uint64_t>(draws->Between(40, 400));
  limits.snapshot_gap_syncs = draws->Below(5);
  limits.snapshot_copy_bytes = uint64_t{1'000} << draws->Below(6);
  config.bounds.raft.append_bytes = 2'000;
  config.bounds.raft.inflight_bytes = 4'000;
  config.bounds.raft.uncommitted_bytes = 8'000;
  config.bounds.raft.cache_bytes = uint64_t{2'000} << draws->Below(5);

  for (uint32_t node = 0; node < config.nodes; ++node) {
    if (draws->Chance(300'000)) continue;
    const int64_t job_us = (20 * kMillisecond) << draws->Below(8);
    scenario->plan.faults.push_back(
        {kSecond, SlowDisk{.victim = {node},
                           .percent = 100 * job_us / config.disk.job_us,
                           .length_us = kHealUs - kSecond,
                           .snapshots_only = true}});
  }
  for (uint64_t left = draws->Below(3); left > 0; --left) {
    const int64_t at_us = draws->Between(2 * kSecond, kHealUs - kSecond);
    const Victim victim{draws->Chance(500'000) ? Victim::kLeader
                                               : Victim::kFollower};
    scenario->plan.faults.push_back(
        {at_us, Crash{.victim = victim, .down_us = 2 * kSecond}});
  }
  const auto key = [](uint32_t client) {
    return "large-" + std::to_string(client);
  };
  for (uint32_t client = 0; client < config.clients; ++client) {
    scenario->operations.push_back(
        {.at_us = kSecond,
         .client = client,
         .body = registry::Operation(registry::Register{
             .registry = kUniqueRegistry, .key = key(client)})});
  }
  for (int64_t at_us = 3 * kSecond / 2; at_us < kHealUs; at_us += kWriteUs) {
    const auto client = static_cast<uint32_t>(draws->Below(config.clients));
    const std::string value = std::to_string(at_us) + std::string(1'000, 'w');
    scenario->operations.push_back(
        {.at_us = at_us,
         .client = client,
         .body = registry::Operation(
             registry::UpdateValue{.registry = kUniqueRegistry,
                                   .key = key(client),
                                   .change = registry::SetValue{value}})});
  }
}

}  // namespace raregistry::sim
