// The rules for subscriptions whose hosts crash. All times are virtual.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "gtest/gtest.h"
#include "registry/actors/majority_guard.h"
#include "sim/workloads/actors/script_test.h"

namespace raregistry::sim {
namespace {

// The actor "k" is watched from the start, and its Read reports the time of the
// latest write.
class WatchedRead : public ScriptTest {
 protected:
  using Kind = registry::SubscriptionChanged::Kind;
  static constexpr int kFaultMs = 1'000;
  static constexpr int kNeverMs = 60'000;

  // Each node is embedded in a host.
  void Embed(uint32_t nodes) {
    embedded = true;
    scenario.config.nodes = nodes;
    hosts.assign(nodes, {.reads = {"get"}});
  }
  void LoseAFollower() {
    scenario.plan.faults = {{0, Crash{.victim = {Victim::kFollower},
                                      .down_us = kNeverMs * int64_t{1'000}}}};
  }

  // Calls `fault` at kFaultMs, and then writes.
  void Run(int length_ms, const std::function<void()>& fault) {
    updates.clear();
    crashes_ = now_ms_ = written_ms_ = 0;
    poisoned_ = lost_majority_ = false;
    handle = [&](Handler* handler) {
      if (handler->request.empty()) {
        written_ms_ = now_ms_;
        return;
      }
      host_ = handler->host;
      handler->result.text = std::to_string(written_ms_);
      if (handler->request == "hang") handler->ms = 8'000;
      handler->crashes = poisoned_ && now_ms_ < length_ms;
      crashes_ += handler->crashes ? 1 : 0;
    };
    Play(length_ms, [&](int ms) {
      now_ms_ = ms;
      lost_majority_ |= !HasMajority();
      if (ms == subscribe_ms_) Subscribe(subscription_);
      also_(ms);
      if (ms == kFaultMs) fault();
      if (ms == kFaultMs + 200) Call("k");
    });
    std::erase_if(updates, [=](auto& one) { return one.ms >= length_ms; });
  }
  void RunPoisoned(int length_ms) {
    Run(length_ms, [this] { poisoned_ = true; });
  }

  void SubscribeTo(const std::string& key, const std::string& request) {
    registry::Subscribe other = subscription_;
    other.subscription = registry::SubscriptionId(++last_subscription_);
    other.key = key;
    other.request = request;
    Subscribe(other);
  }
  // Such a crowd pauses for 70 ms after each response of the busy actor.
  void AddACrowd() {
    also_ = [this](int ms) {
      for (int i = 0; ms == 0 && i < 500; ++i) SubscribeTo("k", "crowd");
      if (ms < kFaultMs + 100) Call("k");
    };
  }

  bool HasWaitedForAVoter() const {
    return std::ranges::any_of(updates, [](const Update& one) {
      return one.kind == Kind::kWaiting &&
             one.text.starts_with(registry::kSparesMajority);
    });
  }
  void ExpectCurrent() const {
    ASSERT_FALSE(updates.empty());
    EXPECT_GT(written_ms_, kFaultMs);
    EXPECT_EQ(updates.back().text, std::to_string(written_ms_));
  }

  registry::Subscribe subscription_{.subscription = registry::SubscriptionId(1),
                                    .type = "t",
                                    .key = "k",
                                    .method = "get",
                                    .request = "read",
                                    .host_crashes_max = 1};
  std::function<void(int ms)> also_ = [](int) {};
  uint64_t last_subscription_ = 1;
  int subscribe_ms_ = 0;
  int now_ms_ = 0;
  int written_ms_ = 0;
  int crashes_ = 0;
  size_t host_ = 0;  // of the latest read
  bool poisoned_ = false;
  bool lost_majority_ = false;
};

// The crashed host embeds the leader in one run, and a follower in the others.
TEST_F(WatchedRead, ACrashingReadWaitsWhileTheMajorityNeedsAllOthers) {
  restart_ms = kNeverMs;
  for (const uint32_t nodes : {3, 4}) {
    for (uint32_t leader = 0; leader < nodes; ++leader) {
      SCOPED_TRACE(testing::Message() << nodes << " nodes, leader " << leader);
      Embed(nodes);
      scenario.config.leader = Victim{leader};
      RunPoisoned(9'000);
      EXPECT_EQ(crashes_, 1);
      EXPECT_FALSE(lost_majority_);
      EXPECT_TRUE(HasWaitedForAVoter());
      EXPECT_EQ(updates.back().kind, Kind::kWaiting);
    }
  }
}

TEST_F(WatchedRead, ACrashingReadEndsAfterTheVoterHasReturned) {
  restart_ms = 5'000;
  for (const uint32_t nodes : {1, 2, 3}) {
    SCOPED_TRACE(nodes);
    Embed(nodes);
    RunPoisoned(22'000);
    EXPECT_EQ(crashes_, 2);
    EXPECT_EQ(lost_majority_, nodes < 3);
    EXPECT_EQ(updates.back().kind, Kind::kEnded);
  }
}

TEST_F(WatchedRead, FiveVotersCanSpareASecondHost) {
  restart_ms = kNeverMs;
  Embed(5);
  RunPoisoned(9'000);
  EXPECT_EQ(crashes_, 2);
  EXPECT_FALSE(lost_majority_);
  EXPECT_FALSE(HasWaitedForAVoter());
  EXPECT_EQ(updates.back().kind, Kind::kEnded);
}

TEST_F(WatchedRead, AHarmlessReadResumesWithTheKilledVoter) {
  restart_ms = 5'000;
  Embed(3);
  Run(9'000, [this] { Kill(host_); });
  EXPECT_TRUE(HasWaitedForAVoter());
  ExpectCurrent();
  EXPECT_GE(updates.back().ms, kFaultMs + restart_ms);
}

TEST_F(WatchedRead, AnOrderlyStopCausesNoWait) {
  restart_ms = kNeverMs;
  Embed(3);
  Run(5'000, [this] { Stop(host_); });
  EXPECT_FALSE(HasWaitedForAVoter());
  ExpectCurrent();
}

TEST_F(WatchedRead, ACrashBetweenTwoPollsCountsButAnOrderlyStopDoesNot) {
  restart_ms = kNeverMs;
  AddACrowd();
  for (int round = 0; round < 3; ++round) {
    SCOPED_TRACE(round);
    scenario.seed = round;
    Embed(3);
    RunPoisoned(5'000);
    EXPECT_EQ(crashes_, 1);
    Run(5'000, [this] { Stop(host_); });
    EXPECT_FALSE(HasWaitedForAVoter());
  }
}

TEST_F(WatchedRead, WaitingReadsResumeOnOneHostAtATime) {
  restart_ms = 3'000;
  subscribe_ms_ = kNeverMs;
  subscription_.after_crash = true;
  also_ = [this](int ms) {
    for (int i = 0; ms == 2'500 && i < 6; ++i) SubscribeTo(Key(i), "read");
  };
  Embed(3);
  Run(14'000, [this] {
    Kill(0);
    poisoned_ = true;
  });
  EXPECT_GE(crashes_, 2);
  EXPECT_FALSE(lost_majority_);
}

TEST_F(WatchedRead, HungReadsHoldUpNoOtherHost) {
  subscription_.after_crash = true;
  subscribe_ms_ = 1'500;
  Embed(3);
  for (Host& host : hosts) host.threads = 16;
  also_ = [this](int ms) {
    if (ms % 200 == 0 && ms < 1'500) SubscribeTo(Key(ms), "hang");
  };
  Run(4'900, [] {});
  ExpectCurrent();
}

TEST_F(WatchedRead, TheDefaultLimitCausesNoWait) {
  restart_ms = kNeverMs;
  subscription_.host_crashes_max.reset();
  Embed(3);
  Run(6'000, [this] { Kill(host_); });
  EXPECT_FALSE(HasWaitedForAVoter());
  ExpectCurrent();
}

TEST_F(WatchedRead, HostsWithoutANodeAreTriedWithoutAVoter) {
  scenario.config.nodes = 3;
  LoseAFollower();
  hosts.assign(3, {.reads = {"get"}});
  Run(4'000, [this] { Kill(host_); });
  EXPECT_FALSE(HasWaitedForAVoter());
  ExpectCurrent();
}

// An HTTP client subscribes again if its node has died with the host.
TEST_F(WatchedRead, ANewSubscriptionWaitsOnlyIfItFollowsACrash) {
  restart_ms = kNeverMs;
  subscribe_ms_ = 4'000;
  for (const bool after_crash : {true, false}) {
    SCOPED_TRACE(after_crash);
    Embed(3);
    subscription_.after_crash = after_crash;
    Run(6'000, [this] { Kill(0); });
    ASSERT_EQ(updates.size(), 1U);
    EXPECT_EQ(HasWaitedForAVoter(), after_crash);
  }
}

}  // namespace
}  // namespace raregistry::sim
