// What a passed report means: its evidence, its warnings, and the failures that
// no assertion of the test would notice.
#include <gtest/gtest.h>
#include <raregistry/actors.h>
#include <raregistry/simulation.h>
#include <unistd.h>

#include <condition_variable>
#include <future>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "tools/app_simulation/testing/actor_programs.h"

namespace raregistry::simulation {
namespace {

using std::string;
using std::chrono::milliseconds;
using std::chrono::seconds;
using std::this_thread::sleep_for;
using testing::IsNotSubstring;
using testing::IsSubstring;

constexpr Faults kNoFaults = {false, false, false, false};

template <typename Main>
Report RunService(Main main) {
  return Explore({.nodes = 1, .seeds = 1, .faults = kNoFaults},
                 [&](World& world) {
                   world.Start("service", main);
                   sleep_for(seconds(15));
                 });
}

TEST(CrashLoopTest, AProgramThatKeepsExitingFailsWithItsMessage) {
  const Report report = RunService([] {
    std::cerr << "cannot read service.conf\n";
    return 1;
  });
  EXPECT_PRED_FORMAT2(IsSubstring, "service exits with an error",
                      report.failure);
  EXPECT_PRED_FORMAT2(IsSubstring, "service.conf", report.remarks);
}

TEST(CrashLoopTest, AProgramThatEndedEarlierIsNoExcuse) {
  const Report report = Explore({.nodes = 1, .seeds = 1}, [](World& world) {
    world.Start("setup", pause).Kill();
    const Program other = world.Start("other", pause);
    world.Start("service", [] { return 1; });
    sleep_for(seconds(2));
    other.Kill();
    sleep_for(seconds(20));
  });
  EXPECT_PRED_FORMAT2(IsSubstring, "keeps exiting", report.failure);
}

TEST(CrashLoopTest, ANameWithoutARivalIsNoExcuseButCode75Is) {
  EXPECT_FALSE(RunService([] {
    Client cluster;
    const Held server = cluster.Unique("names").Standby(
        "only", [](const Message& message) { return message.text; });
    return 1;
  }));
  EXPECT_TRUE(RunService([] {
    std::cerr << "2023-11-14 22:13:20: runtime error: not from a sanitizer\n";
    return 75;
  }));
}

TEST(CrashLoopTest, AProgramThatRecoversOnlyGetsAWarning) {
  static int starts = 0;
  const Report report = RunService([] { return ++starts < 12 ? 1 : pause(); });
  EXPECT_TRUE(report) << report;
  EXPECT_PRED_FORMAT2(IsSubstring, "service has exited", report.remarks);
}

TEST(CrashLoopTest, AnOutageOrATakenNameExplainsAnExit) {
  const Report report = Explore({.nodes = 1, .seeds = 1}, [](World& world) {
    for (const char* name : {"a", "b"}) {
      world.Start(name, [] {
        Client cluster({.timeout = seconds(1)});
        const Held held = cluster.Unique("names").Hold("only");
        return held ? pause() : 1;
      });
    }
    sleep_for(seconds(15));
    world.Node(1).Kill();
    world.Start("c", [] { return Client().Members() ? 0 : 1; });
    sleep_for(seconds(40));
  });
  EXPECT_TRUE(report) << report;
}

TEST(StuckTest, AFreezeDoesNotUseUpTheTimeToExit) {
  const Report report = Explore({.nodes = 1, .seeds = 1}, [](World& world) {
    const Program program = world.Start("a", [] { StopSignals().Wait(); });
    sleep_for(seconds(1));
    program.Freeze(seconds(70));
    program.Stop();
  });
  EXPECT_TRUE(report) << report;
}

TEST(StuckTest, ThreadsThatWaitForEachOtherFail) {
  const Report futures = RunService([] {
    std::promise<void> first;
    std::promise<void> second;
    const std::jthread other([&] {
      first.get_future().wait();
      second.set_value();
    });
    second.get_future().wait();
    first.set_value();
  });
  const Report join = RunService([] {
    std::mutex mutex;
    const std::lock_guard lock(mutex);
    std::thread([&] { mutex.lock(); }).join();
  });
#ifndef RAREGISTRY_SANITIZED  // It moves variables off the stack.
  EXPECT_PRED_FORMAT2(IsSubstring, "of service wait for each other",
                      futures.failure);
#endif
  EXPECT_PRED_FORMAT2(IsSubstring, "of service wait for each other",
                      join.failure);
}

TEST(StuckTest, AnIdleProgramPassesAndADoubtfulOneGetsAWarning) {
  const Report idle = RunService([] {
    std::thread([] {
      std::mutex mutex;
      std::unique_lock lock(mutex);
      std::condition_variable().wait(lock, [] { return false; });
    }).join();
  });
  EXPECT_TRUE(idle) << idle;
  EXPECT_PRED_FORMAT2(IsNotSubstring, "Warning", idle.remarks);
  const Report doubtful =
      RunService([] { std::promise<void>().get_future().wait(); });
  EXPECT_TRUE(doubtful) << doubtful;
  EXPECT_PRED_FORMAT2(IsSubstring, "service may be stuck", doubtful.remarks);
}

TEST(StuckTest, TheEndOfAGlobalObjectsThreadGetsAWarning) {
  const Report report = RunService([] {
    static const auto* const pool = new std::thread(pause);
    return pool->joinable() ? 0 : 1;
  });
  EXPECT_PRED_FORMAT2(IsSubstring, "ended with service", report.remarks);
}

// The handler's effect is not idempotent if `strict`.
void Charges(World& world, bool strict, bool logs) {
  std::set<string> charged;
  int orders = 0;
  for (const char* name : {"a", "b"}) {
    world.Start(name, [&] {
      std::mutex log;
      Client cluster;
      const auto buy = [&](int& count, const string& order) {
        if (logs) {
          const std::lock_guard line(log);
        }
        if (!charged.insert(order).second && strict) {
          world.Fail("charged twice");
        }
        ++count;
      };
      const auto host =
          Actors(cluster, "carts").Host(DurableActor<int>().Write("buy", buy));
      pause();
    });
  }
  world.Start("shop", [&] {
    Client cluster;
    for (const Actors carts(cluster, "carts");; sleep_for(milliseconds(500))) {
      static_cast<void>(carts.Call("cart", "buy", std::to_string(++orders)));
    }
  });
  world.RunWithFaults(seconds(10));
}

TEST(EvidenceTest, APassedReportCountsFaultsAndEffects) {
  const Report report = Explore(
      {.nodes = 1,
       .seeds = 1,
       .scenario = "at 3000000 Freeze program=shop aim=handler after_calls=2 "
                   "lease=actor length_us=2000000  # past the lease; once\r\n"
                   "at 9000000\nKill program=shop"},
      [](World& world) { Charges(world, false, false); });
  EXPECT_TRUE(report) << report;
  EXPECT_PRED_FORMAT2(IsSubstring,
                      "Faults: freezes 1, kills 1\nEffects: restarts 1, locks "
                      "taken 0, expired leases 1, moved actors ",
                      report.remarks);
  EXPECT_PRED_FORMAT2(IsNotSubstring, "moved actors 0", report.remarks);
  EXPECT_PRED_FORMAT2(IsSubstring, "repeated handlers 1\n", report.remarks);
}

TEST(EvidenceTest, AKeptScenarioSurvivesAChangeOfTheProgram) {
  const Report found =
      Explore({.nodes = 1}, [](World& world) { Charges(world, true, false); });
  ASSERT_EQ(found.failure, "charged twice");
  const Report kept = Explore({.nodes = 1, .scenario = found.scenario},
                              [](World& world) { Charges(world, true, true); });
  EXPECT_EQ(kept.failure, "charged twice");
  const Report fixed =
      Explore({.nodes = 1, .seeds = 3, .scenario = kept.scenario},
              [](World& world) { Charges(world, false, true); });
  EXPECT_EQ(fixed.passed, 3);
}

// Each call sends a message, and both append the same letter to a state.
TEST(ActorFaultsTest, TheGuaranteesHoldAndTheFaultsEndWithRunWithFaults) {
  const auto test = [](World& world) {
    int runs = 0;
    string sent;
    DurableActor<string> log;
    log.Write("add",
              [&](string& all, const string& text, WriteContext& context) {
                ++runs;
                if (context.key == "first") {
                  context.Send("logs", "second", "add", text);
                }
                return all += text;
              });
    StartHosts(world, "logs", log);
    world.Start("caller", [&] {
      Client cluster;
      for (char letter = 'a'; letter <= 'z'; ++letter) {
        const auto all =
            Actors(cluster, "logs").Call("first", "add", string(1, letter));
        ASSERT_TRUE(all && *all == (sent += letter));
        sleep_for(milliseconds(100));
      }
      pause();
    });
    world.RunWithFaults(seconds(4));
    runs = 0;
    Client cluster;
    const auto all = Actors(cluster, "logs").Call("second", "add");
    ASSERT_TRUE(all && all->size() == 26 && *all == sent && runs == 1);
  };
  const Report report =
      Explore({.nodes = 1,
               .seeds = 3,
               .scenario = "with double_handlers=yes late_messages=yes"},
              test);
  EXPECT_TRUE(report) << report;
  const Report saved = Explore(
      {.nodes = 1, .seeds = 3, .scenario = "seed 1", .harsh = true}, test);
  EXPECT_PRED_FORMAT2(IsSubstring, "Faults: none", saved.remarks);
}

Report RunScenario(const string& scenario, bool fails = false) {
  return Explore({.nodes = 1, .seeds = 1, .scenario = scenario},
                 [=](World& world) {
                   world.Start("a", pause);
                   world.Start("b", pause, "a");
                   world.RunWithFaults(seconds(2));
                   if (fails) {
                     world.Fail("the end");
                   }
                 });
}

TEST(ScenarioTest, TimesHaveUnitsAndNamesFormLists) {
  EXPECT_EQ(RunScenario("at 1000us Freeze victim=a,b length=0.01min\n"
                        "at 1.001s Slow program=n1 peer=a,b length_us=250ms",
                        /*fails=*/true)
                .faults,
            "at 0.001 s, freeze a for 0.600 s\n"
            "at 0.001 s, freeze b for 0.600 s\n"
            "at 1.001 s, delay the traffic between n1 and a for 0.250 s\n"
            "at 1.001 s, delay the traffic between n1 and b for 0.250 s\n");
}

TEST(ScenarioTest, EveryKindOfLineEndEndsAComment) {
  const Report report = RunScenario(
      "\xef\xbb\xbf# caf\xc3\xa9\rat\t1s\tKill program=a # one\r\n"
      "at 1s Kill program=b # two\nat 1s Kill program=n1\r");
  EXPECT_PRED_FORMAT2(IsSubstring, "Faults: kills 3\n", report.remarks);
}

TEST(ScenarioTest, WhatCannotRunAsWrittenFailsWithItsCause) {
  const std::pair<string, const char*> cases[] = {
      {"\xff\xfe# a comment", "UTF-16"},
      {string("#\0 \0", 4), "UTF-16"},
      {"at 1s\xc2\xa0Kill program=a", "no-break space"},
      {"at 1.5 Kill program=a", "with the unit"},
      {"at 1y Kill program=a", "with the unit"},
      {"at -1s Kill program=a", "negative"},
      {"at 1s Kill program=a length=5", "wants a time"},
      {"at 1s Kill", "a name is missing"},
      {"at 1s Slow program=a peer=n1, length=1s", "a name is missing"},
      {"at 1s Reset program=a peer=n1", "only Isolate"},
      {"at 1s Kill program=a,n2", "\"n2\", which has not started"},
      {"at 1s Slow program=a peer=c length=1s", "\"c\", which has not started"},
      {"seed 1; at 1s Freeze program=a", "has no length"},
      {"at 1s Isolate program=a peer=b length=1s", "the same machine"},
      {"at 0 Kill program=a length=2s; at 1s Stop program=a", "not running"},
      {"with double_handlers=yes", "no program completed"},
      {"with late_messages=yes", "no program took"}};
  for (const auto& [scenario, cause] : cases) {
    EXPECT_PRED_FORMAT2(IsSubstring, cause, RunScenario(scenario).failure);
  }
}

TEST(ScenarioTest, ASavedScenarioWithOverlappingFaultsGetsAWarning) {
  const Report report = RunScenario(
      "at 0 Freeze program=b; at 0 Kill program=a length_us=9000; at 1000 Stop "
      "program=a");
  EXPECT_TRUE(report) << report;
  EXPECT_PRED_FORMAT2(IsSubstring,
                      "`at 1000 Stop program=\"a\"` did not strike",
                      report.remarks);
}

TEST(EvidenceTest, SometimesMustHoldInSomeRunUnlessThereIsOnlyOne) {
  const auto test = [](World& world) {
    world.Sometimes("even", world.Random(2) == 0);
    world.Sometimes("never\n", false);
  };
  EXPECT_EQ(Explore({.nodes = 1, .seeds = 8}, test).failure,
            R"(World::Sometimes was true in none of 8 runs: "never\x0a")");
  EXPECT_TRUE(Explore({.nodes = 1, .seeds = 1}, test));
}

TEST(EvidenceTest, APassedRunThatDoesNotRepeatGetsAWarning) {
  const Report report = RunService([] {
    char pid[16] = "";
    ASSERT_GT(readlink("/proc/self", pid, sizeof pid - 1), 0);
    usleep(std::stoi(pid));
  });
  EXPECT_TRUE(report) << report;
  EXPECT_PRED_FORMAT2(IsSubstring, "went differently", report.remarks);
}

TEST(EvidenceTest, ARefusalListsOnlyTheFaultsThatHaveStruck) {
  const Report report =
      Explore({.nodes = 1,
               .scenario = "at 1000000 Reset program=a; at 5000000 Kill "
                           "program=a"},
              [](World& world) {
                world.Start("a", [] {
                  sleep_for(seconds(2));
                  alarm(1);
                });
                world.RunWithFaults(seconds(9));
              });
  EXPECT_EQ(report.faults, "at 1.000 s, reset the connections of a\n");
}

TEST(EvidenceTest, FaultsOutlastALongLeaseInAShortTest) {
  const Options options{.nodes = 1, .shrink = false};
  const Report report = Explore(options, [](World& world) {
    uint64_t newest = 0;
    for (const char* name : {"a", "b"}) {
      world.Start(name, [&] {
        Client cluster({.lease = seconds(30)});
        const Held lock = cluster.Unique("locks").Lock("leader");
        for (const uint64_t token = lock.token(); lock; sleep_for(seconds(1))) {
          world.Pause();
          if (token < std::exchange(newest, token)) {
            world.Fail("a deposed leader wrote");
          }
        }
      });
    }
    world.RunWithFaults(seconds(10));
  });
  EXPECT_EQ(report.failure, "a deposed leader wrote");
}

TEST(EvidenceTest, WithoutFaultsThereIsNoneOfAnyKind) {
  const Options options{
      .nodes = 1, .seeds = 8, .faults = kNoFaults, .harsh = true};
  const Report report = Explore(options, [](World& world) {
    const auto start = std::chrono::steady_clock::now();
    world.Start("a", [=] {
      EXPECT_LT(abs(std::chrono::steady_clock::now() - start), milliseconds(5));
      std::mutex mutex;
      std::unique_lock lock(mutex);
      for (std::condition_variable never;;) {
        EXPECT_EQ(never.wait_for(lock, milliseconds(50)),
                  std::cv_status::timeout);
      }
    });
    world.RunWithFaults(seconds(1));
  });
  EXPECT_TRUE(report) << report;
  EXPECT_PRED_FORMAT2(IsSubstring, "Faults: none", report.remarks);
}

}  // namespace
}  // namespace raregistry::simulation
