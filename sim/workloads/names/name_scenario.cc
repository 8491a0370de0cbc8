#include "sim/workloads/names/name_scenario.h"

#include <algorithm>
#include <variant>

#include "raft/base/check.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

// After the heal, only the actors have faults for so long.
constexpr int64_t kActorFaultsAloneUs = 3'000'000;

bool CrashesBystander(const TimedFault& timed) {
  return std::holds_alternative<ClientCrash>(timed.fault);
}

// The cluster, its faults and the phases of the run.
NameScenario DrawCluster(const SeedOptions& options, uint32_t usual_nodes,
                         bool wild_clocks = false) {
  NameScenario scenario;
  scenario.seed = options.seed;
  scenario.config.nodes = options.nodes.value_or(usual_nodes);
  scenario.config.clients = 1;
  FaultPlan& plan = scenario.plan;
  plan = DrawFaultPlan({.seed = options.seed,
                        .profile = options.profile,
                        .nodes = scenario.config.nodes,
                        .clients = scenario.config.clients,
                        .heal_at_us = options.seconds * 500'000});
  plan.lingering.clear();
  // Clocks keep to the declared error: beyond it a lease promises nothing.
  std::erase_if(plan.faults, [wild_clocks](const TimedFault& timed) {
    if (wild_clocks) return std::holds_alternative<DiskFull>(timed.fault);
    return std::holds_alternative<WildClock>(timed.fault) ||
           std::holds_alternative<ClockJump>(timed.fault) ||
           std::holds_alternative<CoarseClock>(timed.fault) ||
           std::holds_alternative<DiskFull>(timed.fault);
  });
  scenario.config.length_us = plan.heal_at_us + kActorFaultsAloneUs;
  return scenario;
}

// Members that forget their history and take snapshots all the time.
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

RecoveryMethod DrawWayBack(Draws* draws) {
  if (draws->Chance(150'000)) return RecoveryMethod::kRecover;
  if (!draws->Chance(180'000)) return RecoveryMethod::kNotNeeded;
  const RecoveryMethod ways[] = {RecoveryMethod::kRestore,
                                 RecoveryMethod::kRestoreEmpty,
                                 RecoveryMethod::kFormat};
  return ways[draws->Below(3)];
}

}  // namespace

std::string_view ToString(RecoveryMethod way) {
  switch (way) {
    case RecoveryMethod::kNotNeeded:
      return "not_needed";
    case RecoveryMethod::kRecover:
      return "recover";
    case RecoveryMethod::kRestore:
      return "restore";
    case RecoveryMethod::kRestoreEmpty:
      return "restore_empty";
    case RecoveryMethod::kFormat:
      return "format";
  }
  CHECK(false);
}

// A program has two sessions, the operator, each HTTP front and each bystander
// one. The session of a bystander may be permanent, and then nobody ends it
// after a crash.
uint64_t SessionsNeeded(const NameScenario& scenario) {
  const auto abandoned = static_cast<uint64_t>(
      std::ranges::count_if(scenario.plan.faults, CrashesBystander));
  // A host of actors has a third session.
  const uint64_t per_program = scenario.names.actors ? 3 : 2;
  return per_program * scenario.names.programs + 1 + scenario.config.clients +
         HttpFronts(scenario) + abandoned;
}

int64_t RecoveryUs(RecoveryMethod way) {
  if (way == RecoveryMethod::kNotNeeded) return 0;
  return 5'000'000 +
         (way == RecoveryMethod::kFormat ? SimNetwork::kDuplicateLateUs : 0);
}

namespace {

// Backups of several pieces, and recoveries with unequal leases.
void DrawBackupsAndLeases(NameScenario* scenario) {
  NameWorldOptions& names = scenario->names;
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
  // The wait also covers the leases of the bystander and the administrator,
  // which are the longest. The programs should still act after it.
  scenario->config.length_us += names.operators ? 4'000'000 : 2'000'000;
}

// Special ways for programs to die.
void DrawKills(NameScenario* scenario) {
  const uint64_t kind = Draws(scenario->seed, Stream::kShape, 30).Below(4);
  // Its writes would use up the rate that all programs share.
  scenario->names.busy_program =
      kind == 0 && scenario->config.bounds.node.requests_per_second == 0;
  scenario->names.embedded_members = kind == 1;
}

// What the worlds of names and of HTTP have in common.
NameScenario DrawPrograms(const SeedOptions& options) {
  NameScenario scenario = DrawCluster(options, /*usual_nodes=*/3);
  NameWorldOptions& names = scenario.names;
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
  if (draws.Chance(100'000)) {
    // Room for sessions that a bystander might abandon would mostly stay
    // unused, and the programs would rarely reach the quota.
    std::erase_if(scenario.plan.faults, CrashesBystander);
    limits.sessions_per_account = SessionsNeeded(scenario);
  }
  scenario.config.accounts = names.operators &&
                             names.way_back == RecoveryMethod::kNotNeeded &&
                             draws.Chance(400'000);
  return scenario;
}

}  // namespace

NameScenario DrawNameScenario(const SeedOptions& options) {
  NameScenario scenario = DrawPrograms(options);
  DrawBackupsAndLeases(&scenario);
  DrawKills(&scenario);
  return scenario;
}

NameScenario DrawHttpScenario(const SeedOptions& options) {
  NameScenario scenario = DrawPrograms(options);
  Draws draws(options.seed, Stream::kShape, 1);
  scenario.names.way_back = RecoveryMethod::kNotNeeded;
  scenario.names.restore_everywhere = false;
  scenario.names.programs = static_cast<uint32_t>(draws.Between(1, 2));
  scenario.names.http_clients = static_cast<uint32_t>(draws.Between(2, 4));
  uint64_t& sessions = scenario.config.bounds.node.sessions_per_account;
  if (sessions != 0) {
    sessions = SessionsNeeded(scenario) + scenario.names.http_clients;
  }
  return scenario;
}

NameScenario DrawRecordScenario(const SeedOptions& options) {
  NameScenario scenario = DrawHttpScenario(options);
  scenario.names.http_records = true;
  // Each HTTP client has a second session.
  uint64_t& sessions = scenario.config.bounds.node.sessions_per_account;
  if (sessions != 0) sessions += scenario.names.http_clients;
  return scenario;
}

NameScenario DrawUpdateScenario(const SeedOptions& options) {
  NameScenario scenario = DrawPrograms(options);
  scenario.names.way_back = RecoveryMethod::kNotNeeded;
  scenario.names.restore_everywhere = false;
  scenario.names.updates = true;
  return scenario;
}

NameScenario DrawActorScenario(const SeedOptions& options) {
  Draws draws(options.seed, Stream::kShape);
  const bool broken_leases = draws.Chance(250'000);
  NameScenario scenario =
      DrawCluster(options, /*usual_nodes=*/3, /*wild_clocks=*/broken_leases);
  NameWorldOptions& names = scenario.names;
  names.actors = true;
  names.broken_leases = broken_leases;
  names.programs = static_cast<uint32_t>(draws.Between(2, 4));
  names.operators = draws.Chance(500'000) || broken_leases;
  names.small_programs = draws.Chance(400'000);
  DrawSmallMembers(&draws, &scenario.config.bounds.node);
  if (!names.operators) return scenario;
  scenario.config.accounts = draws.Chance(300'000);
  if (draws.Chance(300'000)) scenario.config.bounds.memory = 150'000;
  return scenario;
}

NameScenario DrawRace(const SeedOptions& options) {
  NameScenario scenario = DrawCluster(options, /*usual_nodes=*/5);
  scenario.names = {.programs = 200, .race = true};
  return scenario;
}

}  // namespace raregistry::sim
