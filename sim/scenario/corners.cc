// Which corner a seed draws (corners.h), and those that are about clients.
#include "sim/scenario/corners.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

// Chance, per million, that a seed of all faults draws such a world instead.
constexpr uint32_t kCornersAmongAll = 50'000;
// The chance, per million, that a corner case is one of the races.
constexpr uint32_t kRacesAmongCorners = 300'000;
constexpr uint32_t kSlowSnapshotsAmongCorners = 125'000;  // of the others

TimedOperation Ask(int64_t at_us, uint32_t client, registry::Operation what) {
  return {.at_us = at_us, .client = client, .body = std::move(what)};
}

// Fifty clients watch, names change constantly, and the members are slow. In
// each turn, a member can respond to only some of the clients that have
// changes. No client may starve.
void DrawCrowd(Scenario* scenario, Draws* draws) {
  constexpr uint32_t kWatchers = 50;
  constexpr int64_t kWriters = 8;
  constexpr int64_t kWriteUs = 5 * kMillisecond;
  WorldConfig& config = scenario->config;
  config.clients = kWatchers + kWriters;
  config.watch_us = 300 * kMillisecond;
  // The default budget would serve all watchers in one turn.
  config.bounds.node.work_per_turn = 256'000;
  scenario->plan.heal_at_us = config.length_us / 4;
  for (uint32_t node = 0; node < config.nodes; ++node) {
    scenario->plan.faults.push_back(
        {kSecond, SlowNode{{node},
                           draws->Between(10'000, 20'000),
                           scenario->plan.heal_at_us}});
  }
  const auto key = [](int64_t writer) {
    return "hot-" + std::to_string(writer);
  };
  for (int64_t writer = 0; writer < kWriters; ++writer) {
    scenario->operations.push_back(Ask(
        kSecond / 2, static_cast<uint32_t>(writer),
        registry::Register{.registry = kUniqueRegistry, .key = key(writer)}));
  }
  for (int64_t at_us = kSecond; at_us < scenario->plan.heal_at_us;
       at_us += kWriteUs) {
    const auto writer = static_cast<int64_t>(draws->Below(kWriters));
    scenario->operations.push_back(
        Ask(at_us, static_cast<uint32_t>(writer),
            registry::UpdateValue{.registry = kUniqueRegistry,
                                  .key = key(writer),
                                  .change = registry::SetValue{at_us}}));
  }
}

// Registries are dropped one after another, while clients watch one of them and
// occasionally pause. A member remembers only a few drops:
//   1. A client sees a name, and pauses.
//   2. The name is released, and its registry is dropped and created again.
//   3. Other registries are dropped, so the first drop is forgotten.
// The client must still learn that it has missed changes.
void DrawDrops(Scenario* scenario, Draws* draws) {
  constexpr uint64_t kOthers = 6;
  WorldConfig& config = scenario->config;
  config.clients = 20;
  config.watches = true;
  config.bounds.node.history_drops = 1 + draws->Below(3);
  scenario->plan.heal_at_us = config.length_us / 2;
  const auto ask = [&](int64_t at_us, registry::Operation what) {
    const auto client = static_cast<uint32_t>(draws->Below(config.clients));
    scenario->operations.push_back(Ask(at_us, client, std::move(what)));
  };
  int64_t at_us = kSecond / 2;
  while ((at_us += draws->Between(20, 80) * kMillisecond) <
         scenario->plan.heal_at_us) {
    const int64_t apart_us = draws->Between(1, 5) * kMillisecond;
    ask(at_us, registry::CreateRegistry{kPassing});
    ask(at_us + apart_us,
        registry::Register{
            .registry = kPassing, .key = "here", .value = at_us});
    if (draws->Chance(500'000)) continue;
    const int64_t gone_us = at_us + draws->Between(10, 60) * kMillisecond;
    ask(gone_us, registry::Unregister{
                     .registry = kPassing, .key = "here", .any_owner = true});
    ask(gone_us + apart_us, registry::DropRegistry{kPassing});
    ask(gone_us + 2 * apart_us, registry::CreateRegistry{kPassing});
    for (uint64_t i = draws->Below(kOthers); i > 0; --i) {
      const std::string other = kPassing + ("-" + std::to_string(i));
      ask(gone_us + 3 * apart_us, registry::CreateRegistry{other});
      ask(gone_us + 4 * apart_us, registry::DropRegistry{other});
    }
  }
  for (uint32_t client = 0; client < config.clients; ++client) {
    int64_t away_us = kSecond;
    while ((away_us += draws->Between(100, 1'000) * kMillisecond) <
           scenario->plan.heal_at_us) {
      scenario->plan.faults.push_back(
          {away_us,
           ClientPause{client, draws->Between(20, 300) * kMillisecond}});
    }
  }
  // Or the member has forgotten the changes themselves.
  if (draws->Chance(400'000)) config.bounds.node.history_changes = 2;
  registry::Limits& limits = config.bounds.node;
  if (draws->Chance(300'000)) limits.history_bytes = 200 + draws->Below(2'000);
  // Or registries come and go during snapshots, which take many turns.
  if (draws->Chance(500'000)) {
    limits.snapshot_bytes = 1'000;
    limits.snapshot_slice_bytes = 40;
  }
}

// Clients do something for a while; then all of them only live on. Nothing is
// wrong, so there is nothing to log.
void DrawIdle(Scenario* scenario, Draws* draws) {
  constexpr int64_t kPerSecond = 50;
  WorldConfig& config = scenario->config;
  const int64_t last_us = config.length_us / 10;
  scenario->operations = DrawOperations(
      scenario->seed, config.clients, kPerSecond * last_us / kSecond, last_us);
  // Remove ActFor commands. No client renews their sessions, whose expiry would
  // add log entries.
  std::erase_if(scenario->operations, [](const TimedOperation& operation) {
    const auto* command = std::get_if<registry::Operation>(&operation.body);
    return command != nullptr &&
           std::holds_alternative<registry::ActFor>(*command);
  });
  // By then every call has completed, and each client has acknowledged that in
  // a keep-alive, which takes at most a third of the longest lease.
  config.still_from_us =
      last_us + config.call_deadline_us + draws->Between(0, kSecond);
  scenario->plan.heal_at_us = config.length_us * 70 / 100;
}

// The first member has little memory, and clients register name after name. The
// leader, whichever node that is, must refuse new names before that member is
// full, and take them again when names were removed: at the end nearly all are.
void DrawLittleMemory(Scenario* scenario, Draws* draws) {
  constexpr int64_t kWriteUs = 4 * kMillisecond;
  WorldConfig& config = scenario->config;
  config.clients = 10;
  config.bounds.memory = static_cast<uint64_t>(draws->Between(30'000, 80'000));
  scenario->plan.heal_at_us = config.length_us * 70 / 100;
  uint64_t names = 0;
  const auto remove = [&](int64_t at_us, uint32_t client, uint64_t name) {
    scenario->operations.push_back(
        Ask(at_us, client,
            registry::Unregister{.registry = kUniqueRegistry,
                                 .key = "name-" + std::to_string(name),
                                 .any_owner = true}));
  };
  const int64_t full_until_us = scenario->plan.heal_at_us / 2;
  for (int64_t at_us = kSecond / 2; at_us < full_until_us; at_us += kWriteUs) {
    const auto client = static_cast<uint32_t>(draws->Below(config.clients));
    if (names > 0 && draws->Chance(200'000)) {
      remove(at_us, client, draws->Below(names));
      continue;
    }
    scenario->operations.push_back(
        Ask(at_us, client,
            registry::Register{.registry = kUniqueRegistry,
                               .key = "name-" + std::to_string(names++),
                               .value = at_us}));
  }
  // Twice, for some of it is lost with a leader.
  for (uint64_t i = 0; i < 2 * names; ++i) {
    remove(full_until_us + static_cast<int64_t>(i) * kMillisecond,
           static_cast<uint32_t>(i % config.clients), i % names);
  }
  for (int64_t at_us = kSecond; at_us < scenario->plan.heal_at_us;
       at_us += draws->Between(500, 2'000) * kMillisecond) {
    scenario->plan.faults.push_back({at_us, Depose{}});
  }
}

}  // namespace

bool IsOfCorners(const SeedOptions& options) {
  if (options.profile == Profile::kCorners) return !options.plan.has_value();
  return options.profile == Profile::kAll && !options.plan.has_value() &&
         !options.nodes.has_value() && !options.standard &&
         Draws(options.seed, ShapeKey::kCorners).Chance(kCornersAmongAll);
}

Scenario DrawCorner(const SeedOptions& options, const WorldConfig& usual) {
  Draws draws(options.seed, ShapeKey::kCorners, 1);
  Scenario scenario{.seed = options.seed, .config = usual};
  WorldConfig& config = scenario.config;
  config.election_us = 300 * kMillisecond;
  config.heartbeat_us = config.election_us / 6;
  config.disk = DiskProfile{};
  config.links = LinkProfile{};
  config.bounds = Bounds{};
  void (*const kDraw[])(Scenario*, Draws*) = {DrawCrowd,
                                              DrawDrops,
                                              DrawIdle,
                                              DrawRollingUpgrade,
                                              DrawDiskLostInChange,
                                              DrawLittleMemory,
                                              DrawSlowFollower};
  if (Draws races(options.seed, ShapeKey::kCorners, 2);
      races.Chance(kRacesAmongCorners)) {
    DrawRace(&scenario, &races);
  } else if (races.Chance(kSlowSnapshotsAmongCorners)) {
    DrawSlowSnapshots(&scenario, &draws);
  } else {
    kDraw[draws.Below(std::size(kDraw))](&scenario, &draws);
  }
  const auto by_time = [](const auto& a, const auto& b) {
    return a.at_us < b.at_us;
  };
  std::ranges::stable_sort(scenario.plan.faults, by_time);
  std::ranges::stable_sort(scenario.operations, by_time);
  return scenario;
}

}  // namespace raregistry::sim
