#include "sim/scenario/worlds.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/check.h"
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

// For this long after the heal, only the programs have faults.
constexpr int64_t kProgramFaultsAloneUs = 3'000'000;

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
  Draws draws(scenario->seed, Stream::kShape, 2);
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

// The worlds `names`, `http`, `records` and `updates`.
Scenario DrawPrograms(std::string_view world, const SeedOptions& options) {
  Scenario scenario = DrawPlainCluster(options, /*usual_nodes=*/3);
  NamesLine names{.updates = world == "updates",
                  .http_records = world == "records"};
  registry::Limits& limits = scenario.config.bounds.node;
  Draws draws(options.seed, Stream::kShape);
  names.operators = draws.Chance(400'000);
  names.small_programs = draws.Chance(400'000);
  DrawSmallMembers(&draws, &limits);
  names.way_back = DrawWayBack(&draws);
  names.restore_everywhere =
      (names.way_back == RecoveryMethod::kRestore ||
       names.way_back == RecoveryMethod::kRestoreEmpty) &&
      Draws(options.seed, Stream::kShape, 2).Chance(300'000);
  scenario.config.length_us =
      std::max(scenario.config.length_us,
               scenario.plan.heal_at_us + RecoveryUs(names.way_back));
  // All programs are `anonymous`. At rest they need less than this.
  if (draws.Chance(100'000)) limits.requests_per_second = 60 + draws.Below(60);
  const bool has_quota = draws.Chance(100'000);
  scenario.config.accounts = names.operators &&
                             names.way_back == RecoveryMethod::kNotNeeded &&
                             draws.Chance(400'000);
  if (world == "names") {
    DrawBackupsAndLeases(&names, &scenario);
    const uint64_t kind = Draws(options.seed, Stream::kShape, 30).Below(4);
    names.busy_program =
        kind == 0 && !has_quota && limits.requests_per_second == 0;
    names.embedded_members = kind == 1;
  } else {
    names.way_back = RecoveryMethod::kNotNeeded;
  }
  if (world == "http" || world == "records") {
    Draws sizes(options.seed, Stream::kShape, 1);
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
Scenario DrawMessages(const SeedOptions& options, bool subscriptions) {
  Draws draws(options.seed, Stream::kShape, 46);
  Scenario scenario = draws.Chance(500'000) ? DrawMixed(options, "actors")
                                            : DrawActors(options);
  for (WorkloadSpec& spec : scenario.workloads) {
    if (spec.name != "actors") continue;
    spec.Set("messages", 1);
    spec.Set("subscriptions", subscriptions ? 1 : 0);
    if (subscriptions && draws.Chance(200'000)) spec.Set("full_hosts", 1);
  }
  if (options.profile == Profile::kHealthy) scenario.plan.faults.clear();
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
Scenario DrawPast(SeedOptions options) {
  Draws draws(options.seed, Stream::kShape, 71);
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

Scenario DrawRejoin(SeedOptions options) {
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
void AddProxyRestarts(Draws* draws, Scenario* scenario) {
  const int64_t heal_us = scenario->plan.heal_at_us;
  const uint32_t nodes = scenario->config.nodes;
  const uint32_t clients = SpareProcess(*scenario) - nodes;
  for (int64_t left = draws->Between(3, 8); left > 0; --left) {
    const int64_t at_us = draws->Between(heal_us / 8, heal_us - 1);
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
  if (options.profile != Profile::kHealthy) AddProxyRestarts(&draws, &scenario);
  return scenario;
}

Scenario DrawWithWorkloads(std::string_view world, const SeedOptions& options) {
  if (world == "actors") return DrawActors(options);
  if (world == "top") return DrawTop(options);
  if (world == "proxies") return DrawProxies(options);
  if (world == "past") return DrawPast(options);
  if (world == "messages" || world == "subscriptions") {
    return DrawMessages(options, world == "subscriptions");
  }
  if (world == "rejoin" || world == kMixedWorld) {
    Scenario drawn =
        world == "rejoin" ? DrawRejoin(options) : DrawMixed(options);
    if (options.profile == Profile::kHealthy) drawn.plan.faults.clear();
    return drawn;
  }
  if (world != "race") return DrawPrograms(world, options);
  Scenario scenario = DrawPlainCluster(options, /*usual_nodes=*/5);
  Expand({.programs = 200, .race = true}, &scenario);
  return scenario;
}

}  // namespace

std::vector<std::string> Worlds() {
  return {kClusterWorld, "names",         "http",      "updates",
          "race",        "rejoin",        "actors",    "records",
          "messages",    "subscriptions", "past",      "top",
          "proxies",     "neighbors",     "incidents", kMixedWorld};
}

std::string WhyNotDrawn(std::string_view world, const SeedOptions& options) {
  if (world == kClusterWorld) return "";
  if ((world == "neighbors" || world == "incidents") &&
      options.profile == Profile::kDistant) {
    return "--world=" + std::string(world) + " has no --profile=distant";
  }
  if (world == "rejoin" && options.nodes > 5U) {
    return "--world=rejoin has at most 5 nodes";
  }
  if (options.operations_per_second.has_value() || options.standard ||
      options.crash_points.has_value() || options.disk_life.has_value()) {
    return "--operations, --standard, --crash_points and --disk_life need "
           "--world=cluster";
  }
  // These profiles depend on the clients of the cluster world.
  for (const Profile profile :
       {Profile::kQuiet, Profile::kLeases, Profile::kCorners,
        Profile::kAccounts, Profile::kDegraded}) {
    if (options.profile != profile) continue;
    if (profile == Profile::kDegraded && world == kMixedWorld) continue;
    return "--profile=" + std::string(ToString(profile)) +
           " needs --world=cluster" +
           (profile == Profile::kDegraded ? " or --world=mixed" : "");
  }
  return "";
}

Scenario DrawWorld(std::string_view world, const SeedOptions& options) {
  CHECK_EQ(std::ranges::count(Worlds(), world), 1);
  if (world == kClusterWorld) return DrawScenario(options);
  if (world == "neighbors") return DrawNeighbors(options);
  if (world == "incidents") return DrawIncidents(options);
  if (world == kMixedWorld) {
    if (auto slow = DrawSlowSite(options)) return *std::move(slow);
  }
  Scenario scenario = DrawWithWorkloads(world, options);
  DrawFeaturesOfWorkloads(options, &scenario);
  if (world == kMixedWorld) {
    DrawMixedReleases(options, HasCrashes(options.profile), &scenario);
  }
  DrawExtremes(world, options, &scenario);
  return scenario;
}

void Expand(const NamesLine& line, Scenario* scenario) {
  const auto add = [scenario](const char* name) -> WorkloadSpec& {
    return scenario->workloads.emplace_back(WorkloadSpec{name});
  };
  WorkloadSpec& programs = add(line.actors ? "actors" : "names");
  programs.Set("programs", line.programs)
      .Set("operators", line.operators)
      .Set("small", line.small_programs);
  if (line.actors) {
    programs.Set("broken_leases", line.broken_leases);
  } else {
    programs.Set("race", line.race)
        .Set("updates", line.updates)
        .Set("long_lease_ms", line.long_lease_ms);
  }
  if (line.http_clients > 0) {
    add("http")
        .Set("clients", line.http_clients)
        .Set("records", line.http_records);
  }
  const bool restores = line.way_back == RecoveryMethod::kRestore;
  if (line.backup_clients > 0 || restores) {
    add("backups").Set("clients", std::max(line.backup_clients, 1U));
  }
  if (line.way_back != RecoveryMethod::kNotNeeded) {
    const bool everywhere =
        line.restore_everywhere &&
        (restores || line.way_back == RecoveryMethod::kRestoreEmpty);
    return AddDisaster({line.way_back, everywhere}, scenario);
  }
  scenario->config.embedded |= line.embedded_members;
  if (line.busy_program &&
      scenario->config.bounds.node.sessions_per_account == 0) {
    add("busy");
  }
}

Scenario DrawCluster(const SeedOptions& options, uint32_t usual_nodes) {
  Scenario scenario{.seed = options.seed};
  scenario.config.nodes = options.nodes.value_or(usual_nodes);
  scenario.config.clients = 1;
  DrawDistance(options, &scenario.config);
  scenario.plan = DrawFaultPlan({.seed = options.seed,
                                 .profile = options.profile,
                                 .nodes = scenario.config.nodes,
                                 .clients = scenario.config.clients,
                                 .heal_at_us = options.LengthUs() / 2,
                                 .linger_us = scenario.ProgressDueUs()});
  scenario.config.length_us = scenario.plan.heal_at_us + kProgramFaultsAloneUs;
  return scenario;
}

void DrawSmallMembers(Draws* draws, registry::Limits* limits) {
  const uint64_t changes[] = {2, 10, 50};
  const uint64_t forgets = draws->Below(3);
  if (draws->Chance(500'000)) limits->history_changes = changes[forgets];
  const uint64_t every[] = {1'000, 4'000, 16'000};
  const uint64_t saves = draws->Below(3);
  if (draws->Chance(500'000)) {
    limits->snapshot_bytes = every[saves];
    limits->snapshot_soonest_bytes = every[saves];
  }
}

void KeepDistantActorsFast(Scenario* scenario) {
  if (scenario->config.distance.round_trip_us == 0) return;
  for (WorkloadSpec& spec : scenario->workloads) {
    if (spec.name == "actors") spec.Set("small", 0);
  }
}

bool HasCrashes(Profile profile) {
  return profile != Profile::kHealthy && profile != Profile::kNet &&
         profile != Profile::kClock;
}

namespace {

// The next cluster can reuse terms. Unlike TCP, the simulated network would
// hand it a late duplicate from the lost cluster's leader of such a term.
void DropDuplicatesBeforeLoss(int64_t at_us, std::vector<TimedFault>* faults) {
  for (TimedFault& timed : *faults) {
    std::visit(
        [&](auto& fault) {
          if constexpr (requires { fault.profile.duplicate; }) {
            if (timed.at_us <= at_us &&
                fault.length_us >
                    at_us - timed.at_us - SimNetwork::kDuplicateLateUs) {
              fault.profile.duplicate = 0;
            }
          }
        },
        timed.fault);
  }
}

}  // namespace

void AddFault(int64_t at_us, Fault fault, Scenario* scenario) {
  std::vector<TimedFault>& faults = scenario->plan.faults;
  // Formatting waits until all duplicates have arrived.
  if (const auto* loss = std::get_if<LoseCluster>(&fault);
      loss != nullptr && loss->way_back != RecoveryMethod::kFormat) {
    DropDuplicatesBeforeLoss(at_us, &faults);
  }
  faults.push_back({at_us, std::move(fault)});
  std::ranges::stable_sort(faults, {}, &TimedFault::at_us);
}

void AddOperations(const std::vector<TimedOperation>& more,
                   Scenario* scenario) {
  std::vector<TimedOperation>& all = scenario->operations;
  all.insert(all.end(), more.begin(), more.end());
  std::ranges::stable_sort(all, {}, &TimedOperation::at_us);
}

void AddMemberChanges(Scenario* scenario) {
  WorldConfig& config = scenario->config;
  const uint64_t seed = scenario->seed;
  const int64_t last_us = scenario->plan.heal_at_us - config.call_deadline_us;
  config.first_voters =
      1 +
      static_cast<uint32_t>(Draws(seed, Stream::kShape, 5).Below(config.nodes));
  AddOperations(DrawTransfers(seed, config.nodes, config.clients, last_us),
                scenario);
  AddOperations(DrawChanges(seed, config.nodes, config.clients, last_us),
                scenario);
  // Even a short run adds the last node.
  const raft::MemberChange add{.node = {static_cast<uint8_t>(config.nodes), 1},
                               .to = raft::Standing::kLearner,
                               .promote = true};
  AddOperations({{.at_us = scenario->plan.heal_at_us / 4,
                  .body = registry::ChangeMembersRequest{{add}}}},
                scenario);
}

void AddRejoin(Scenario* scenario) {
  Draws draws(scenario->seed, Stream::kShape, 31);
  const auto below = [&draws](uint32_t end) {
    return static_cast<uint32_t>(draws.Below(end));
  };
  const uint32_t nodes = scenario->config.nodes;
  WorkloadSpec& spec = scenario->workloads.emplace_back(WorkloadSpec{"rejoin"});
  spec.Set("silence_ms", below(1'500));
  if (nodes == 5 && draws.Chance(300'000)) spec.Set("remove", 1 + below(nodes));
  if (draws.Chance(500'000)) scenario->config.first_voters = 1 + below(3);
  for (int64_t at_us = draws.Exponential(kSecond / 2);
       at_us < scenario->plan.heal_at_us;
       at_us += draws.Exponential(kSecond / 2)) {
    const Victim victim{below(nodes)};
    const uint32_t kind = below(7);
    if (kind < 2) {
      AddFault(at_us, CloneNode{victim, kind == 0, below(3 * kSecond)},
               scenario);
    } else {
      AddFault(at_us,
               WipeDisk{victim, kind == 2, kind == 3,
                        draws.Exponential(kSecond / 4)},
               scenario);
    }
  }
}

void AddDisaster(const LoseCluster& disaster, Scenario* scenario) {
  Draws draws(scenario->seed, Stream::kFaults);
  // Often at once, when some disks lack what others have acknowledged.
  const int64_t later_us =
      draws.Chance(600'000) ? 1 : draws.Between(1, 800'000);
  const int64_t quiet_us = disaster.way_back == RecoveryMethod::kFormat
                               ? SimNetwork::kDuplicateLateUs
                               : 0;
  const int64_t at_us = scenario->plan.heal_at_us + quiet_us + later_us;
  AddFault(at_us, disaster, scenario);
}

}  // namespace raregistry::sim
