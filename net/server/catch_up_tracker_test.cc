#include "net/server/catch_up_tracker.h"

#include <algorithm>
#include <cstdint>
#include <random>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

// A follower in term 2. Each message is followed by the end of a turn.
class ObservedFollower {
 public:
  void Wait(uint64_t ms) {
    now_ = now_ + raft::Millis(static_cast<int64_t>(ms));
  }
  void Append(uint64_t leader_commit, uint64_t applied) {
    node.applied = raft::Index(applied);
    Receive(raft::AppendRequest{.term = kTerm,
                                .commit = raft::Index(leader_commit)});
  }
  void Heartbeat(uint64_t commit) {
    Receive(raft::Heartbeat{.term = kTerm,
                            .commit = raft::Index(commit),
                            .commit_term = commit > 0 ? kTerm : raft::Term(0)});
  }
  void Heartbeats(uint64_t commit, uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 50) {
      Wait(50);
      Heartbeat(commit);
    }
  }
  void Snapshot(uint64_t index) {
    raft::SnapshotRequest piece{.term = kTerm};
    piece.snapshot.last = {raft::Index(index), kTerm};
    Receive(piece);
  }
  void EndTurn() { tracker_.OnTurnEnd(node, now_); }
  bool caught_up() const { return tracker_.caught_up(); }

  CatchUpTracker::NodeState node{.applied_in_term = true};

 private:
  static constexpr raft::Term kTerm{2};

  void Receive(const raft::Message& message) {
    tracker_.OnLeaderMessage(message, now_);
    EndTurn();
  }

  raft::Time now_{1'000'000};
  CatchUpTracker tracker_{raft::Millis(3'000)};
};

TEST(CatchUpTrackerTest, HeartbeatsBeforeTheFirstAppendProveNothing) {
  ObservedFollower follower;
  follower.node.applied = raft::Index(5);
  follower.Heartbeats(5, 500);
  EXPECT_FALSE(follower.caught_up());
  follower.Append(900, 5);
  follower.Heartbeats(5, 5'000);
  EXPECT_FALSE(follower.caught_up());
  follower.Append(2'000, 900);
  EXPECT_TRUE(follower.caught_up());
}

TEST(CatchUpTrackerTest, ANewLeadersCommitIndexIsNotTrusted) {
  for (const bool leads : {false, true}) {
    ObservedFollower follower;
    follower.node = {.leads = leads, .applied_in_term = false};
    follower.Append(5, 5);
    EXPECT_FALSE(follower.caught_up());
    follower.node.applied_in_term = true;
    follower.EndTurn();
    EXPECT_TRUE(follower.caught_up());
  }
}

TEST(CatchUpTrackerTest, ASnapshotOfAnIdleClusterNeedsNoAppend) {
  ObservedFollower follower;
  follower.Heartbeats(0, 5'000);
  follower.Snapshot(700);
  follower.Heartbeats(0, 5'000);
  follower.node.applied = raft::Index(700);
  follower.Heartbeats(700, 500);
  EXPECT_FALSE(follower.caught_up());
  follower.Heartbeats(700, 1'000);
  EXPECT_TRUE(follower.caught_up());
  follower.Snapshot(700);  // A duplicate.
  EXPECT_TRUE(follower.caught_up());
}

TEST(CatchUpTrackerTest, AnIdleSoleVoterStaysCaughtUp) {
  ObservedFollower follower;
  follower.node.leads = true;
  follower.EndTurn();
  follower.Wait(60'000);
  follower.EndTurn();
  EXPECT_TRUE(follower.caught_up());
}

// Random histories of a follower whose leader commits at any rate.
class CatchUpHistory {
 public:
  explicit CatchUpHistory(uint64_t seed) : random_(seed) {}

  void Run() {
    commit_ = 1 + Below(5'000);
    ExpectToCatchUp();
    for (int episode = 0; episode < 10; ++episode) {
      ExpectToStayCaughtUp();
      if (Below(2) == 0) {
        ReturnFromAbsence();
      } else {
        InstallSnapshot();
      }
      ExpectToCatchUp();
    }
  }

 private:
  uint64_t Below(uint64_t bound) { return random_() % bound; }
  void Replicate(uint64_t pause_ms) {
    applied_ = std::min(commit_, applied_ + Below(300));
    follower_.Append(commit_, applied_);
    follower_.Heartbeat(applied_);
    follower_.Wait(pause_ms);
    commit_ += Below(400);  // On average, the lag grows.
  }
  // The follower is never ready before it has what is committed now, and it
  // becomes ready although it never reaches the leader.
  void ExpectToCatchUp() {
    const uint64_t committed = commit_;
    for (int step = 0; step < 10'000; ++step) {
      Replicate(20 + Below(200));
      if (follower_.caught_up()) break;
    }
    EXPECT_TRUE(follower_.caught_up());
    EXPECT_GE(applied_, committed);
  }
  // Lag and elections change nothing.
  void ExpectToStayCaughtUp() {
    for (int step = 0; step < 30; ++step) {
      follower_.node.applied_in_term = Below(4) > 0;
      Replicate(Below(3'000));
      EXPECT_TRUE(follower_.caught_up());
    }
    follower_.node.applied_in_term = true;
  }
  void ReturnFromAbsence() {
    follower_.Wait(3'000 + Below(60'000));
    for (uint64_t old = Below(4); old > 0; --old) {
      applied_ = commit_;
      follower_.Append(commit_, applied_);
      EXPECT_FALSE(follower_.caught_up());
      follower_.Wait(Below(300));
    }
    commit_ += 1 + Below(5'000);
  }
  void InstallSnapshot() {
    const uint64_t index = commit_ + 1 + Below(5'000);
    for (uint64_t pieces = 1 + Below(20); pieces > 0; --pieces) {
      follower_.Snapshot(index);
      follower_.Heartbeats(0, Below(2'000));
      EXPECT_FALSE(follower_.caught_up());
    }
    applied_ = index;
    follower_.node.applied = raft::Index(index);
    follower_.Heartbeat(index);
    follower_.Wait(Below(2'000));  // A large append is on a slow link.
    follower_.EndTurn();
    EXPECT_FALSE(follower_.caught_up());
    commit_ = index + Below(5'000);
  }

  std::mt19937_64 random_;
  ObservedFollower follower_;
  uint64_t commit_ = 0;
  uint64_t applied_ = 0;
};

TEST(CatchUpTrackerTest, CatchesUpExactlyAfterAStartAnAbsenceOrASnapshot) {
  for (uint64_t seed = 0; seed < 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    CatchUpHistory(seed).Run();
  }
}

}  // namespace
}  // namespace raregistry::net
