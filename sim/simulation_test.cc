// Whole runs: repeated to the bit, healthy without faults, obedient to a plan
// written by hand, and loud when the disks lie.
#include "sim/simulation.h"

#include <map>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/checker/history/history.h"
#include "sim/scenario/features.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/worlds.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kHealUs = 2'000'000;

SimulationResult RunSeed(const SeedOptions& options) {
  return Simulate(DrawScenario(options));
}

// The seed determines the nodes, their timing and their limits.
SimulationResult RunInShape(uint64_t seed, const FaultPlan& plan,
                            bool lease_only = false) {
  Scenario scenario = DrawScenario({.seed = seed, .seconds = 4, .plan = plan});
  DrawShape(seed, &scenario.config);
  scenario.config.lease_only = lease_only;
  return Simulate(scenario);
}

uint64_t CountOf(const std::vector<Count>& counts, std::string_view name) {
  for (const auto& [known, value] : counts) {
    if (known == name) return value;
  }
  ADD_FAILURE() << "no count " << name;
  return 0;
}
std::string Text(const SimulationResult& result) {
  std::string text;
  for (const Violation& violation : result.violations) {
    text += violation.checker + ": " + violation.text + "\n";
  }
  return text;
}
std::string History(const SimulationResult& result) {
  std::string lines;
  for (const auto& entry : result.history) {
    registry::checker::AppendHistoryLine(entry, &lines);
  }
  return lines;
}

// Twice in one process: what depended on an address, on the allocator or on a
// hash's salt of the first run would differ in the second.
TEST(DeterminismTest, TheSameSeedIsTheSameRun) {
  for (uint64_t seed = 1001; seed <= 1012; ++seed) {
    const SimulationResult first = RunSeed({.seed = seed});
    const std::vector<std::string> litter(seed % 97, std::string(1000, 'x'));
    const SimulationResult second = RunSeed({.seed = seed});
    EXPECT_EQ(first.digest, second.digest) << "seed " << seed;
    EXPECT_EQ(first.events, second.events);
    EXPECT_EQ(first.simulated_us, second.simulated_us);
    EXPECT_EQ(first.faults, second.faults);
    EXPECT_EQ(first.counts, second.counts);
    EXPECT_EQ(History(first), History(second));
  }
}

TEST(DeterminismTest, AnotherSeedIsAnotherRun) {
  EXPECT_NE(RunSeed({.seed = 1, .seconds = 1}).digest,
            RunSeed({.seed = 2, .seconds = 1}).digest);
}

TEST(DeterminismTest, BeingToldOfItChangesNothing) {
  std::string story;
  const Scenario scenario = DrawScenario({.seed = 1003});
  const Observers observers{.narrator = [&story](std::string_view line) {
    story += std::string(line) + "\n";
  }};
  EXPECT_EQ(Simulate(scenario, observers).digest, Simulate(scenario).digest);
  EXPECT_NE(story.find("leader of"), std::string::npos);
  EXPECT_NE(story.find("everything heals"), std::string::npos);
}

// Without faults one leader is elected and stays, and everything is answered.
TEST(SimulationTest, HealthyWithoutFaults) {
  for (const uint32_t nodes : {3u, 5u}) {
    const SimulationResult result =
        RunSeed({.seed = 5,
                 .seconds = 5,
                 .nodes = nodes,
                 .plan = FaultPlan{.heal_at_us = kHealUs}});
    EXPECT_EQ(Text(result), "");
    EXPECT_EQ(result.nodes, nodes);
    EXPECT_EQ(result.leaders, 1u);
    EXPECT_EQ(CountOf(result.faults, "outcomes_unknown"), 0u);
    EXPECT_EQ(CountOf(result.counts, "unavailable"), 0u);
    EXPECT_EQ(CountOf(result.counts, "answered"), result.operations);
    EXPECT_EQ(CountOf(result.faults, "frames_dropped"), 0u);
    EXPECT_EQ(result.unsynced_bytes_lost, 0u);
    EXPECT_GE(result.operations, 150u);
  }
}

// More than some of the clients can ask (a client may have a single call under
// way): what cannot be asked in time is refused, and the rest is answered.
TEST(SimulationTest, AnOverloadedClusterDoesNotCollapse) {
  for (const Profile profile : {Profile::kHealthy, Profile::kAll}) {
    const SimulationResult result = RunSeed({.seed = 5,
                                             .seconds = 5,
                                             .profile = profile,
                                             .nodes = 5,
                                             .operations_per_second = 1000,
                                             .standard = true});
    EXPECT_EQ(Text(result), "") << ToString(profile);
    EXPECT_FALSE(result.linearizability_unknown);
    EXPECT_GE(result.operations, 4'000u);
    if (profile != Profile::kHealthy) continue;
    EXPECT_EQ(result.leaders, 1u);
    EXPECT_GE(CountOf(result.counts, "answered") * 100, result.operations * 95);
  }
}

TEST(SimulationTest, DoesWhatThePlanSays) {
  FaultPlan plan;
  plan.heal_at_us = kHealUs;
  plan.faults = {
      {700'000, Crash{.victim = {Victim::kLeader}, .down_us = 100'000}},
      {1'500'000,
       Crash{.victim = {Victim::kLeader}, .power = true, .down_us = 100'000}},
  };
  const SimulationResult result =
      RunSeed({.seed = 5, .seconds = 5, .plan = plan});
  EXPECT_EQ(Text(result), "");
  EXPECT_EQ(CountOf(result.faults, "processes_killed"), 1u);
  EXPECT_EQ(CountOf(result.faults, "power_losses"), 1u);
  EXPECT_EQ(CountOf(result.faults, "leaders_crashed"), 2u);
  EXPECT_EQ(result.leaders_lost(), 2u);
}

// The time without a leader ends when a majority is back, and not an election
// timeout later.
TEST(SimulationTest, ALeaderDiesWhileAnotherMemberRestarts) {
  constexpr int64_t kBackUs = 1'000'000;
  for (int64_t before_us = 0; before_us <= 40'000; before_us += 4'000) {
    const FaultPlan plan{
        .faults = {{900'000, Crash{{Victim::kFollower}, false, 100'000}},
                   {kBackUs - before_us,
                    Crash{{Victim::kLeader}, false, 900'000}}},
        .heal_at_us = kHealUs};
    int64_t led_again_us = 0;
    const Observers observers{.narrator = [&](std::string_view line) {
      const int64_t at_us = std::stoll(std::string(line));
      const bool led = line.find("leader of") != std::string_view::npos;
      if (led && led_again_us == 0 && at_us > kBackUs) led_again_us = at_us;
    }};
    const Scenario scenario =
        DrawScenario({.seed = 6, .seconds = 4, .nodes = 3, .plan = plan});
    EXPECT_EQ(Text(Simulate(scenario, observers)), "");
    EXPECT_LT(led_again_us, kBackUs + 50'000) << before_us;
  }
}

// Nobody has to time out: the next leader is asked to stand.
TEST(SimulationTest, ALeaderThatStopsHandsOver) {
  const FaultPlan plan{
      .faults = {{900'000, CleanStop{{Victim::kLeader}, 500'000}}},
      .heal_at_us = kHealUs};
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    const SimulationResult result = RunInShape(seed, plan);
    EXPECT_EQ(Text(result), "");
    EXPECT_EQ(CountOf(result.counts, "clean_stops"), 1u);
    EXPECT_EQ(CountOf(result.counts, "campaigns_asked"), 1u);
    EXPECT_EQ(CountOf(result.counts, "terms_begun"), 2u);
  }
}

void ExpectSurvivedAlone(const Fault& fault) {
  const FaultPlan plan{.faults = {{900'000, fault}}, .heal_at_us = kHealUs};
  const SimulationResult result =
      RunInShape(1 + fault.index(), plan, HasTrait<kNeedsLeaseOnly>(fault));
  EXPECT_EQ(Text(result), "") << ToText(plan);
  EXPECT_EQ(CountOf(result.counts, "faults"), 1u) << ToText(plan);
}

TEST(SimulationTest, EveryFaultAloneIsSurvived) {
  for (const Fault& kind : AllFaultKinds()) {
    const std::string line = std::string("at 900ms ") + FactsOf(kind).example;
    const absl::StatusOr<ScenarioFile> file =
        ParseScenario(line + "; workload writer");
    ASSERT_TRUE(file.ok()) << line << ": " << file.status();
    EXPECT_EQ(NameOf(file->scenario.plan.at(0)), NameOf(kind));
    ExpectSurvivedAlone(file->scenario.plan.at(0));
  }
}

// The faults' own examples are mild.
TEST(SimulationTest, HarshFaultsAloneAreSurvived) {
  const Victim leader{Victim::kLeader};
  LinkProfile storm{.split = 500'000, .corrupt = 5'000};
  storm.drop = storm.duplicate = storm.reorder = 100'000;
  Draws draws(1, Stream::kFaults);
  const std::vector<Fault> faults = {
      Crash{
          .victim = leader, .power = true, .down_us = 1, .crashes_in_boot = 3},
      CrashAtEffect{leader, 7, true, 100'000},
      SyncError{leader, 1},
      Partition{.with = leader,
                .way = Partition::Way::kIn,
                .block = SimNetwork::Block::kLose,
                .length_us = 900'000},
      ResetLink{0, 1, SimNetwork::Reset::kFirstOnly, true},
      Weather{storm, 900'000},
      Topology{leader, CutsOf(Shape::kChain, 3, &draws),
               SimNetwork::Block::kLose, 900'000},
      NodeWeather{leader, storm, 900'000},
      CrashLoop{leader, true, 50'000, 100'000, 900'000},
      WildClock{leader, -1'000'000, 900'000},
      ClockJump{leader, 120'000'000},
      ClientClock{0, 60'000'000, 9'000'000, 900'000},
      ClientsAway{3'000'000},
      DiskFull{leader, 0, 500'000},
      DamageDisk{leader, DamageKind::kLostWrite, 1},
      ChangeRelease{.victim = leader, .old = true, .down_us = 100'000},
  };
  for (const Fault& fault : faults) ExpectSurvivedAlone(fault);
}

TEST(SimulationTest, EveryWorldVariesItsTimersAndLinks) {
  for (const std::string& world : Worlds()) {
    std::set<int64_t> elections, delays;
    for (uint64_t seed = 1; seed <= 40; ++seed) {
      const WorldConfig config = DrawWorld(world, {.seed = seed}).config;
      elections.insert(config.election_us);
      delays.insert(config.links.delay_us);
    }
    EXPECT_GE(elections.size(), 4U) << world;
    EXPECT_GE(delays.size(), 20U) << world;
  }
}

TEST(SimulationTest, SeedsDrawEveryFault) {
  std::set<std::string_view> drawn;
  for (const char* world : {"cluster", "mixed", "proxies"}) {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
      for (const TimedFault& timed :
           DrawWorld(world, {.seed = seed}).plan.faults) {
        drawn.insert(NameOf(timed.fault));
      }
    }
  }
  for (const Fault& kind : AllFaultKinds()) {
    EXPECT_TRUE(drawn.contains(NameOf(kind))) << NameOf(kind);
  }
}

// A command that its client has given up on one connection and asked again on
// another arrives when its answer is forgotten.
TEST(SimulationTest, AStalledCommandComesAfterItsAnswerIsForgotten) {
  const auto run = [](std::vector<TimedFault> faults) {
    return RunSeed({.seed = 6,
                    .seconds = 4,
                    .operations_per_second = 100,
                    .plan = FaultPlan{std::move(faults), kHealUs, {}}});
  };
  const auto seen = [](const SimulationResult& result) {
    return result.probes >>
               static_cast<int>(raft::ProbeId::kRepeatAnsweredCompacted) &
           1;
  };
  std::vector<TimedFault> stalls;
  const uint32_t nodes = DrawScenario({.seed = 6}).config.nodes;
  for (Process client = nodes; client < nodes + 3; ++client) {
    stalls.push_back(
        {900'000, PathStall{client, {Victim::kLeader}, 1'500'000}});
  }
  const SimulationResult result = run(stalls);
  EXPECT_EQ(Text(result), "");
  EXPECT_GT(CountOf(result.faults, "messages_after_a_close"), 0u);
  EXPECT_TRUE(seen(result));
  EXPECT_FALSE(seen(run({})));
}

// The canary: if this passes unnoticed, no green run means anything.
TEST(SimulationTest, LyingDisksAreCaught) {
  int caught = 0;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    FaultPlan plan{.faults = {{900'000, PowerCut{100'000}}},
                   .heal_at_us = kHealUs};
    Scenario scenario =
        DrawScenario({.seed = seed, .seconds = 4, .plan = plan});
    scenario.config.lying_disks = true;
    const SimulationResult result = Simulate(scenario);
    // Lost entries are a safety violation; a log that cannot be read at all is
    // refused at boot.
    caught += !result.violations.empty();
  }
  EXPECT_GE(caught, 8);
}

TEST(ScenarioTest, ShapesDiffer) {
  int three = 0;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    const uint32_t nodes = DrawScenario({.seed = seed}).config.nodes;
    const bool may_be_alone = IsQuiet({.seed = seed});
    EXPECT_TRUE(nodes == 3 || nodes == 5 || (may_be_alone && nodes == 1));
    three += nodes == 3;
  }
  EXPECT_GT(three, 30);
  EXPECT_LT(three, 70);
}

}  // namespace
}  // namespace raregistry::sim
