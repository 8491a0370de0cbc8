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
