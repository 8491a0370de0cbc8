#include "sim/scenario/worlds.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/check.h"
#include "sim/scenario/aims.h"
#include "sim/scenario/extremes.h"
#include "sim/scenario/features.h"
#include "sim/scenario/incidents.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/neighbors.h"
#include "sim/scenario/releases.h"
#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

// Only `mixed` has full disks and lasting faults.
Scenario DrawPlainCluster(const SeedOptions& options, uint32_t usual_nodes,
                          bool wild_clocks = false) {
  Scenario scenario = DrawCluster(options, usual_nodes);
  scenario.plan.lingering.clear();
  std::erase_if(scenario.plan.faults, [wild_clocks](const TimedFault& timed) {
    return std::holds_alternative<DiskFull>(timed.fault) ||
           (!wild_clocks && HasTrait<kBreaksClock>(timed.fault));
  });
  if (options.profile == Profile::kMembership) AddMemberChanges(&scenario);
  return scenario;
}

RecoveryMethod DrawWayBack(Draws* draws) {
  if (draws->Chance(150'000)) return RecoveryMethod::kRecover;
  if (!draws->Chance(180'000)) return RecoveryMethod::kNotNeeded;
  const RecoveryMethod ways[] = {RecoveryMethod::kRestore,
                                 RecoveryMethod::kRestoreEmpty,
                                 RecoveryMethod::kFormat};
  return ways[draws->Below(3)];
}

// Backups of several pieces, and recoveries with unequal leases.
void DrawBackupsAndLeases(NamesLine* line, Scenario* scenario) {
  NamesLine& names = *line;
  Draws draws(scenario->seed, ShapeKey::kRecovery);
  const bool restores = names.way_back == RecoveryMethod::kRestore;
  if (draws.Chance(400'000) || restores) {
    names.backup_clients = static_cast<uint32_t>(draws.Between(1, 2));
    registry::Limits& limits = scenario->config.bounds.node;
    const uint64_t slices[] = {100, 300, limits.snapshot_slice_bytes};
    limits.snapshot_slice_bytes = slices[draws.Below(3)];
    const uint64_t messages[] = {1, 500, limits.snapshot_message_bytes};
    limits.snapshot_message_bytes = messages[draws.Below(3)];
  }
  if (names.way_back == RecoveryMethod::kNotNeeded) return;
  if (draws.Chance(500'000)) {
    names.long_lease_ms =
        static_cast<uint32_t>(draws.Between(1'500, kLongLeaseMsMax));
  }
  // The wait also covers the leases of the protocol client and the
  // administrator, which are the longest. The programs should still act after
  // it.
  scenario->config.length_us += names.operators ? 4'000'000 : 2'000'000;
}

enum class Clients : uint8_t { kNames, kUpdates, kHttp, kHttpRecords };

template <Clients kClients>
Scenario DrawPrograms(const SeedOptions& options) {
  Scenario scenario = DrawPlainCluster(options, /*usual_nodes=*/3);
  NamesLine names{.updates = kClients == Clients::kUpdates,
                  .http_records = kClients == Clients::kHttpRecords};
  registry::Limits& limits = scenario.config.bounds.node;
  Draws draws(options.seed, Stream::kShape);
  names.operators = draws.Chance(400'000);
  names.small_programs = draws.Chance(400'000);
  DrawSmallMembers(&draws, &limits);
  names.way_back = DrawWayBack(&draws);
  names.restore_everywhere =
      (names.way_back == RecoveryMethod::kRestore ||
       names.way_back == RecoveryMethod::kRestoreEmpty) &&
      Draws(options.seed, ShapeKey::kRestoreEverywhere).Chance(300'000);
  scenario.config.length_us =
      std::max(scenario.config.length_us,
               scenario.plan.heal_at_us + RecoveryUs(names.way_back));
  // All programs are `anonymous`. At rest they need less than this.
  if (draws.Chance(100'000)) limits.requests_per_second = 60 + draws.Below(60);
  const bool has_quota = draws.Chance(100'000);
  scenario.config.accounts = names.operators &&
                             names.way_back == RecoveryMethod::kNotNeeded &&
                             draws.Chance(400'000);
  if (kClients == Clients::kNames) {
    DrawBackupsAndLeases(&names, &scenario);
    const uint64_t kind =
        Draws(options.seed, ShapeKey::kBusyOrEmbedded).Below(4);
    names.busy_program =
        kind == 0 && !has_quota && limits.requests_per_second == 0;
    names.embedded_members = kind == 1;
  } else {
    names.way_back = RecoveryMethod::kNotNeeded;
  }
  if (kClients == Clients::kHttp || names.http_records) {
    Draws sizes(options.seed, ShapeKey::kHttpClients);
    names.programs = static_cast<uint32_t>(sizes.Between(1, 2));
    names.http_clients = static_cast<uint32_t>(sizes.Between(2, 4));
  }
  Expand(names, &scenario);
  if (!has_quota) return scenario;
  // Room for sessions that a protocol client might abandon would mostly stay
  // unused, and the programs would rarely reach the quota.
  std::erase_if(scenario.plan.faults, [](const TimedFault& timed) {
    return std::holds_alternative<ClientCrash>(timed.fault);
  });
  limits.sessions_per_account =
      SessionsNeeded(scenario) +
      uint64_t{names.http_clients} * (names.http_records ? 2 : 1);
  return scenario;
}

Scenario DrawActors(const SeedOptions& options) {
  Draws draws(options.seed, Stream::kShape);
  NamesLine names{.actors = true, .broken_leases = draws.Chance(250'000)};
  Scenario scenario =
      DrawPlainCluster(options, /*usual_nodes=*/3, names.broken_leases);
  names.programs = static_cast<uint32_t>(draws.Between(2, 4));
  names.operators = draws.Chance(500'000) || names.broken_leases;
  names.small_programs = draws.Chance(400'000);
  DrawSmallMembers(&draws, &scenario.config.bounds.node);
  Expand(names, &scenario);
  KeepDistantActorsFast(&scenario);
  if (!names.operators) return scenario;
  scenario.config.accounts = draws.Chance(300'000);
  if (draws.Chance(300'000)) scenario.config.bounds.memory = 150'000;
  return scenario;
}

// Half of the runs have the fault families of `mixed`.
template <bool kSubscriptions>
Scenario DrawMessages(const SeedOptions& options) {
  Draws draws(options.seed, ShapeKey::kMessages);
  Scenario scenario = draws.Chance(500'000) ? DrawMixed(options, "actors")
                                            : DrawActors(options);
  for (WorkloadSpec& spec : scenario.workloads) {
    if (spec.name != "actors") continue;
    spec.Set("messages", 1);
    spec.Set("subscriptions", kSubscriptions ? 1 : 0);
    if (kSubscriptions && draws.Chance(200'000)) spec.Set("full_hosts", 1);
  }
  return scenario;
}

Scenario DrawTop(const SeedOptions& options) {
  Scenario scenario = DrawActors(options);
  const uint32_t odd = options.seed % 2;
  for (WorkloadSpec& spec : scenario.workloads) {
    if (spec.name != "actors") continue;
    spec.Set("reports", 1).Set("messages", odd).Set("subscriptions", odd);
  }
  return scenario;
}

// A leader that is cut off collects entries that are later truncated, or
// replaced by a snapshot. With `quietly`, its successor gets fewer entries than
// that, and its own disk is slow to replace them.
void DeposeLeader(int64_t at_us, int64_t length_us, bool quietly,
                  Scenario* scenario) {
  AddFault(at_us,
           Partition{.with = {Victim::kLeader},
                     .block = SimNetwork::Block::kLose,
                     .length_us = length_us},
           scenario);
  if (!quietly) return;
  const uint32_t nodes = scenario->config.nodes;
  const int64_t from_us = at_us + length_us / 5;
  const int64_t quiet_us = length_us * 3 / 2;
  AddFault(from_us, SlowDisk{{Victim::kLeader}, 70'000, quiet_us}, scenario);
  const uint32_t programs = scenario->workloads.front().Get("programs");
  for (uint32_t client = 1; client <= programs; ++client) {
    AddFault(from_us,
             ClientCut{client, (1U << nodes) - 1, Way::kBoth, quiet_us},
             scenario);
  }
}

void AddFaultsOfArchives(Draws* draws, Scenario* scenario) {
  const int64_t heal_us = scenario->plan.heal_at_us;
  if (draws->Chance(300'000)) scenario->workloads.back().Set("power_cuts", 1);
  for (uint64_t left = draws->Below(5); left > 0; --left) {
    const Victim any{
        static_cast<uint32_t>(draws->Below(scenario->config.nodes))};
    const int64_t length_us = draws->Between(heal_us / 10, heal_us / 4);
    const int64_t at_us = draws->Between(heal_us / 5, heal_us - 2 * length_us);
    const auto amount = static_cast<uint32_t>(draws->Below(200));
    const uint64_t kind = draws->Below(4);
    if (kind == 0) {
      AddFault(at_us, DiskFull{any, 20 * amount, length_us}, scenario);
    } else if (kind == 1) {
      AddFault(at_us, CrashInDiskJob{any, amount, length_us}, scenario);
    } else {
      DeposeLeader(at_us, length_us, kind == 2, scenario);
    }
  }
}

// A third of the runs have the fault families of `mixed`. The others have few
// faults, so that the actors are busy and the archives grow.
Scenario DrawPast(const SeedOptions& given) {
  SeedOptions options = given;
  Draws draws(options.seed, ShapeKey::kPast);
  const bool focused =
      options.profile == Profile::kAll && draws.Chance(667'000);
  if (focused) options.profile = Profile::kHealthy;
  Scenario scenario = DrawMixed(options, "past");
  if (options.profile == Profile::kHealthy) scenario.plan.faults.clear();
  if (focused) AddFaultsOfArchives(&draws, &scenario);
  // Runs with messages cost several times as much.
  if (focused) scenario.workloads.front().Set("messages", 0);
  WorldConfig& config = scenario.config;
  if (config.degraded_sync_us > 0) return scenario;
  config.segment_bytes = 4'096 << draws.Below(3);
  config.bounds.node.snapshot_bytes = 1'000 << draws.Below(5);
  config.bounds.node.snapshot_soonest_bytes = config.bounds.node.snapshot_bytes;
  return scenario;
}

Scenario DrawRejoin(const SeedOptions& given) {
  SeedOptions options = given;
  Draws draws(options.seed, Stream::kShape);
  options.seconds *= 3;  // A rejoin takes seconds.
  Scenario scenario = DrawCluster(options, draws.Chance(500'000) ? 3 : 5);
  scenario.plan.lingering.clear();
  scenario.config.beyond_minority = draws.Chance(200'000);
  scenario.config.links.delay_us = draws.Between(100, 5'000);
  // Under all drawn faults, few nodes would finish rejoining.
  std::erase_if(scenario.plan.faults, [&](const TimedFault& timed) {
    return draws.Chance(700'000) ||
           (scenario.config.beyond_minority &&
            std::holds_alternative<DamageDisk>(timed.fault));
  });
  scenario.workloads.push_back({"writer"});
  AddRejoin(&scenario);
  return scenario;
}

// Half of the restarts take down the proxies of several programs and of a node
// together, as the sidecar of one machine or an update of a whole mesh does.
void AddProxyRestarts(int64_t from_us, Draws* draws, Scenario* scenario) {
  const int64_t heal_us = scenario->plan.heal_at_us;
  const uint32_t nodes = scenario->config.nodes;
  const uint32_t clients = SpareProcess(*scenario) - nodes;
  for (int64_t left = draws->Between(3, 8); left > 0; --left) {
    const int64_t at_us = draws->Between(from_us, heal_us - 1);
    const int64_t length_us =
        draws->Between(1, draws->Chance(500'000) ? 20'000 : heal_us / 3);
    const bool mesh = draws->Chance(500'000);
    if (mesh) {
      const auto any = static_cast<uint32_t>(draws->Below(nodes));
      const Victim victim{draws->Chance(700'000) ? Victim::kLeader : any};
      AddFault(at_us, SidecarRestart{victim, length_us}, scenario);
    }
    const uint64_t first = draws->Below(clients);
    for (uint32_t client = 0; client < clients; ++client) {
      if (client != first && !(mesh && draws->Chance(400'000))) continue;
      const auto spared =
          static_cast<uint32_t>(draws->Chance(400'000) ? draws->Next() : 0);
      AddFault(at_us, ProxyRestart{client, spared, length_us}, scenario);
    }
  }
}

// The operator turns `name_release = lease` on. Returns when all nodes have it.
int64_t AddRollingChange(Draws draws, Scenario* scenario) {
  const int64_t step_us =
      scenario->plan.heal_at_us / 2 / (scenario->config.nodes + 1);
  const uint64_t first = draws.Below(scenario->config.nodes);
  scenario->config.lease_only = false;
  int64_t at_us = step_us;
  for (uint32_t i = 0; i < scenario->config.nodes; ++i) {
    at_us += step_us;
    const Victim node{
        static_cast<uint32_t>((first + i) % scenario->config.nodes)};
    AddFault(at_us, ChangeSettings{node, true, draws.LogUniform(1, step_us)},
             scenario);
  }
  return at_us + 1;
}

// The seeds take turns among C++ programs, HTTP clients and actor hosts.
Scenario DrawProxies(const SeedOptions& options) {
  Draws draws(options.seed, Stream::kShape);
  Scenario scenario = DrawPlainCluster(options, /*usual_nodes=*/3);
  // Under all drawn faults, few programs would have a name to lose.
  std::erase_if(scenario.plan.faults,
                [&](const TimedFault&) { return draws.Chance(700'000); });
  scenario.config.lease_only = true;
  scenario.config.program_links = true;
  DrawSmallMembers(&draws, &scenario.config.bounds.node);
  const bool http = options.seed % 3 == 1;
  // Beside more programs, HTTP clients would rarely get a name.
  Expand({.programs = http ? 1U : 3U,
          .http_clients = http ? 4U : 0U,
          .embedded_members = draws.Chance(500'000),
          .actors = options.seed % 3 == 2},
         &scenario);
  if (http) scenario.workloads.back().Set("proxy", 1);
  if (options.profile == Profile::kHealthy) return scenario;
  int64_t from_us = scenario.plan.heal_at_us / 8;
  // The simulated HTTP front ends keep their first settings. An actor host that
  // is cut off during the change may legally evict afterward.
  if (Draws rolling(options.seed, ShapeKey::kRollingChange);
      options.seed % 3 == 0 && HasCrashes(options.profile) &&
      rolling.Chance(600'000)) {
    from_us = AddRollingChange(rolling, &scenario);
  } else if (options.seed % 2 == 0) {
    scenario.config.lease_only = false;
    scenario.config.proxied = true;
  }
  AddProxyRestarts(from_us, &draws, &scenario);
  return scenario;
}

Scenario DrawRace(const SeedOptions& options) {
  Scenario scenario = DrawPlainCluster(options, /*usual_nodes=*/5);
  Expand({.programs = 200, .race = true}, &scenario);
  return scenario;
}

void ClearIfHealthy(const SeedOptions& options, Scenario* scenario) {
  if (options.profile == Profile::kHealthy) scenario->plan.faults.clear();
}

void DrawOldReleases(const SeedOptions& options, Scenario* scenario) {
  DrawMixedReleases(options, HasCrashes(options.profile), scenario);
}

// In some runs, all faults end at the heal and the programs keep
// acting, so that the rules of service can judge their calls.
void DrawCalm(const SeedOptions& options, Scenario* scenario) {
  WorldConfig& config = scenario->config;
  if (!Draws(options.seed, ShapeKey::kCalm)
           .Chance(options.profile == Profile::kHealthy ? 500'000 : 120'000) ||
      !scenario->plan.lingering.empty() || config.degraded_sync_us > 0 ||
      FindDisaster(*scenario) != nullptr ||
      (FindWorkload(*scenario, "names") == nullptr &&
       FindWorkload(*scenario, "actors") == nullptr)) {
    return;
  }
  config.calm_us = scenario->plan.heal_at_us;
  config.length_us = std::max(config.length_us, config.calm_us + 8 * kSecond);
}

std::vector<WorldKind> MakeWorldKinds() {
  using enum Profile;
  using Additions = std::vector<WorldKind::Addition>;
  const Additions usual = {DrawFeaturesOfWorkloads, DrawExtremes,   DrawCalm,
                           DrawMagnitudes,          DrawSmallCache, DrawAims};
  const Additions plain = {DrawSmallCache};
  Additions cleared = usual;
  cleared.insert(cleared.begin(), ClearIfHealthy);
  // These profiles depend on the clients of the cluster world.
  const std::vector scripted = {kQuiet, kLeases, kCorners, kAccounts,
                                kDegraded};
  const std::vector nearby = {kQuiet,    kLeases,   kCorners,
                              kAccounts, kDegraded, kDistant};
  return {
      {.name = kClusterWorld,
       .base = DrawScenario,
       .without = {},
       .required_rules = {{kLeases, "lease_bound"},
                          {kQuiet, "answered_at_once"},
                          {kCorners,
                           "slow_link_catch_up log_stands_still watch_time"},
                          {kDegraded,
                           "availability writes_commit names_kept views_recent "
                           "views_catch_up leader_stays"},
                          {kDisk, "lost_copy"}},
       .has_programs = false},
      {"names",
       DrawPrograms<Clients::kNames>,
       usual,
       scripted,
       {{kHealthy, "learns_of_removal"}}},
      {"http", DrawPrograms<Clients::kHttp>, usual, scripted},
      {"updates", DrawPrograms<Clients::kUpdates>, usual, scripted},
      {"race", DrawRace, usual, scripted},
      {.name = "rejoin",
       .base = DrawRejoin,
       .then = cleared,
       .without = scripted,
       .required_rules = {{kAll, "lost_majority_waits"}},
       .nodes_max = 5},
      {"actors", DrawActors, usual, scripted},
      {"records", DrawPrograms<Clients::kHttpRecords>, usual, scripted},
      {"messages", DrawMessages</*kSubscriptions=*/false>, cleared, scripted},
      {"subscriptions", DrawMessages</*kSubscriptions=*/true>, cleared,
       scripted},
      {"past", DrawPast, usual, scripted},
      {"top", DrawTop, usual, scripted},
      {"proxies", DrawProxies, usual, scripted},
      {"neighbors", DrawNeighbors, plain, nearby, {{kAll, "Neighbors"}}},
      {"incidents", DrawIncidents, plain, nearby, {{kAll, "Diagnosis"}}},
      {.name = kMixedWorld,
       .base = [](const SeedOptions& options) { return DrawMixed(options); },
       .then = {ClearIfHealthy, DrawFeaturesOfWorkloads, DrawOldReleases,
                DrawExtremesWithLargestRequests, DrawCalm, DrawMagnitudes,
                DrawSmallCache, DrawAims},
       .without = {kQuiet, kLeases, kCorners, kAccounts},
       .required_rules =
           {{kAll,
             "earlier_life_answers_nothing Backups Messages Service Components "
             "Names HTTP "
             "Actors Rejoining past_is_exact past_is_readable past_has_no_gap "
             "past_time_is_true archive_yields archive_is_bounded "
             "undo_saves_first undo_follows_plan Disaster"}},
       .instead = DrawSlowSite,
       .requires_pairs = true}};
}

}  // namespace

const std::vector<WorldKind>& WorldKinds() {
  static const auto* const kKinds = new std::vector(MakeWorldKinds());
  return *kKinds;
}

const WorldKind& KindOfWorld(std::string_view name) {
  const auto found = std::ranges::find(WorldKinds(), name, &WorldKind::name);
  CHECK(found != WorldKinds().end());
  return *found;
}

std::vector<std::string> Worlds() {
  std::vector<std::string> names;
  for (const WorldKind& kind : WorldKinds()) names.emplace_back(kind.name);
  return names;
}

std::string WhyNotDrawn(std::string_view world, const SeedOptions& options) {
  const WorldKind& kind = KindOfWorld(world);
  const std::string flag = "--world=" + std::string(world);
  if (options.nodes > kind.nodes_max) {
    return flag + " has at most " + std::to_string(kind.nodes_max) + " nodes";
  }
  if (kind.has_programs &&
      (options.operations_per_second.has_value() || options.standard ||
       options.crash_points.has_value() || options.disk_life.has_value())) {
    return "--operations, --standard, --crash_points and --disk_life need "
           "--world=cluster";
  }
  if (kind.Has(options.profile)) return "";
  const std::string profile =
      "--profile=" + std::string(ToString(options.profile));
  const auto has = [&](const WorldKind& one) {
    return one.Has(options.profile);
  };
  if (std::ranges::count_if(WorldKinds(), has) > 2) {
    return flag + " has no " + profile;
  }
  return profile + " needs --world=cluster" +
         (KindOfWorld(kMixedWorld).Has(options.profile) ? " or --world=mixed"
                                                        : "");
}

Scenario DrawWorld(std::string_view world, const SeedOptions& options) {
  const WorldKind& kind = KindOfWorld(world);
  if (kind.instead != nullptr) {
    if (auto special = kind.instead(options)) return *std::move(special);
  }
  Scenario scenario = kind.base(options);
  for (const WorldKind::Addition add : kind.then) add(options, &scenario);
  return scenario;
}

}  // namespace raregistry::sim
