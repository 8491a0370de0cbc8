#include "sim/scenario/mixed.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "sim/scenario/coincidences.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

template <typename Edit>
bool TryEdit(Scenario* scenario, const Edit& edit) {
  Scenario candidate = *scenario;
  edit(&candidate);
  if (!IsAllowed(candidate)) return false;
  *scenario = std::move(candidate);
  return true;
}

bool IsDrawnInMix(const std::string& workload) {
  return !WorkloadKinds().at(workload).alone;
}

// `past` brings the workload `actors`, whose runs are the most expensive.
uint32_t ChanceInMix(const std::string& workload) {
  if (workload == "past") return 80'000;
  return workload == "actors" ? 410'000 : 220'000;
}

void AddWorkload(const std::string& name, Draws* draws, Scenario* scenario) {
  if (name.empty() || FindWorkload(*scenario, name) != nullptr) return;
  if (name == "rejoin") return AddRejoin(scenario);
  WorkloadSpec spec{name};
  AddWorkload(KindOf(spec).needs, draws, scenario);
  Draws apart(scenario->seed, ShapeKey::kOptionsApart);
  for (const WorkloadOption& option : KindOf(spec).options) {
    Draws* const from = option.drawn_apart ? &apart : draws;
    spec.Set(option.name, static_cast<uint32_t>(from->Between(
                              option.least_drawn, option.most_drawn)));
  }
  scenario->workloads.push_back(std::move(spec));
}

void Require(const std::string& workload, Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kRequiredWorkload);
  AddWorkload(workload, &draws, scenario);
}

// A plan with every class of fault, as long as the scenario's.
FaultPlan StormFor(const Scenario& scenario) {
  return DrawCluster({.seed = scenario.seed,
                      .seconds = scenario.plan.heal_at_us / 500'000,
                      .profile = Profile::kStorm},
                     scenario.config.nodes)
      .plan;
}

template <typename... Types>
void AddFaults(Scenario* scenario) {
  for (const TimedFault& timed : StormFor(*scenario).faults) {
    if ((std::holds_alternative<Types>(timed.fault) || ...) &&
        std::ranges::count(scenario->plan.faults, timed) == 0) {
      AddFault(timed.at_us, timed.fault, scenario);
    }
  }
}

void AddLastingFaults(Scenario* scenario) {
  scenario->plan.lingering = StormFor(*scenario).lingering;
  if (scenario->plan.lingering.empty()) {
    scenario->plan.lingering = {Partition{
        .with = {Victim::kLeader},
        .length_us = scenario->ProgressDueUs() - scenario->plan.heal_at_us}};
  }
  scenario->config.length_us = scenario->ProgressDueUs();
}

void AddWildClocks(Scenario* scenario) {
  AddFaults<WildClock, CoarseClock>(scenario);
  AddFault(scenario->plan.heal_at_us / 2,
           ClockJump{{Victim::kLeader}, 1'000'000}, scenario);
}

void AddUpgrade(Scenario* scenario) {
  scenario->config.old_release = true;
  AddFaults<ChangeRelease>(scenario);
}

// The operators of `names` and `actors` change the accounts.
void AddAccounts(Scenario* scenario) {
  scenario->config.accounts = true;
  if (FindWorkload(*scenario, "actors") == nullptr) Require("names", scenario);
  for (WorkloadSpec& spec : scenario->workloads) {
    if (spec.name == "names" || spec.name == "actors") spec.Set("operators", 1);
  }
}

void AddLoss(LoseCluster loss, Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kLoss);
  const int64_t heal_us = scenario->plan.heal_at_us;
  loss.grows = draws.Chance(500'000) && !loss.everywhere &&
               loss.way_back != RecoveryMethod::kFormat;
  // The programs should still act after the operator has waited for the leases.
  scenario->config.length_us = heal_us + RecoveryUs(loss.way_back) + 2'000'000;
  if (loss.everywhere || loss.way_back == RecoveryMethod::kFormat ||
      draws.Chance(400'000)) {
    return AddDisaster(loss, scenario);
  }
  const int64_t at_us = draws.Between(heal_us / 3, heal_us);
  // The later faults hit the new cluster.
  constexpr int64_t kWaitUs = 4'000'000;
  for (TimedFault& timed : scenario->plan.faults) {
    if (timed.at_us > at_us) timed.at_us += kWaitUs;
  }
  scenario->plan.heal_at_us += kWaitUs;
  scenario->config.length_us += kWaitUs / 2;
  AddFault(at_us, loss, scenario);
}

void AddRestore(Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kRestore);
  const bool empty = draws.Chance(200'000);
  if (!empty) Require("backups", scenario);
  AddLoss({empty ? RecoveryMethod::kRestoreEmpty : RecoveryMethod::kRestore,
           draws.Chance(200'000)},
          scenario);
}

// Nodes with small budgets queue requests, pace their syncs, and take snapshots
// over many turns.
void DrawSmallBudgets(Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kSmallBudgets);
  registry::Limits& limits = scenario->config.bounds.node;
  if (draws.Chance(250'000)) limits.work_per_turn = 8'000 << draws.Below(6);
  if (draws.Chance(150'000)) limits.request_bytes = 16'000;
  if (draws.Chance(400'000)) {
    limits.snapshot_slice_bytes = 500 << draws.Below(4);
  }
  if (draws.Chance(150'000)) {
    limits.sync_spacing_us = draws.Between(2'000, 10'000);
    limits.sync_stall_us = 0;
  }
}

void DrawReportsForTop(Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kReports);
  for (WorkloadSpec& spec : scenario->workloads) {
    if (spec.name == "actors" && draws.Chance(250'000)) spec.Set("reports", 1);
  }
}

// Only these two workloads can tell a full cluster or a quota from a failure.
void DrawShortages(Scenario* scenario) {
  if (scenario->workloads.size() != 1 || !scenario->operations.empty() ||
      FindDisaster(*scenario) != nullptr ||
      scenario->config.distance.round_trip_us > 0) {
    return;
  }
  Draws draws(scenario->seed, ShapeKey::kShortages);
  const WorkloadSpec& only = scenario->workloads.front();
  Bounds& bounds = scenario->config.bounds;
  if (only.name == "actors" && only.Has("operators")) {
    if (draws.Chance(500'000)) bounds.memory = 150'000;
  } else if (only.name == "names") {
    // All programs are `anonymous`. At rest they need less than this.
    if (draws.Chance(300'000)) bounds.node.requests_per_second = 120;
    if (draws.Chance(300'000)) {
      bounds.node.sessions_per_account = SessionsNeeded(*scenario);
    }
  }
}

// The protocol clients, and then the processes of the workloads.
uint32_t AllClients(const Scenario& scenario) {
  return SpareProcess(scenario) - scenario.config.nodes;
}

// Half of the clients reach only some nodes, until the heal.
void AddClientCuts(Scenario* scenario) {
  Draws draws(scenario->seed, ShapeKey::kClientCuts);
  const int64_t heal_us = scenario->plan.heal_at_us;
  for (uint32_t client = 0; client < AllClients(*scenario); ++client) {
    if (draws.Chance(500'000)) continue;
    const int64_t at_us = draws.Between(0, heal_us / 2);
    const auto members = static_cast<uint32_t>(
        draws.Between(1, (int64_t{1} << scenario->config.nodes) - 1));
    const auto way = static_cast<Way>(draws.Below(3));
    AddFault(at_us,
             ClientCut{client, members, way, heal_us, draws.Chance(400'000)},
             scenario);
  }
}

// Replaces the faults with those of `--profile=degraded`, which use up the
// faulty minority.
void MakeDegraded(Scenario* scenario) {
  WorldConfig& config = scenario->config;
  if (config.distance.round_trip_us > 0) return;  // Its limits assume none.
  const Scenario degraded =
      DrawDegraded({.seed = scenario->seed, .operations_per_second = 0},
                   {.nodes = config.nodes,
                    .clients = AllClients(*scenario),
                    .program_links = true});
  config = {.nodes = config.nodes,
            .clients = config.clients,
            .heartbeat_us = config.heartbeat_us,
            .election_us = config.election_us,
            .segment_bytes = degraded.config.segment_bytes,
            .disk = degraded.config.disk,
            .links = config.links,
            .degraded_sync_us = degraded.config.degraded_sync_us,
            .bounds = config.bounds,
            .accounts = config.accounts,
            .program_links = true};
  scenario->plan = degraded.plan;
  std::erase_if(scenario->plan.faults, [](const TimedFault& timed) {
    return std::holds_alternative<ClientCrash>(timed.fault);
  });
  const std::vector<TimedFault>& faults = scenario->plan.faults;
  const bool may_serve =
      config.degraded_sync_us <= kMillisecond &&
      std::ranges::count_if(faults, [](const TimedFault& timed) {
        return std::holds_alternative<DiskFull>(timed.fault);
      }) < config.nodes;
  scenario->plan.heal_at_us =
      (faults.empty() ? kDegradedFromUs : faults.back().at_us) + 4 * kSecond +
      (may_serve ? kDegradedSettleUs : 4 * config.degraded_sync_us);
  config.length_us = scenario->plan.heal_at_us + kSecond;
  scenario->operations = {
      {.at_us = kDegradedFromUs,
       .body = registry::TransferRequest{{.slot = 1, .incarnation = 1}}}};
}

}  // namespace

// Most families with a low chance are also part of every drawn plan.
const std::vector<FaultFamily>& FaultFamilies() {
  static const auto* const kFamilies = new std::vector<FaultFamily>{
      {"partition", "frames_lost_to_partition", 50'000, AddFaults<Partition>},
      {"kill", "processes_killed", 0, AddFaults<Crash>},
      {"power_loss", "power_losses", 50'000, AddFaults<Crash>},
      {"pause", "turns_late", 50'000, AddFaults<Pause>},
      {"disk_error", "nodes_halted", 50'000, AddFaults<SyncError>},
      {"disk_damage", "copies_refused", 50'000, AddFaults<DamageDisk>},
      {"full_disk", "operations_without_room", 150'000, AddFaults<DiskFull>},
      {"wild_clock", "turns_after_clock_jumps", 400'000, AddWildClocks},
      {"membership", "changes_done", 250'000, AddMemberChanges},
      {"upgrade", "releases_changed", 200'000, AddUpgrade},
      {"disk_loss", "disk_wiped", 0,
       [](Scenario* to) { Require("rejoin", to); }},
      {"clone", "disk_cloned", 0, [](Scenario* to) { Require("rejoin", to); }},
      {"accounts", "accounts_changed", 200'000, AddAccounts},
      {"lasting", "lasting_faults", 150'000, AddLastingFaults},
      {"embedded", "embedded_killed", 300'000,
       [](Scenario* to) { to->config.embedded = true; }},
      {"recover", "recoveries_from_a_disk", 150'000,
       [](Scenario* to) { AddLoss({RecoveryMethod::kRecover}, to); }},
      {"restore", "recoveries_from_a_file", 250'000, AddRestore},
      {"format", "recoveries_by_format", 600'000,
       [](Scenario* to) { AddLoss({RecoveryMethod::kFormat}, to); }},
      {"client_cut", "client_links_cut", 150'000, AddClientCuts},
      {"degraded", "degraded", 80'000, MakeDegraded},
  };
  return *kFamilies;
}

bool IsAllowed(const Scenario& scenario) {
  const bool wild =
      std::ranges::any_of(scenario.plan.faults, HasTrait<kBreaksClock>,
                          &TimedFault::fault) ||
      std::ranges::any_of(scenario.plan.lingering, HasTrait<kBreaksClock>);
  for (const WorkloadSpec& spec : scenario.workloads) {
    if (wild && !KindOf(spec).allows_wild_clocks(scenario, spec)) return false;
  }
  return WhyInvalidWorkloads(scenario).empty();
}

Scenario DrawMixed(const SeedOptions& options, std::string_view only) {
  Draws draws(options.seed, ShapeKey::kMixed);
  Scenario scenario = DrawCluster(options, draws.Chance(250'000) ? 5 : 3);
  scenario.plan.lingering.clear();
  // Programs get little done under a full plan, so most runs have only a part.
  const auto dropped = static_cast<uint32_t>(draws.Below(3) * 400'000);
  std::erase_if(scenario.plan.faults, [&](const TimedFault& timed) {
    return draws.Chance(dropped) || HasTrait<kBreaksClock>(timed.fault);
  });
  scenario.config.program_links = true;
  DrawSmallMembers(&draws, &scenario.config.bounds.node);
  if (only.empty()) DrawSmallBudgets(&scenario);
  if (only.empty() && draws.Chance(400'000)) {
    scenario.config.clients = 3;
    scenario.config.watches = draws.Chance(500'000);
    scenario.operations = DrawOperations(options.seed, 3, 15 * options.seconds,
                                         scenario.config.length_us);
  }
  AddWorkload(std::string(only), &draws, &scenario);
  while (scenario.workloads.empty()) {
    for (const auto& kind : WorkloadKinds()) {
      if (!IsDrawnInMix(kind.first)) continue;
      if (!draws.Chance(ChanceInMix(kind.first))) continue;
      TryEdit(&scenario,
              [&](Scenario* to) { AddWorkload(kind.first, &draws, to); });
    }
  }
  KeepDistantActorsFast(&scenario);
  if (only.empty()) DrawReportsForTop(&scenario);
  if (!scenario.operations.empty()) DrawCoincidences(options, &scenario);
  const bool all = options.profile == Profile::kAll ||
                   options.profile == Profile::kStorm ||
                   options.profile == Profile::kDistant;
  for (const FaultFamily& family : FaultFamilies()) {
    if (all ? draws.Chance(family.chance)
            : family.name == ToString(options.profile)) {
      TryEdit(&scenario, family.add);
    }
  }
  if (only.empty()) DrawShortages(&scenario);
  return scenario;
}

std::optional<Scenario> DrawSlowSite(const SeedOptions& options) {
  Draws draws(options.seed, ShapeKey::kSlowSite);
  const bool distant = options.profile == Profile::kDistant;
  if ((!distant && options.profile != Profile::kAll) ||
      !draws.Chance(distant ? 100'000 : 20'000)) {
    return std::nullopt;
  }
  Scenario scenario = DrawCluster(options, /*usual_nodes=*/3);
  scenario.plan.faults.clear();
  scenario.plan.lingering.clear();
  scenario.config.segment_bytes = 1 << 20;
  AddWorkload("slow_site", &draws, &scenario);
  return scenario;
}

std::string PairName(std::string_view workload, const FaultFamily& family) {
  return std::string(workload).append("+").append(family.name);
}

// A pair is allowed if it is with some of the workload's drawn options.
std::vector<std::string> AllowedPairs() {
  std::vector<std::string> pairs;
  for (const FaultFamily& family : FaultFamilies()) {
    if (!family.ends_cluster()) pairs.push_back(PairName("protocol", family));
    for (const auto& [name, kind] : WorkloadKinds()) {
      if (!IsDrawnInMix(name)) continue;
      bool allowed = false;
      for (uint64_t seed = 1; seed <= 20 && !allowed; ++seed) {
        Scenario alone =
            DrawMixed({.seed = seed, .profile = Profile::kHealthy}, name);
        allowed = TryEdit(&alone, family.add);
      }
      if (allowed) pairs.push_back(PairName(name, family));
    }
  }
  return pairs;
}

}  // namespace raregistry::sim
