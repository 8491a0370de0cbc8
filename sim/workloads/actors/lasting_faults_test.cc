// Throughput and isolation while an actor is overloaded or a host is broken.
#include <algorithm>
#include <string>

#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/workloads/actors/fleet.h"

namespace raregistry::sim {
namespace {

using enum registry::Error;
using registry::HostHealth;
using Kind = registry::ActorReport::Kind;

struct Load {
  int handler_ms = 100;
  int keys = 1;
  int callers = 1;
  int commit_ms = 3;
};

void ExpectThroughput(Load load, double factor) {
  SCOPED_TRACE(testing::Message()
               << load.handler_ms << " ms, " << load.keys << " keys, "
               << load.callers << " callers, commits of " << load.commit_ms
               << " ms, load " << factor);
  const double capacity =
      1.0 * std::min(load.keys, Fleet::kThreads) / load.handler_ms;
  Fleet fleet(load.callers);
  const size_t host = fleet.AddHost({});
  fleet.SetCommitTime(load.commit_ms);
  for (int ms = 0, started = 0; ms < 40'000; ++ms) {
    if (ms == 30'000) fleet.Mark();
    while (started < factor * capacity * ms) {
      fleet.Start(started++ % load.keys, load.handler_ms);
    }
    fleet.Run(1);
  }
  EXPECT_GE(fleet.Count(kOk), 0.8 * capacity * 10'000);
  EXPECT_LE(fleet.Count(kOutcomeUnknown), 1 + factor * capacity * 100);
  fleet.Run(5'000);
  EXPECT_EQ(fleet.Queued(host), 0U);
  fleet.Start(0, load.handler_ms);
  fleet.Run(20 + load.commit_ms + load.handler_ms);
  EXPECT_EQ(fleet.calls().back().done.error, kOk);
}

TEST(ThroughputTest, UsefulWorkContinuesAndLatencyRecovers) {
  for (const double factor : {1.2, 2.0, 10.0}) {
    if (factor != 2.0 && !raft::InLongSuite()) continue;
    for (const int callers : {1, 7}) {
      ExpectThroughput({1, 1, callers}, factor);
      ExpectThroughput({100, 1, callers}, factor);
      ExpectThroughput({100, 500, callers}, factor);
      ExpectThroughput({2'000, 1, callers}, factor);
      ExpectThroughput({100, 1, callers, 40}, factor);
    }
  }
}

TEST(ThroughputTest, SlowStartsOfNewKeysAreNotWasted) {
  Fleet fleet;
  fleet.AddHost({.start_ms = 399});  // The capacity is 40 keys per second.
  for (int key = 0; key < 3'000; ++key) {
    if (key == 2'000) fleet.Mark();
    fleet.Start(key, 1);
    fleet.Run(10);
  }
  EXPECT_GE(fleet.Count(kOk), 320);
  EXPECT_EQ(fleet.Count(kOutcomeUnknown), 0);
}

class LastingFaultsTest : public testing::Test {
 protected:
  // Calls each key once, and returns how many calls succeed within a second.
  int64_t CallKeys(int first, int count, int method = 1) {
    fleet_.Mark();
    for (int i = 0; i < count; ++i) fleet_.Start(first + i, method);
    fleet_.Run(1'000);
    return fleet_.Count(kOk);
  }
  void ExpectLast(registry::Error error, const std::string& part = "") {
    const registry::MessageDone& done = fleet_.calls().back().done;
    EXPECT_EQ(done.error, error) << done.text;
    EXPECT_NE(done.text.find(part), std::string::npos) << done.text;
  }
  int64_t HostsThatAre(HostHealth health) {
    return std::ranges::count(fleet_.Hosts(), health,
                              &registry::ListedHost::health);
  }

  Fleet fleet_;
};

TEST_F(LastingFaultsTest, ABurstCompletesWhatFitsAndRefusesTheRest) {
  fleet_.AddHost({});
  for (int i = 0; i < 60; ++i) fleet_.Start(0, 100);
  fleet_.Run(4'999);
  EXPECT_GE(fleet_.Count(kOk), 45);
  EXPECT_EQ(fleet_.Count(kOk) + fleet_.Count(kUnavailable), 60);
  ExpectLast(kUnavailable, "overloaded");
  EXPECT_EQ(fleet_.Reports(Kind::kOverloaded).size(), 1U);
}

TEST_F(LastingFaultsTest, APatientCallSurvivesTheRefusalOfOthers) {
  fleet_.AddHost({});
  for (int i = 0; i < 400; ++i) fleet_.Start(0, 100);
  fleet_.Start(0, 100, 10'000);
  fleet_.Run(10'000);
  ExpectLast(kOk);
}

TEST_F(LastingFaultsTest, OneStallCostsOnlyTheCallsThatExpire) {
  fleet_.AddHost({});
  fleet_.Start(0, 2'000);
  for (int i = 0; i < 19; ++i) {
    fleet_.Run(100);
    fleet_.Start(0, 1, 1'950);
  }
  fleet_.Run(1'000);
  EXPECT_EQ(fleet_.Count(kOk), 19);
}

TEST_F(LastingFaultsTest, AHungActorRefusesItsQueueBeforeTheDeadline) {
  const size_t host = fleet_.AddHost({});
  CallKeys(0, 1, kHangs);
  for (int i = 0; i < 100; ++i) fleet_.Start(0, 1);
  fleet_.Run(4'999);
  EXPECT_EQ(fleet_.Count(kUnavailable), 100);
  ExpectLast(kUnavailable, "hangs");
  EXPECT_EQ(fleet_.Queued(host), 1U);
}

TEST_F(LastingFaultsTest, ASlowClusterIsNotCalledOverload) {
  fleet_.AddHost({});
  CallKeys(0, 1);
  fleet_.SetCommitTime(3'000);
  CallKeys(0, 1);
  fleet_.Start(0, 1, 1'000);
  fleet_.Run(999);
  ExpectLast(kUnavailable, "cluster");
}

TEST_F(LastingFaultsTest, AQuickCallDoesNotWaitForALaterCallOfASlowMethod) {
  fleet_.AddHost({});
  for (const int handler_ms : {1'000, 1, 1'000}) fleet_.Start(0, handler_ms);
  fleet_.Run(1'100);
  EXPECT_EQ(fleet_.Count(kOk), 2);
}

TEST_F(LastingFaultsTest, AnIdleActorStartsACallThatSeemsTooSlow) {
  fleet_.AddHost({});
  for (int i = 0; i < 3; ++i) fleet_.Start(0, 1'000);
  fleet_.Run(4'000);
  fleet_.Start(0, 1'000, 10);
  fleet_.Run(10);
  EXPECT_EQ(fleet_.calls().back().runs, 1);
}

TEST_F(LastingFaultsTest, IdleActorsMakeRoomForNewOnes) {
  fleet_.AddHost({.max_active = 50});
  CallKeys(0, 500);
  fleet_.Run(4'000);
  EXPECT_EQ(fleet_.Count(kOk), 500);
}

TEST_F(LastingFaultsTest, HungKeysLeaveSlotsAndMemoryForOthers) {
  fleet_.AddHost({});
  for (int i = 0; i < 110'000; ++i) fleet_.Start(i % 8, kHangs);
  fleet_.Run(100);
  EXPECT_EQ(CallKeys(100, 500), 500);
}

TEST_F(LastingFaultsTest, ACallerThatReadsSlowlyDelaysOnlyItself) {
  Fleet fleet(2);
  const size_t host = fleet.AddHost({});
  fleet.Do(host, registry::CallerCongested{registry::ConnectionId(0), true});
  for (int i = 0; i < 20; ++i) fleet.Start(0, 1);
  fleet.Run(1'000);
  EXPECT_EQ(fleet.Count(kOk), 10);
  fleet.Do(host, registry::CallerCongested{registry::ConnectionId(0), false});
  fleet.Run(100);
  EXPECT_EQ(fleet.Count(kOk), 20);
}

TEST_F(LastingFaultsTest, ActivationMovesOnFromHostsThatCannotStart) {
  for (int i = 0; i < 2; ++i) fleet_.AddHost({.cannot_start = true});
  EXPECT_EQ(CallKeys(0, 1), 0);
  ExpectLast(kUnavailable, "no database");
  fleet_.AddHost({});
  EXPECT_EQ(CallKeys(0, 90), 90);
  EXPECT_EQ(fleet_.Reports(Kind::kNotStarted).size(), 2U);
  EXPECT_EQ(HostsThatAre(HostHealth::kFailing), 2);
  fleet_.Run(31'000);
  EXPECT_EQ(HostsThatAre(HostHealth::kHealthy), 3);
}

TEST_F(LastingFaultsTest, AFullHostMakesRoomBeforeABrokenOneIsTriedAgain) {
  fleet_.AddHost({.cannot_start = true});
  fleet_.AddHost({.max_active = 5});
  EXPECT_EQ(CallKeys(0, 40), 40);
}

TEST_F(LastingFaultsTest, NewActorsAvoidAHostThatFailsSlowly) {
  fleet_.AddHost({.cannot_start = true, .start_ms = 6'000});
  fleet_.AddHost({});
  CallKeys(0, 20);
  fleet_.Run(7'000);
  EXPECT_EQ(CallKeys(100, 50), 50);
}

TEST_F(LastingFaultsTest, AStuckHostStaysListedAndGivesUpItsOtherActors) {
  fleet_.AddHost({});
  EXPECT_EQ(CallKeys(100, 50), 50);
  CallKeys(0, Fleet::kThreads, kHangs);
  fleet_.Start(100, 1, 10'000);
  for (int ms = 0; ms < 5'000; ++ms) {
    fleet_.Run(1);
    ASSERT_FALSE(fleet_.Hosts().empty());
  }
  EXPECT_EQ(HostsThatAre(HostHealth::kStuck), 1);
  fleet_.AddHost({});
  ExpectLast(kOk);
  EXPECT_EQ(CallKeys(100, 100), 100);
  fleet_.Run(kHangs);
  EXPECT_EQ(std::ssize(fleet_.Reports(Kind::kHung)), Fleet::kThreads);
  EXPECT_EQ(HostsThatAre(HostHealth::kHealthy), 2);
  EXPECT_EQ(CallKeys(0, 100), 100);
}

TEST_F(LastingFaultsTest, AnActorMovesToAHostThatHasTheMethod) {
  fleet_.AddHost({.methods = {1, 2}});
  EXPECT_EQ(CallKeys(0, 30, 3), 0);
  ExpectLast(kInvalid, "no method");
  fleet_.AddHost({.methods = {1, 3}});
  for (const int method : {3, 2, 3}) EXPECT_EQ(CallKeys(0, 60, method), 60);
}

TEST_F(LastingFaultsTest, AnActorMovesOnceBesideCallersOfOlderMethods) {
  Fleet fleet(3);
  for (int i = 0; i < 3; ++i) fleet.AddHost({.methods = {1}});
  for (int key = 0; key < 10; ++key) fleet.Start({.key = key});
  const size_t newer = fleet.AddHost({.methods = {1, 2}});
  for (int ms = 0; ms < 1'500; ++ms, fleet.Run(1)) {
    for (int key = 0; key < 10; ++key) {
      fleet.Start({.caller = static_cast<size_t>(ms % 2), .key = key});
      if (ms == 1'200) fleet.Start({.caller = 2, .key = key, .method = 2});
    }
  }
  fleet.Run(1'000);
  EXPECT_EQ(fleet.Count(kOk), std::ssize(fleet.calls()));
  EXPECT_EQ(fleet.activations(), 20);
  EXPECT_EQ(fleet.calls().back().host, newer);
}

TEST_F(LastingFaultsTest, RebalancingMovesNoActorToAHostWithFewerMethods) {
  fleet_.AddHost({.methods = {1}, .moves_per_second = 100});
  const size_t newer =
      fleet_.AddHost({.methods = {1, 2}, .moves_per_second = 100});
  EXPECT_EQ(CallKeys(0, 60, 2), 60);
  const size_t added = fleet_.AddHost({.methods = {2, 1}});
  fleet_.Run(12'000);
  EXPECT_EQ(CallKeys(0, 60, 1), 60);
  const auto on = [&](size_t host) {
    return std::ranges::count(fleet_.calls(), host, &Fleet::Call::host);
  };
  EXPECT_GE(on(added), 10);
  EXPECT_EQ(on(newer) + on(added), 120);
}

TEST_F(LastingFaultsTest, AVolatileHostYieldsToADurableOne) {
  fleet_.AddHost({.durable = false});
  EXPECT_EQ(CallKeys(0, 30), 30);
  const size_t durable = fleet_.AddHost({});
  fleet_.AddHost({.durable = false});
  EXPECT_EQ(CallKeys(0, 60), 60);
  EXPECT_EQ(std::ranges::count(fleet_.calls(), durable, &Fleet::Call::host),
            60);
}

TEST_F(LastingFaultsTest, ACallCrashesALimitedNumberOfHosts) {
  for (const uint64_t limit : {1, 3}) {
    Fleet fleet(1, {.host_crashes_max = limit});
    for (int i = 0; i < 5; ++i) fleet.AddHost({});
    fleet.Start(0, kCrashes);
    fleet.Run(1'000);
    EXPECT_EQ(fleet.Count(kOutcomeUnknown), 1);
    EXPECT_EQ(fleet.Hosts().size(), 5 - limit);
  }
}

TEST_F(LastingFaultsTest, ARevokedCallerIsRefusedWithinALease) {
  fleet_.AddHost({.durable = false});
  EXPECT_EQ(CallKeys(0, 5), 5);
  fleet_.RevokeCallers();
  for (int second = 0; second < 10; ++second) CallKeys(0, 1);
  CallKeys(0, 10);
  EXPECT_EQ(fleet_.Count(kPermissionDenied), 10);
}

TEST_F(LastingFaultsTest, ReportsAreRateLimitedAndCountTheRest) {
  fleet_.AddHost({});
  CallKeys(0, 100, kThrows);
  CallKeys(0, 3, 2'000);
  fleet_.Run(10'000);
  CallKeys(7, 1, kThrows);
  const auto reports = fleet_.Reports(Kind::kFailed);
  ASSERT_EQ(reports.size(), 2U);
  EXPECT_EQ(reports[1].key + reports[1].method, "7-1");
  EXPECT_EQ(reports[1].omitted, 99U);
  EXPECT_EQ(fleet_.Reports(Kind::kSlow).size(), 1U);
}

}  // namespace
}  // namespace raregistry::sim
