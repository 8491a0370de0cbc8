// Seeds of the swarm, and what they must have met: a sweep in which a fault had
// no effect, or a rare situation never came, proves nothing.
#include <algorithm>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "raft/io/raft_io.h"
#include "raft/testing/long_suite.h"
#include "sim/judgments.h"
#include "sim/scenario/worlds.h"
#include "sim/simulation.h"
#include "sim/sleeping_rules.h"

namespace raregistry::sim {
namespace {

const uint64_t kSeeds = raft::Shortened(150, 5);
constexpr uint64_t kOperationsMin = 200;

// Too rare for so few seeds; long sweeps must have met them all the same.
constexpr raft::ProbeId kRare[] = {
    raft::ProbeId::kVoteOfEarlierLife,
    raft::ProbeId::kVoteReplyTooLate,
    raft::ProbeId::kDeposedBeforeTermCommit,
    raft::ProbeId::kDeposedWhilePersisting,
    raft::ProbeId::kTruncatedWhilePersisting,
    raft::ProbeId::kAckTooLate,
    raft::ProbeId::kReadReplyOfEarlierLife,
    raft::ProbeId::kRepeatAnsweredCompacted,
    raft::ProbeId::kKeepAliveWaitedForExpiry,
    raft::ProbeId::kSnapshotResumed,
    raft::ProbeId::kSnapshotOvertaken,
    raft::ProbeId::kSnapshotInLog,
    raft::ProbeId::kSnapshotPieceLost,
    raft::ProbeId::kTooOldToCount,
    raft::ProbeId::kHandedOverBehind,
};

bool IsRare(raft::ProbeId id) {
  return std::find(std::begin(kRare), std::end(kRare), id) != std::end(kRare);
}

// Each operation is drawn, and answered in each of these ways, so often.
void ExpectAnswers(std::map<std::string, uint64_t>& counts) {
  for (const std::string_view often :
       {"Register.ok", "Register.already_registered", "Unregister.ok",
        "Unregister.not_owner", "UpdateValue.ok", "UpdateValue.not_found",
        "EndProcess.ok", "Claim.ok", "Lookup.ok", "Lookup.not_found",
        "Count.ok", "Keys.ok", "List.ok", "CountRange.ok", "Queue.ok",
        "CreateRegistry.ok"}) {
    EXPECT_GE(counts[std::string(often)], kSeeds) << often;
  }
  for (const std::string_view seldom :
       {"EndSession.ok", "ListRegistries.ok", "DropRegistry.ok",
        "DropRegistry.conflict", "DropRegistry.not_found", "SetMetadata.ok",
        "SetHost.ok", "ActFor.ok", "ActFor.not_found", "ActFor.conflict",
        "ActFor.kind_mismatch", "Metadata.ok", "Sessions.ok",
        "UpdateValue.conflict", "UpdateValue.invalid", "Register.not_found",
        "CreateRegistry.kind_mismatch"}) {
    EXPECT_GE(counts[std::string(seldom)], kSeeds / 10) << seldom;
  }
}

TEST(SmokeTest, SeedsOfAllFaults) {
  std::map<std::string, uint64_t> faults;
  std::map<std::string, uint64_t> counts;
  uint64_t probes = 0;
  uint64_t hurt = 0;
  uint64_t unknown = 0;
  uint64_t with_features = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const Scenario scenario = DrawScenario({.seed = seed});
    const SimulationResult result =
        Simulate(scenario, {.counts_judgments = true});
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << ToString(violation.kind) << ", " << violation.checker
                    << ": " << violation.text
                    << "\nreproduce: ./bazelw run //tools:simulate -- --seed="
                    << seed << " --html=run.html";
    }
    // Clients of some small worlds do nothing but live.
    if (!IsOfCorners({.seed = seed})) {
      EXPECT_GE(result.operations, kOperationsMin) << "seed " << seed;
    }
    hurt += result.leaders_lost() > 0 || result.unsynced_bytes_lost > 0;
    unknown += result.linearizability_unknown;
    // With a small cache, followers catch up from the leader's disk instead.
    const bool evicts =
        scenario.config.bounds.raft.cache_bytes < raft::kCacheBytesMax;
    with_features +=
        evicts || std::ranges::any_of(result.counts, [](const auto& count) {
          return count.second > 0 && (count.first == "snapshots_installed" ||
                                      count.first == "members_changed");
        });
    probes |= result.probes;
    for (const auto& [name, count] : result.faults) faults[name] += count;
    for (const auto& [name, count] : result.counts) counts[name] += count;
  }
  EXPECT_GT(counts["old_reads"], 10 * kSeeds);
  EXPECT_GT(counts["watch_changes"], 0u);
  const std::vector<Count> sums(counts.begin(), counts.end());
  EXPECT_GT(TimesJudged(sums, "derived_state"), 10 * kSeeds);
  EXPECT_GT(TimesJudged(sums, "steady_progress"), 100 * kSeeds);
  EXPECT_EQ(SleepingRules(sums), std::vector<std::string>());
  EXPECT_GT(counts["names_passed_on"], kSeeds);
  EXPECT_GE(hurt, kSeeds / 2);
  EXPECT_LE(unknown, kSeeds / 50);
  EXPECT_GT(with_features, kSeeds / 2);
  if (!raft::InLongSuite()) return;  // The rarer events need all the seeds.
  for (const auto& [name, count] : faults) {
    EXPECT_GT(count, 0u) << name << " never happened";
  }
  EXPECT_EQ(IdleRules(sums, kClusterWorld, Profile::kAll),
            std::vector<std::string>());
  EXPECT_GT(counts["watch_changes"], 50 * kSeeds);
  EXPECT_GT(counts["watch_parts"], 0u);
  EXPECT_GT(counts["watches_renewed"], 0u);
  EXPECT_GT(counts["sessions_closed"], 0u);
  ExpectAnswers(counts);
  for (uint64_t i = 1; i < 64; ++i) {
    const auto id = static_cast<raft::ProbeId>(i);
    if (raft::ToString(id) == raft::ToString(raft::ProbeId{0})) break;
    if (IsRare(id) || raft::NeedsSnapshots(id)) continue;
    EXPECT_TRUE(probes >> i & 1) << "never seen: " << raft::ToString(id);
  }
}

// Runs a few seeds of a profile. None may fail, and each of these must happen.
void RunFew(Profile profile, std::initializer_list<std::string_view> expected,
            const std::function<void(const SimulationResult&)>& look,
            uint64_t seeds = 40) {
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const SimulationResult result =
        Simulate(DrawScenario({.seed = seed, .profile = profile}),
                 {.counts_judgments = true});
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << ToString(violation.kind) << ", " << violation.checker
                    << ": " << violation.text
                    << "\nreproduce: ./bazelw run //tools:simulate -- --seed="
                    << seed << " --profile=" << ToString(profile)
                    << " --html=run.html";
    }
    look(result);
    for (const auto& [name, count] : result.counts) counts[name] += count;
    for (const auto& [name, count] : result.faults) counts[name] += count;
  }
  const std::vector<Count> sums(counts.begin(), counts.end());
  EXPECT_GT(TimesJudged(sums, "derived_state"), 0u);
  EXPECT_EQ(IdleRules(sums, kClusterWorld, profile),
            std::vector<std::string>());
  EXPECT_EQ(SleepingRules(sums), std::vector<std::string>());
  for (const std::string_view name : expected) {
    EXPECT_GT(counts[std::string(name)], 0u) << name << " never happened";
  }
}

// Leadership that is moved about all the time, among all other faults; and
// snapshots, with what rarely happens to them.
TEST(SmokeTest, FortySeedsOfMembership) {
  uint64_t probes = 0;
  RunFew(Profile::kMembership,
         {"clean_stops", "transfers_begun", "campaigns_asked", "transfers_done",
          "members_changed", "changes_done", "walks_through_all_sizes",
          "walks_that_replace_everybody", "snapshots_taken",
          "snapshots_installed", "log_releases"},
         [&](const SimulationResult& result) { probes |= result.probes; });
  for (uint64_t i = 1; i < 64; ++i) {
    const auto id = static_cast<raft::ProbeId>(i);
    if (IsRare(id) || !raft::NeedsSnapshots(id)) continue;
    EXPECT_TRUE(probes >> i & 1) << "never seen: " << raft::ToString(id);
  }
}

// Clients have accounts, whose rights change all the time.
TEST(SmokeTest, TwentySeedsOfAccounts) {
  RunFew(
      Profile::kAccounts,
      {"denied", "accounts_changed", "ChangeAccount.ok",
       "ChangeAccount.permission_denied", "ListAccounts.ok",
       "Register.permission_denied", "Lookup.permission_denied"},
      [](const SimulationResult&) {}, 20);
}

// Worlds in which hardly anything happens, but for what they are there for.
TEST(SmokeTest, FortyQuietSeeds) {
  uint64_t alone = 0;
  RunFew(Profile::kQuiet,
         {"sessions_expired", "clients_paused", "snapshots_installed",
          "transfers_done"},
         [&](const SimulationResult& result) { alone += result.nodes == 1; });
  EXPECT_GT(alone, 0u) << "no cluster of one";
}

// Leaders change every half a lease to a whole one.
TEST(SmokeTest, FortySeedsOfLeases) {
  RunFew(
      Profile::kLeases,
      {"sessions_expired", "sessions_marked", "sessions_back",
       "replies_forgotten", "clients_paused", "clean_stops", "transfers_done"},
      [](const SimulationResult&) {});
}

TEST(SmokeTest, SixteenDegradedSeeds) {
  RunFew(
      Profile::kDegraded,
      {"operations_without_room", "disk_jobs_delayed", "leaders_crashed",
       "links_cut_by_topology", "client_links_cut", "connections_reset",
       "watch_changes", "sessions_closed", "accounts_changed"},
      [](const SimulationResult&) {}, 16);
}

}  // namespace
}  // namespace raregistry::sim
