#include <algorithm>
#include <cstdint>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/scenario/worlds.h"
#include "sim/shrink.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

constexpr char kKeptScenarios[] = "testdata/scenarios/names/";

using Sums = std::map<std::string, uint64_t>;

// Runs a scenario that must break no rule, and adds up its counters.
void RunWell(const Scenario& scenario, Sums* sums) {
  const SimulationResult result = Simulate(scenario);
  for (const Violation& violation : result.violations) {
    ADD_FAILURE() << violation.checker << ": " << violation.text
                  << "\nfor simulate --scenario=FILE:\n"
                  << ToText(scenario);
  }
  for (const auto& [name, value] : result.faults) (*sums)[name] += value;
  for (const auto& [name, value] : result.counts) {
    if (name == "transfers_begun" && value > 0) (*sums)[name] += value;
  }
}

absl::StatusOr<ScenarioFile> ReadKept(const std::string& path) {
  std::ifstream in(path);
  return ParseScenario(std::string(std::istreambuf_iterator<char>(in), {}));
}

// Replaces the drawn workloads and disaster, but keeps the options of `names`.
void SetWorkloads(const NamesLine& line, Scenario* scenario) {
  std::erase_if(scenario->plan.faults, [](const TimedFault& timed) {
    return std::holds_alternative<LoseCluster>(timed.fault);
  });
  scenario->config.embedded = false;
  const WorkloadSpec names = std::exchange(scenario->workloads, {}).front();
  Expand(line, scenario);
  scenario->workloads.front() = names;
}

class NamesTest : public testing::TestWithParam<Profile> {};

TEST_P(NamesTest, ClusterAndClientsAgree) {
  constexpr uint64_t kSeeds = 30;
  Sums sums;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    RunWell(DrawWorld("names", {.seed = seed, .profile = GetParam()}), &sums);
  }
  // The events that the rules check must have happened often.
  const Sums more_than = {{"names_held", kSeeds * 10},
                          {"names_refused", kSeeds * 10},
                          {"names_answers", kSeeds * 10},
                          {"names_identified", kSeeds * 10},
                          {"names_timed_out", kSeeds},
                          {"names_renewed", kSeeds},
                          {"names_lost", 0},
                          {"names_locked", kSeeds * 2},
                          {"names_locks_lost", 0},
                          {"names_served", kSeeds},
                          {"names_taken", kSeeds / 4},
                          {"names_gone_found", 0},
                          {"names_other_kind", kSeeds / 4},
                          {"registries_renewed", kSeeds / 4},
                          {"backups_finished", kSeeds * 2},
                          {"backups_overtaken", kSeeds / 4},
                          {"backups_refused", kSeeds / 4},
                          {"recoveries_with_a_long_lease", 0},
                          {"busy_cleaned_up_with_unread", 0},
                          {"servers_replaced", 0},
                          {"servers_stopped_in_order", kSeeds},
                          {"servers_stopped_with_warning", 0},
                          {"calls_replied", kSeeds * 20},
                          {"calls_refused", kSeeds / 4},
                          {"calls_not_found", kSeeds / 4},
                          {"calls_unknown_done", 0}};
  for (const auto& [name, least] : more_than) {
    EXPECT_GT(sums[name], least) << name;
  }
}

// A restored node once got a duplicate from the lost cluster's leader of the
// same term.
TEST(DisasterDrawTest, NoDuplicateOutlivesTheCluster) {
  Sums sums;
  RunWell(DrawWorld("mixed", {.seed = 9'202'145}), &sums);
}

TEST_P(NamesTest, ClusterAndHttpClientsAgree) {
  constexpr uint64_t kSeeds = 20;
  Sums sums;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    RunWell(DrawWorld("http", {.seed = seed, .profile = GetParam()}), &sums);
  }
  const Sums more_than = {{"names_held", kSeeds},
                          {"http_names", kSeeds * 2},
                          {"http_names_after_wait", kSeeds / 2},
                          {"http_sessions_lost", kSeeds},
                          {"http_sessions_without_processes", kSeeds},
                          {"http_retries", kSeeds},
                          {"http_cancelled", kSeeds},
                          {"http_conflict", kSeeds / 4},
                          {"http_kind_mismatch", kSeeds / 4},
                          {"http_outcome_unknown", 0},
                          {"http_holds_ended", kSeeds},
                          {"http_stream_lists", kSeeds},
                          {"http_stream_changes_within_lists", 0},
                          {"http_stream_resets", kSeeds / 4}};
  for (const auto& [name, least] : more_than) {
    EXPECT_GT(sums[name], least) << name;
  }
}

TEST_P(NamesTest, RecordsOverHttpAreFenced) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 12 && !HasFailure(); ++seed) {
    RunWell(DrawWorld("records", {.seed = seed, .profile = GetParam()}), &sums);
  }
  for (const char* event :
       {"holder_writes", "free_writes", "forced_writes", "deletes",
        "duplicates", "refused_as_replaced", "refused_as_late",
        "refused_as_held", "unknown", "reads", "reads_missing", "lists"}) {
    EXPECT_GT(sums[std::string("http_record_") + event], 0u) << event;
  }
}

TEST_P(NamesTest, UpdatesAreAtomicAndConfirmed) {
  constexpr uint64_t kSeeds = 12;
  Sums sums;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    RunWell(DrawWorld("updates", {.seed = seed, .profile = GetParam()}), &sums);
  }
  const Sums more_than = {{"names_atomic", kSeeds * 10},
                          {"names_conflicts", kSeeds * 10},
                          {"names_atomic_unknown", 0},
                          {"names_confirmed", kSeeds * 2},
                          {"names_unconfirmed", kSeeds}};
  for (const auto& [name, least] : more_than) {
    EXPECT_GT(sums[name], least) << name;
  }
}

TEST(ActorsTest, CallsKeepTheirPromisesThroughFaults) {
  constexpr uint64_t kSeeds = 30;
  Sums sums;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    RunWell(DrawWorld("actors", {.seed = seed}), &sums);
  }
  // Every event that the world counts has occurred.
  for (const auto& [name, sum] : sums) EXPECT_GT(sum, 0u) << name;
  const Sums more_than = {{"calls_durable_writes", kSeeds * 50},
                          {"calls_durable_reads", kSeeds * 20},
                          {"calls_volatile_writes", kSeeds * 20},
                          {"calls_retried", kSeeds * 2},
                          {"saves_duplicate", kSeeds / 2},
                          {"hosts_moves", kSeeds / 2},
                          {"hosts_evictions", kSeeds / 10}};
  for (const auto& [name, least] : more_than) {
    EXPECT_GT(sums[name], least) << name;
  }
}

TEST(ActorsTest, MessagesKeepTheirPromisesThroughFaults) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 15 && !HasFailure(); ++seed) {
    RunWell(DrawWorld("messages", {.seed = seed}), &sums);
  }
  for (const char* name :
       {"messages_of_programs", "messages_of_actors", "messages_timers_done",
        "messages_taken_timers_removed", "messages_failed", "messages_crashes",
        "messages_retried", "messages_discarded", "messages_patches",
        "leader_checks_followed"}) {
    EXPECT_GT(sums[name], 0U) << name;
  }
}

TEST(ActorsTest, SubscriptionsKeepTheirPromisesThroughFaults) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 8 && !HasFailure(); ++seed) {
    RunWell(DrawWorld("subscriptions", {.seed = seed}), &sums);
  }
  for (const char* name : {"watches_responses", "watches_waits", "watches_ends",
                           "watches_parked_to_the_end"}) {
    EXPECT_GT(sums[name], 0U) << name;
  }
}

TEST(ActorsTest, ReportsReachAViewerThroughFaults) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 8 && !HasFailure(); ++seed) {
    RunWell(DrawWorld("top", {.seed = seed}), &sums);
  }
  EXPECT_GT(sums["top_keys"], 0U);
  EXPECT_GT(sums["top_clients"], 0U);
}

TEST(ActorsTest, AScenarioFileRepeatsTheRun) {
  Scenario scenario = DrawWorld("actors", {.seed = 1});
  const auto file = ParseScenario(ToText(scenario));
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_EQ(Simulate(file->scenario).digest, Simulate(scenario).digest);
}

// The seeds of `all` draw the faults of the narrower profiles, and aim them.
std::vector<Profile> NamesProfiles() {
  if (!raft::InLongSuite()) return {Profile::kAll};
  return {Profile::kHealthy, Profile::kAll};
}

INSTANTIATE_TEST_SUITE_P(Profiles, NamesTest,
                         testing::ValuesIn(NamesProfiles()),
                         [](const auto& info) {
                           return std::string(ToString(info.param));
                         });

TEST(NameWorldTest, ProgramsDieTogetherWithTheirNodes) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 30 && !HasFailure(); ++seed) {
    Scenario scenario =
        DrawWorld("names", {.seed = seed, .profile = Profile::kProcess});
    SetWorkloads({.embedded_members = true}, &scenario);
    RunWell(scenario, &sums);
  }
  for (const char* name :
       {"embedded_killed", "embedded_lost_power", "embedded_leaders",
        "embedded_paused", "embedded_stopped", "embedded_taken_over",
        "embedded_restarted", "names_gone_found"}) {
    EXPECT_GT(sums[name], 0u) << name;
  }
}

// Most drawn leases expire before a new leader has waited for their holders.
TEST(NameWorldTest, TheSessionOfAKilledLeadersProgramIsClosed) {
  const auto file = ReadKept(std::string(kKeptScenarios) +
                             "embedded_leader_is_killed.scenario");
  ASSERT_TRUE(file.ok()) << file.status();
  Sums sums;
  RunWell(file->scenario, &sums);
  EXPECT_GT(sums["embedded_sessions_closed"], 0u);
}

// The rule learns_of_removal applies only in a cluster without faults.
TEST(NameWorldTest, HoldersLearnOfRemovalsWithinALease) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 10 && !HasFailure(); ++seed) {
    Scenario scenario =
        DrawWorld("names", {.seed = seed, .profile = Profile::kHealthy});
    SetWorkloads({}, &scenario);
    scenario.workloads.front().Set("operators", 1);
    scenario.steps.emplace();
    for (Process process = FirstProgram(scenario);
         process < SpareProcess(scenario); ++process) {
      scenario.steps->push_back({process, StepKind::kAction, 1, 1'000});
    }
    RunWell(scenario, &sums);
  }
  EXPECT_GT(sums["names_taken"], 20U);
}

TEST(NameWorldTest, EveryWorldWorksAtADistance) {
  Sums sums;
  for (const std::string& world : Worlds()) {
    // The loads of `neighbors` and `incidents` need quick commits.
    if (!KindOfWorld(world).Has(Profile::kDistant)) continue;
    for (uint64_t seed = 1; seed <= 8; ++seed) {
      const Scenario scenario =
          DrawWorld(world, {.seed = seed, .profile = Profile::kDistant});
      // An HTTP run holds only about three names at this distance.
      if (IsRace(scenario) || (seed > 2 && !FindWorkload(scenario, "http"))) {
        break;
      }
      RunWell(scenario, &sums);
    }
  }
  for (const char* name : {"names_held", "calls_replied", "http_names",
                           "calls_durable_writes", "messages_of_actors"}) {
    EXPECT_GT(sums[name], 10U) << name;
  }
}

TEST(NameWorldTest, BehindProxiesANameHasOneHolder) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    RunWell(DrawWorld("proxies", {.seed = seed}), &sums);
  }
  for (const char* name :
       {"names_held", "http_names", "calls_durable_writes"}) {
    EXPECT_GT(sums[name], 6U) << name;
  }
}

TEST(NameWorldTest, AGreedyProgramHurtsOnlyItself) {
  // For each kind of greed, a counter that shows that it was real.
  const char* const signs[] = {"greedy_updates",      "greedy_calls_failed",
                               "greedy_calls_failed", "greedy_calls_failed",
                               "greedy_calls_failed", "greedy_calls_succeeded",
                               "shared_nested_calls", "shared_hosts_drained",
                               "over_quota",          "greedy_denied"};
  for (const uint64_t seed : {1, 2, 3, 4, 5, 6, 7, 8, 9, 16, 30, 32}) {
    Sums sums;
    RunWell(DrawWorld("neighbors", {.seed = seed}), &sums);
    // A modest program with slow calls makes only 14 of them in seed 1.
    EXPECT_GT(sums["modest_calls_succeeded"], 10U) << "seed " << seed;
    sums["over_quota"] =
        sums["greedy_writes_failed"] + sums["greedy_reads_failed"];
    // Seed 2 has nested calls. Its handlers resume beyond the host's threads,
    // so none of its calls fails.
    const char* const sign =
        seed == 2 ? "shared_nested_calls" : signs[seed % std::size(signs)];
    EXPECT_GT(sums[sign], 0U) << sign << " of seed " << seed;
    EXPECT_EQ(sums["transfers_begun"] > 0, seed >= 10) << "seed " << seed;
  }
}

TEST(NameWorldTest, TopWarnsOfEachIncidentAndOfNothingElse) {
  Sums sums;
  for (const uint64_t seed : {1, 2, 7, 9, 10, 13, 16, 19, 26}) {
    Scenario scenario = DrawWorld("incidents", {.seed = seed});
    // Frequent snapshots would keep freeing a full disk, and end that incident.
    scenario.config.bounds.node = {};
    RunWell(scenario, &sums);
  }
  EXPECT_EQ(sums["failures_judged"], 8U);
  EXPECT_GE(sums["failures_shown_only_by_symptoms"], 4U);
  EXPECT_GE(sums["ends_judged_busy"], 4U);
  EXPECT_GE(sums["ends_judged_idle"], 1U);
  EXPECT_EQ(sums["health_judged"], 1U);
  for (const std::string cause :
       {"throws_percent", "hosts_down", "kills_hosts", "revoked", "removed",
        "message_bytes", "hung_job", "faults"}) {
    EXPECT_GT(sums["failures_judged_" + cause], 0U) << cause;
  }
}

// Whether a seed of `first`'s kind breaks the rule only if the setting is off.
bool NeedsLeaseOnly(uint64_t first, const std::string& rule) {
  for (uint64_t seed = first; seed < 150; seed += 3) {
    Scenario scenario = DrawWorld(
        "proxies", {.seed = seed, .seconds = 6, .profile = Profile::kNet});
    // Only the proxy of the HTTP clients remains.
    if (FindWorkload(scenario, "http")) scenario.plan.faults.clear();
    Scenario ignored = scenario;
    ignored.config.lease_only = ignored.config.proxied = false;
    // These rules would fail before a second program has the name.
    ignored.disabled_rules = {"grace", "lease", "held_when_told"};
    const SimulationResult result = Simulate(ignored);
    if (result.violations.empty() || result.violations[0].checker != rule) {
      continue;
    }
    Sums sums;
    RunWell(scenario, &sums);
    return true;
  }
  return false;
}

TEST(NameWorldTest, WithoutTheSettingProxiesCauseTwoHolders) {
  EXPECT_TRUE(NeedsLeaseOnly(1, "one_believer"));      // HTTP clients
  EXPECT_TRUE(NeedsLeaseOnly(2, "evicts_only_dead"));  // actor hosts
  EXPECT_TRUE(NeedsLeaseOnly(3, "one_believer"));      // C++ programs
}

TEST(NameWorldTest, OneOfTwoHundredServes) {
  const uint64_t seeds = raft::Shortened(3, 3);
  uint64_t served = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    Sums sums;
    RunWell(DrawWorld("race", {.seed = seed, .profile = Profile::kNet}), &sums);
    EXPECT_GT(sums["names_refused"], 50u);
    EXPECT_GT(sums["calls_replied"], 100u);
    served += sums["names_served"];
  }
  EXPECT_GE(served, seeds);
}

TEST(NameWorldTest, OneNodeServesABackupThatIsRestoredEverywhere) {
  uint64_t losers = 0;
  Sums sums;
  for (uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    Scenario scenario = DrawWorld(
        "names",
        {.seed = seed, .profile = Profile::kNet, .nodes = seed % 4 ? 3u : 5u});
    scenario.config.accounts = false;
    const auto way =
        seed % 3 ? RecoveryMethod::kRestore : RecoveryMethod::kRestoreEmpty;
    SetWorkloads(
        {.way_back = way, .restore_everywhere = true, .backup_clients = 1},
        &scenario);
    scenario.config.length_us = scenario.plan.heal_at_us + RecoveryUs(way);
    RunWell(scenario, &sums);
    losers += scenario.config.nodes - 1;
  }
  EXPECT_EQ(sums["restores_yielded"], losers);
}

TEST(NameWorldTest, ARestoredClusterIsBackedUpAndRestoredAgain) {
  Sums sums;
  for (uint64_t seed = 1; sums["recoveries_from_a_restored"] == 0; ++seed) {
    ASSERT_LT(seed, 1'000u);
    const Scenario scenario = DrawWorld("names", {.seed = seed});
    const LoseCluster* disaster = FindDisaster(scenario);
    if (disaster != nullptr && disaster->way_back == RecoveryMethod::kRestore) {
      RunWell(scenario, &sums);
    }
  }
  EXPECT_GT(sums["recoveries_from_a_file"], sums["recoveries_from_a_restored"]);
}

TEST(NameWorldTest, TheSameSeedIsTheSameRun) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    for (const char* world : {"names", "http", "mixed"}) {
      const Scenario scenario =
          DrawWorld(world, {.seed = seed, .profile = Profile::kStorm});
      EXPECT_EQ(Simulate(scenario).digest, Simulate(scenario).digest);
    }
  }
}

TEST(MixedWorldTest, TheWorkloadsReachTheLimits) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    for (const char* workload : {"limits", "letters"}) {
      RunWell(DrawMixed({.seed = seed, .profile = Profile::kNet}, workload),
              &sums);
    }
  }
  for (const char* name :
       {"limits_writes_checked", "limits_refusals", "limits_lists_checked",
        "letters_run_after_a_month", "letters_parked"}) {
    EXPECT_GT(sums.at(name), 0U) << name;
  }
}

// These seeds have a full disk, a hung disk, and clients that reach no leader.
TEST(MixedWorldTest, ProgramsAreServedWhileFaultsLast) {
  for (const uint64_t seed : {1, 2, 6}) {
    const SimulationResult result = Simulate(
        DrawMixed({.seed = seed, .profile = Profile::kDegraded}, "names"));
    EXPECT_TRUE(result.violations.empty()) << seed;
    EXPECT_EQ(
        std::ranges::count(result.counts, std::pair<std::string, uint64_t>(
                                              "served_while_degraded", 1)),
        1)
        << seed;
  }
}

TEST(NameWorldTest, WithoutStepsActorsDoNothing) {
  Scenario scenario = DrawWorld("names", {.seed = 1});
  scenario.workloads.front().Set("operators", 1);
  scenario.steps.emplace();
  Sums sums;
  RunWell(scenario, &sums);
  EXPECT_EQ(sums.at("names_held"), 0u);
  EXPECT_EQ(sums.at("actors_cut_off"), 0u);
  EXPECT_EQ(sums.at("actors_paused"), 0u);
}

// Otherwise the shrinker could replace a bug by a false alarm.
TEST(NameWorldTest, DisablingStepsBreaksNoRule) {
  Sums sums;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Scenario scenario = DrawWorld("names", {.seed = seed});
    Draws draws(seed, Stream::kOperation);
    scenario.steps.emplace();
    for (Process actor = FirstProgram(scenario); actor < SpareProcess(scenario);
         ++actor) {
      for (const StepKind kind : kStepKinds) {
        for (uint64_t n = 1; n <= 150; ++n) {
          if (draws.Chance(300'000)) {
            scenario.steps->push_back({actor, kind, n, n});
          }
        }
      }
    }
    RunWell(scenario, &sums);
  }
  EXPECT_GT(sums["names_held"], 20u);
}

// A quota for the living clients alone starves the programs, although the
// product is right. Such a scenario is refused, and no seed draws one.
TEST(NameWorldTest, AQuotaNeedsRoomForAbandonedSessions) {
  auto file = ReadKept(std::string(kKeptScenarios) +
                       "abandoned_permanent_sessions.scenario");
  ASSERT_TRUE(file.ok()) << file.status().message();
  Scenario tight = file->scenario;
  tight.config.bounds.node.sessions_per_account = 8;
  EXPECT_FALSE(Validate(tight).ok());
  // A rule notices it only if a starved program has a name to register again.
  while (OutcomeOf(Simulate(tight)).verdict.checker != "comes_back") {
    ASSERT_LT(++tight.seed, 100u);
  }

  // That seed passes with room for the sessions, and also without the crashes.
  Sums sums;
  file->scenario.seed = tight.seed;
  RunWell(file->scenario, &sums);
  tight.plan.faults.clear();
  EXPECT_TRUE(Validate(tight).ok());
  RunWell(tight, &sums);

  // In this seed the bystander once abandoned a session under a quota of 8.
  const Scenario drawn = DrawWorld("names", {.seed = 77000377});
  EXPECT_EQ(drawn.config.bounds.node.sessions_per_account, 8u);
  EXPECT_TRUE(Validate(drawn).ok());
  RunWell(drawn, &sums);
}

}  // namespace
}  // namespace raregistry::sim
