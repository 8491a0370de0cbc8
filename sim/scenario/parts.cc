#include "sim/scenario/parts.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"

namespace raregistry::sim {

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

bool IsRace(const Scenario& scenario) {
  const WorkloadSpec* names = FindWorkload(scenario, "names");
  return names != nullptr && names->Has("race");
}

void DrawTimers(Draws* draws, WorldConfig* config) {
  // Mostly what ships.
  const int64_t elections_ms[] = {300, 300, 300, 150, 200, 400};
  config->election_us = elections_ms[draws->Below(6)] * 1000;
  config->heartbeat_us = config->election_us / 6;
}

void DrawLinks(Draws* draws, WorldConfig* config) {
  config->links.delay_us = draws->Between(30, 1'500);
  config->links.jitter_us = draws->Between(10, 300);
}

Scenario DrawCluster(const SeedOptions& options, uint32_t usual_nodes) {
  // For this long after the heal, only the programs have faults.
  constexpr int64_t kProgramFaultsAloneUs = 3'000'000;
  Scenario scenario{.seed = options.seed};
  scenario.config.nodes = options.nodes.value_or(usual_nodes);
  scenario.config.clients = 1;
  Draws draws(options.seed, ShapeKey::kTimersAndLinks);
  DrawTimers(&draws, &scenario.config);
  DrawLinks(&draws, &scenario.config);
  DrawDistance(options, &scenario.config);
  scenario.plan = DrawFaultPlan({.seed = options.seed,
                                 .profile = options.profile,
                                 .nodes = scenario.config.nodes,
                                 .clients = scenario.config.clients,
                                 .election_us = scenario.config.election_us,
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
      1 + static_cast<uint32_t>(
              Draws(seed, ShapeKey::kFirstVoters).Below(config.nodes));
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
  Draws draws(scenario->seed, ShapeKey::kRejoin);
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
