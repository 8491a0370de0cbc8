// Slow, hung and full disks, as one node sees them.
#include <vector>

#include "gtest/gtest.h"
#include "raft/testing/raft_driver.h"

namespace raregistry::raft {
namespace {

class RaftHealthTest : public testing::Test {
 protected:
  static constexpr Versions kVersions{kNewestVersion, kFirstVersion};

  void Stand() {
    node.TimeOut();
    node.Get(2, VoteReply{Term(1), /*pre_vote=*/true, /*granted=*/true});
    ASSERT_EQ(node.raft().role(), Role::kCandidate);
  }
  // The leader n2 sends this heartbeat for `ms`.
  void Follow(int ms, const Heartbeat& heartbeat) {
    for (int passed = 0; passed < ms; passed += 100) {
      node.Pass(Millis(100));
      reply = TheReply<HeartbeatReply>(node.Get(2, heartbeat), 2);
    }
  }
  // The followers send these replies for `ms`, or until a transfer begins.
  void LeadFor(int ms, HeartbeatReply of_n2, HeartbeatReply of_n3) {
    of_n2.term = of_n3.term = node.raft().term();
    for (; ms > 0 && !node.raft().transfer_to().valid(); ms -= 100) {
      node.Get(2, of_n2, kVersions);
      node.Get(3, of_n3, kVersions);
      node.Pass(Millis(100));
    }
  }

  Driver node{3, {}, 1, {}, kVersions};
  HeartbeatReply reply;
};

TEST_F(RaftHealthTest, SyncsDoNotCountTowardTheElectionTimeout) {
  node.auto_persist = false;
  Stand();
  node.Pass(Millis(2'000));
  node.Do(PersistDone{PersistToken(1)});
  node.Pass(Millis(4'000));
  EXPECT_EQ(node.raft().role(), Role::kCandidate);
  node.Pass(Millis(600));
  EXPECT_EQ(node.raft().role(), Role::kPreCandidate);
}

TEST_F(RaftHealthTest, TheLateVoteOfASlowDiskCountsOnlyOnce) {
  Stand();
  node.Pass(Millis(600));
  ASSERT_EQ(node.raft().role(), Role::kPreCandidate);
  const VoteReply vote{.term = Term(1), .granted = true};
  node.Get(2, vote);
  EXPECT_EQ(node.raft().NextDeadline(), node.now());
  node.TimeOut();
  EXPECT_EQ(node.raft().role(), Role::kLeader);
  node.Pass(Millis(300));  // Without a quorum, it steps down.
  node.Get(2, vote);
  node.Get(3, vote);
  EXPECT_EQ(node.raft().role(), Role::kFollower);
}

TEST_F(RaftHealthTest, APreVoteIsNoLateVote) {
  node = Driver(5, {}, 1, {}, kVersions);
  node.TimeOut();
  for (const int peer : {2, 3}) node.Get(peer, VoteReply{Term(1), true, true});
  node.Pass(Millis(600));
  node.Get(2, VoteReply{Term(2), true, true});
  node.Get(3, VoteReply{.term = Term(1), .granted = true});
  node.Pass(Millis(0));
  EXPECT_EQ(node.raft().role(), Role::kCandidate);
}

TEST_F(RaftHealthTest, ALeaderHandsOverOnlyIfAMajorityHasSpace) {
  node.LeadAndCommit();
  node.Do(DiskSpace{.low = true});
  LeadFor(5'000, {.low_on_space = true}, {});
  LeadFor(5'000, {.stalled = true}, {});
  EXPECT_EQ(node.raft().transfer_to(), kNobody);
  LeadFor(100, {}, {});
  EXPECT_EQ(node.raft().transfer_to(), N(2));
}

TEST_F(RaftHealthTest, AFullLeaderWaitsForASlowTargetButNotForever) {
  node.LeadAndCommit();
  node.Do(DiskSpace{.low = true});
  LeadFor(1'000, {}, {});
  for (int ms = 0; ms < 6'500; ms += 100) {
    EXPECT_TRUE(ms > 6'000 || node.raft().transfer_to() == N(2)) << ms;
    node.Acknowledge(3);
    node.Pass(Millis(100));
  }
  EXPECT_EQ(node.raft().transfer_to(), kNobody);
}

TEST_F(RaftHealthTest, ANodeThatIsLowOnSpaceStandsLast) {
  node.Do(DiskSpace{.low = true});
  Follow(100, {.term = Term(1)});
  EXPECT_GE(node.raft().NextDeadline(), node.now() + Millis(600));
  node.Do(PeerClosed{N(2)});
  EXPECT_GT(node.raft().NextDeadline(), node.now() + Millis(15));
}

TEST_F(RaftHealthTest, ANewLeaderKnowsWhichMemberHasStalled) {
  Follow(100, {.term = Term(1), .stalled = {N(3)}});
  node.Lead();
  EXPECT_EQ(node.raft().StalledMembers(), std::vector{N(3)});
}

TEST_F(RaftHealthTest, ATransferAvoidsAStalledFollower) {
  node.LeadAndCommit();
  LeadFor(100, {.stalled = true}, {});
  EXPECT_EQ(node.raft().StalledMembers(), std::vector{N(2)});
  node.Do(TransferLeadership{});
  EXPECT_EQ(node.raft().transfer_to(), N(3));
}

TEST_F(RaftHealthTest, SpaceCountsOnlyWhenItHasLasted) {
  node.Do(DiskSpace{.low = true});
  node.Do(DiskSpace{});
  Follow(9'000, {.term = Term(1)});
  EXPECT_TRUE(reply.low_on_space);
  Follow(1'000, {.term = Term(1)});
  EXPECT_FALSE(reply.low_on_space);
}

TEST_F(RaftHealthTest, ASingleNodeNoticesItsOverdueSync) {
  node = Driver(1, {}, 1, {}, kVersions);
  node.Lead();
  node.auto_persist = false;
  node.Do(Propose{{Bytes(std::string("x"))}});
  const PersistToken token = node.All<Persist>().at(0).token;
  EXPECT_EQ(node.raft().NextDeadline(), node.now() + kSyncOverdue);
  node.TimeOut();
  EXPECT_EQ(node.raft().stall(), Stall::kSyncOverdue);
  node.Do(PersistDone{token});
  EXPECT_EQ(node.raft().stall(), Stall::kNone);
}

TEST_F(RaftHealthTest, AFollowerWhoseResponsesAreLostIsBehind) {
  Follow(4'000, {.term = Term(1), .unheard = true});
  EXPECT_FALSE(reply.stalled);
  Follow(2'000, {.term = Term(1), .unheard = true});
  EXPECT_EQ(node.raft().stall(), Stall::kBehind);
  Follow(200, {.term = Term(1)});
  EXPECT_FALSE(reply.stalled);
}

TEST(LagTimerTest, AConstantLagGivesAConstantResult) {
  for (const int lag : {1, 4, 6, 20}) {
    LagTimer timer;
    for (int second = 100; second < 200; ++second) {
      timer.OnHeartbeat(Term(1), Index(second),
                        Index(second - lag) >= timer.goal,
                        Time() + Millis(int64_t{1'000} * second), kLagMax);
      EXPECT_EQ(timer.behind, lag > 5 && second >= 105) << lag << " " << second;
    }
  }
}

}  // namespace
}  // namespace raregistry::raft
