// What one node does about elections. What several do together is told in
// testdata/raft.
#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "raft/testing/raft_driver.h"

namespace raregistry::raft {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// Every combination of answers of 1, 3 and 5 voters, in the pre-vote and in the
// vote.
TEST(Election, EveryCombinationOfAnswers) {
  for (int voters : {1, 3, 5}) {
    int combinations = 1;
    for (int i = 1; i < voters; ++i) combinations *= 3;
    for (int code = 0; code < combinations; ++code) {
      for (bool pre_vote : {true, false}) {
        Driver driver(voters);
        driver.TimeOut();
        if (!pre_vote) {
          for (int i = 2; i <= voters / 2 + 1; ++i) {
            driver.Get(i, VoteReply{Term(1), true, true});
          }
          ASSERT_EQ(driver.raft().term(), Term(1));
        }
        int granted = 1;
        int refused = 0;
        for (int i = 2, rest = code; i <= voters; ++i, rest /= 3) {
          if (rest % 3 == 0) continue;  // silent
          const bool grant = rest % 3 == 1;
          (grant ? granted : refused) += 1;
          const Term term(pre_vote && !grant ? 0 : 1);
          driver.Get(i, VoteReply{term, pre_vote, grant});
        }
        const bool won = granted > voters / 2;
        const bool lost = voters - refused <= voters / 2;
        const Role asking = pre_vote ? Role::kPreCandidate : Role::kCandidate;
        const Role winner =
            pre_vote && voters > 1 ? Role::kCandidate : Role::kLeader;
        EXPECT_EQ(driver.raft().role(),
                  won ? winner : (lost ? Role::kFollower : asking))
            << voters << " voters, answers " << code;
      }
    }
  }
}

TEST(Election, VotesForLogsAtLeastAsComplete) {
  struct Row {
    std::vector<uint64_t> own;
    uint64_t last_index, last_term;
    bool granted;
  };
  const Row rows[] = {
      {{}, 0, 0, true},        {{}, 1, 1, true},      {{1}, 1, 1, true},
      {{1}, 0, 0, false},      {{1, 1}, 1, 1, false}, {{1, 1}, 1, 2, true},
      {{1, 2}, 9, 1, false},   {{1, 2}, 2, 2, true},  {{1, 2, 2}, 2, 2, false},
      {{1, 2, 2}, 1, 3, true},
  };
  for (const Row& row : rows) {
    for (bool pre_vote : {true, false}) {
      Driver driver(3, Restored{.term = Term(3), .log = MakeLog(row.own)});
      const auto reply = TheReply<VoteReply>(
          driver.Get(2, VoteRequest{Term(4), pre_vote, Index(row.last_index),
                                    Term(row.last_term)}),
          2);
      EXPECT_EQ(reply.granted, row.granted);
      EXPECT_EQ(reply.pre_vote, pre_vote);
      // A pre-vote changes nothing; a vote adopts the term at least.
      EXPECT_EQ(driver.raft().term(), Term(pre_vote ? 3 : 4));
      EXPECT_EQ(driver.raft().vote(),
                !pre_vote && row.granted ? N(2) : kNobody);
    }
  }
}

TEST(Election, VoteIsPersistedInALaterTurnOfTheSameTerm) {
  Driver driver(3, Restored{.term = Term(3), .log = MakeLog({1, 2})});
  driver.Get(2, VoteRequest{Term(4), false, Index(1), Term(1)});  // refused
  driver.Get(3, VoteRequest{Term(4), false, Index(2), Term(2)});
  EXPECT_THAT(driver.All<Persist>(),
              ElementsAre(Persist{
                  .token = PersistToken(2), .term = Term(4), .vote = N(3)}));
  // And nobody else gets it.
  const auto late = TheReply<VoteReply>(
      driver.Get(2, VoteRequest{Term(4), false, Index(9), Term(3)}), 2);
  EXPECT_FALSE(late.granted);
}

TEST(Election, ForeignLateAndDoubledVotesDoNotCount) {
  Driver driver(5);
  driver.TimeOut();
  driver.Get(9, VoteReply{Term(1), true, true});  // no voter
  driver.Get(8, VoteReply{Term(1), true, true});
  driver.Get(2, VoteReply{Term(1), true, true});
  driver.Get(2, VoteReply{Term(1), true, true});  // doubled
  driver.Get(3, VoteReply{Term(2), true, true});  // of another pre-vote
  EXPECT_EQ(driver.raft().role(), Role::kPreCandidate);
  driver.Get(3, VoteReply{Term(1), true, true});
  ASSERT_EQ(driver.raft().role(), Role::kCandidate);
  // Pre-votes are no votes.
  driver.Get(4, VoteReply{Term(1), true, true});
  driver.Get(5, VoteReply{Term(1), true, true});
  driver.Get(4, VoteReply{Term(0), false, true});
  EXPECT_EQ(driver.raft().role(), Role::kCandidate);
}

TEST(Election, OwnVoteCountsWhenDurable) {
  Driver driver(3);
  driver.auto_persist = false;
  driver.TimeOut();
  EXPECT_THAT(driver.Get(2, VoteReply{Term(1), true, true}), IsEmpty());
  ASSERT_EQ(driver.raft().role(), Role::kCandidate);
  // A grant that can only be a ghost: our request has not left.
  driver.Get(2, VoteReply{Term(1), false, true});
  EXPECT_EQ(driver.raft().role(), Role::kCandidate);
  driver.Do(PersistDone{PersistToken(1)});
  EXPECT_EQ(driver.raft().role(), Role::kLeader);
}

TEST(Election, OwnVoteOfALostElectionIsIgnored) {
  Driver driver(3);
  driver.auto_persist = false;
  driver.TimeOut();
  driver.Get(2, VoteReply{Term(1), true, true});
  driver.Get(3, Heartbeat{.term = Term(5)});
  driver.Do(PersistDone{PersistToken(2)});
  EXPECT_EQ(driver.raft().role(), Role::kFollower);
  EXPECT_EQ(driver.raft().leader(), N(3));
}

// Every role, every message of a higher term.
TEST(Election, HigherTermsAreAdoptedInEveryRole) {
  const Message messages[] = {
      VoteReply{.term = Term(9)},
      VoteReply{.term = Term(9), .pre_vote = true},
      AppendRequest{.term = Term(9)},
      AppendReply{.term = Term(9)},
      Heartbeat{.term = Term(9)},
      HeartbeatReply{.term = Term(9)},
      ReadIndexRequest{.term = Term(9)},
      ReadIndexReply{.term = Term(9)},
  };
  for (const Message& message : messages) {
    for (int role = 0; role < 4; ++role) {
      Driver driver(3);
      if (role > 0) driver.TimeOut();
      if (role > 1) driver.Get(2, VoteReply{Term(1), true, true});
      if (role > 2) driver.Get(2, VoteReply{Term(1), false, true});
      ASSERT_EQ(driver.raft().role(), static_cast<Role>(role));
      driver.Get(3, message);
      EXPECT_EQ(driver.raft().role(), Role::kFollower) << Describe(message);
      EXPECT_EQ(driver.raft().term(), Term(9)) << Describe(message);
      EXPECT_EQ(driver.raft().vote(), kNobody);
      const bool leads = std::holds_alternative<AppendRequest>(message) ||
                         std::holds_alternative<Heartbeat>(message);
      EXPECT_EQ(driver.raft().leader(), leads ? N(3) : kNobody);
    }
  }
}

TEST(Election, OlderTermsAreToldTheNewerOne) {
  Driver driver(3, Restored{.term = Term(5), .log = MakeLog({1, 2})});
  const auto refusal = TheReply<AppendReply>(
      driver.Get(2, AppendRequest{.term = Term(4),
                                  .prev_index = Index(1),
                                  .prev_term = Term(1),
                                  .commit = Index(2),
                                  .entries = {MakeEntry(2, 4)}}),
      2);
  EXPECT_FALSE(refusal.accepted);
  EXPECT_EQ(refusal.term, Term(5));
  EXPECT_EQ(driver.raft().TermAt(Index(2)), Term(2));
  EXPECT_EQ(driver.raft().commit(), Index(0));
  EXPECT_EQ(driver.raft().leader(), kNobody);
  EXPECT_EQ(
      TheReply<HeartbeatReply>(driver.Get(2, Heartbeat{.term = Term(4)}), 2)
          .term,
      Term(5));
  EXPECT_EQ(
      TheReply<VoteReply>(
          driver.Get(2, VoteRequest{Term(4), false, Index(9), Term(4)}), 2),
      (VoteReply{.term = Term(5)}));
}

// For the minimum election timeout after the leader was heard, whatever the
// term asked for.
TEST(Election, StickyWhileTheLeaderIsHeard) {
  for (bool pre_vote : {true, false}) {
    Driver driver(3);
    driver.Pass(Millis(10));
    driver.Get(2, Heartbeat{.term = Term(1)});
    driver.Pass(Millis(299));
    const VoteRequest request{Term(7), pre_vote, Index(9), Term(1)};
    EXPECT_FALSE(TheReply<VoteReply>(driver.Get(3, request), 3).granted);
    EXPECT_EQ(driver.raft().term(), Term(1));
    if (driver.raft().role() == Role::kFollower) driver.Pass(Millis(1));
    EXPECT_TRUE(TheReply<VoteReply>(driver.Get(3, request), 3).granted);
  }
}

TEST(Election, LeaderIsStickyAndTellsItsTerm) {
  Driver driver(3);
  driver.LeadAndCommit();
  for (bool pre_vote : {true, false}) {
    const auto reply = TheReply<VoteReply>(
        driver.Get(3, VoteRequest{Term(1), pre_vote, Index(9), Term(9)}), 3);
    EXPECT_FALSE(reply.granted);
    EXPECT_EQ(reply.term, Term(1));
    driver.Get(3, VoteRequest{Term(8), pre_vote, Index(9), Term(9)});
    EXPECT_EQ(driver.raft().role(), Role::kLeader);
    EXPECT_EQ(driver.raft().term(), Term(1));
  }
}

TEST(Election, AdoptingATermDoesNotPutOffTheTimer) {
  Driver driver(3, Restored{.term = Term(1), .log = MakeLog({1, 1})});
  const Time deadline = driver.raft().NextDeadline();
  driver.Pass(Millis(100));
  driver.Get(2, VoteRequest{Term(6), false, Index(1), Term(1)});  // refused
  EXPECT_EQ(driver.raft().term(), Term(6));
  EXPECT_EQ(driver.raft().NextDeadline(), deadline);
  driver.Get(3, VoteRequest{Term(6), false, Index(2), Term(1)});  // granted
  EXPECT_GT(driver.raft().NextDeadline(), deadline);
}

TEST(Election, OutsiderFollowsAndVotesButNeverCampaigns) {
  Driver driver(3, {}, /*self=*/4);
  for (int i = 0; i < 5; ++i) EXPECT_THAT(driver.TimeOut(), IsEmpty());
  EXPECT_TRUE(
      TheReply<VoteReply>(
          driver.Get(1, VoteRequest{Term(1), false, Index(0), Term(0)}), 1)
          .granted);
  const auto reply = TheReply<AppendReply>(
      driver.Get(1, AppendRequest{.term = Term(1),
                                  .commit = Index(1),
                                  .entries = {MakeEntry(1, 1)}}),
      1);
  EXPECT_TRUE(reply.accepted);
  EXPECT_EQ(driver.raft().commit(), Index(1));
  EXPECT_EQ(driver.raft().leader(), N(1));
  driver.TimeOut();
  EXPECT_EQ(driver.raft().leader(), kNobody);
  EXPECT_EQ(driver.raft().role(), Role::kFollower);
}

TEST(Election, TimeoutsAreDrawnAnewForEveryAttempt) {
  Driver driver(3);
  std::set<Duration> waits;
  for (int attempt = 0; attempt < 20; ++attempt) {
    const Time before = driver.now();
    driver.TimeOut();
    EXPECT_EQ(driver.raft().term(), Term(0));
    waits.insert(driver.now() - before);
  }
  EXPECT_GE(waits.size(), 18u);
}

TEST(Election, ClosedLeaderConnectionIsAnEarlyTimeout) {
  Driver driver(3);
  driver.Get(2, Heartbeat{.term = Term(1)});
  driver.Do(PeerClosed{N(3)});  // not the leader's
  EXPECT_GE(driver.raft().NextDeadline() - driver.now(), Millis(300));
  driver.Do(PeerClosed{N(2)});
  EXPECT_GE(driver.raft().NextDeadline() - driver.now(), Millis(1));
  EXPECT_LT(driver.raft().NextDeadline() - driver.now(), Millis(15));
  driver.TimeOut();
  EXPECT_EQ(driver.raft().role(), Role::kPreCandidate);
  EXPECT_THAT(driver.All<Probe>(),
              ElementsAre(Probe{ProbeId::kPeerClosedElection}));
  // The next attempt takes its usual time.
  EXPECT_GE(driver.raft().NextDeadline() - driver.now(), Millis(300));
}

// n2 of three leads, and dies: its connection closes.
void LoseLeader(Driver* driver) {
  driver->Get(2, Heartbeat{.term = Term(1)});
  driver->Do(PeerClosed{N(2)});
}

Duration Wait(const Driver& driver) {
  return driver.raft().NextDeadline() - driver.now();
}

// n2, the leader, dies; n1 and n3 stand in the same moment, and each has its
// own vote and the other's refusal. Nobody else will answer.
TEST(Election, ASplitVoteIsRepeatedAtOnce) {
  for (bool pre_vote : {true, false}) {
    Driver driver(3);
    LoseLeader(&driver);
    driver.TimeOut();
    if (!pre_vote) driver.Get(3, VoteReply{Term(2), true, true});
    ASSERT_EQ(driver.raft().role(),
              pre_vote ? Role::kPreCandidate : Role::kCandidate);
    EXPECT_GE(Wait(driver), Millis(300)) << "n3 has not answered yet";
    driver.Get(3, VoteReply{driver.raft().term(), pre_vote, false});
    EXPECT_GE(Wait(driver), Millis(1));
    EXPECT_LT(Wait(driver), Millis(15));
    EXPECT_THAT(driver.TimeOut(), testing::SizeIs(2));
    EXPECT_EQ(driver.raft().role(), Role::kPreCandidate);
  }
}

// n3 asked for the same term a moment sooner, so it refuses, and lost.
TEST(Election, WhoLearnsANewerTermWhileItStandsTriesAgainAtOnce) {
  Driver driver(3);
  LoseLeader(&driver);
  driver.TimeOut();
  driver.Get(3, VoteReply{Term(2), true, false});
  EXPECT_EQ(driver.raft().term(), Term(2));
  EXPECT_LT(Wait(driver), Millis(15));
}

// The last answer that was missing comes from nobody any more.
TEST(Election, AVoterThatDiesIsNotWaitedFor) {
  Driver driver(5);
  LoseLeader(&driver);
  driver.TimeOut();
  driver.Get(3, VoteReply{Term(2), true, true});
  driver.Get(4, VoteReply{Term(1), true, false});
  EXPECT_GE(Wait(driver), Millis(300));
  driver.Do(PeerClosed{N(5)});
  EXPECT_LT(Wait(driver), Millis(15));
}

// It could not win, however often it asks.
TEST(Election, WithoutAMajorityThereIsNoHaste) {
  Driver driver(3);
  LoseLeader(&driver);
  driver.Do(PeerClosed{N(3)});
  driver.TimeOut();
  EXPECT_GE(Wait(driver), Millis(300));
}

// n1 lost its connection to a leader that lives: the others refuse each time.
TEST(Election, WhoIsRefusedAgainAndAgainAsksLessOften) {
  Driver driver(3);
  LoseLeader(&driver);
  const Time begin = driver.now();
  int campaigns = 0;
  while (driver.now() - begin < Millis(10'000)) {
    driver.TimeOut();
    ASSERT_EQ(driver.raft().role(), Role::kPreCandidate);
    ++campaigns;
    driver.Get(2, VoteReply{Term(1), true, false});
    driver.Get(3, VoteReply{Term(1), true, false});
  }
  // Of 300 to 600 ms each there would be 17 to 33.
  EXPECT_LT(campaigns, 45);
  // It hears the leader, which dies then: it asks as soon as ever.
  LoseLeader(&driver);
  driver.TimeOut();
  driver.Get(3, VoteReply{Term(1), true, false});
  EXPECT_LT(Wait(driver), Millis(15));
}

// n1 was restarted, and has all of the log, but has applied nothing. The
// leader dies; if n1 leads, clients wait until it has applied it. But it may be
// the only one to have all that is committed, so it stands at last.
TEST(Election, WhoHasMuchToApplyStandsLater) {
  for (const uint64_t entries : {10'000, 500'000}) {
    Driver driver(3, {.term = Term(1),
                      .log = MakeLog(std::vector<uint64_t>(entries, 1))});
    LoseLeader(&driver);
    EXPECT_GE(Wait(driver), entries == 10'000 ? Millis(40) : Millis(300));
    EXPECT_LT(Wait(driver), entries == 10'000 ? Millis(60) : Millis(600));
    driver.TimeOut();
    EXPECT_EQ(driver.raft().role(), Role::kPreCandidate);
  }
}

// But n3 lacks an entry that n1 has, and asks for its vote: no other can win.
TEST(Election, WhoRefusesAShorterLogStandsItself) {
  Driver driver(
      3, {.term = Term(1), .log = MakeLog(std::vector<uint64_t>(50'000, 1))});
  const VoteRequest request{Term(2), true, Index(49'999), Term(1)};
  driver.Get(2, Heartbeat{.term = Term(1)});
  driver.Get(3, request);
  EXPECT_GE(Wait(driver), Millis(300)) << "the leader lives";
  driver.Do(PeerClosed{N(2)});
  EXPECT_GE(Wait(driver), Millis(200));
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(3, request), 3).granted);
  EXPECT_LT(Wait(driver), Millis(15));
}

// n2, the leader, dies while n3 restarts: n1 cannot be elected before n3 is
// back, and asks for votes again soon after.
TEST(Election, AsksAgainWhenAMajorityIsBack) {
  Driver driver(3);
  LoseLeader(&driver);
  driver.Do(PeerClosed{N(3)});
  driver.Pass(Millis(15));
  EXPECT_EQ(driver.raft().role(), Role::kPreCandidate);
  EXPECT_GE(Wait(driver), Millis(200)) << "n1 has no majority to ask";
  driver.Do(PeerOpened{N(3)});
  EXPECT_LT(Wait(driver), Millis(15));
}

TEST(Election, ACandidateRepeatsItsRequestToAVoterThatMissedIt) {
  Driver driver(5);
  driver.TimeOut();
  driver.Get(2, VoteReply{Term(1), true, true});
  driver.Get(3, VoteReply{Term(1), true, true});
  ASSERT_EQ(driver.raft().role(), Role::kCandidate);
  const VoteRequest vote{Term(1), false, Index(0), Term(0)};
  const VoteRequest pre_vote{Term(1), true, Index(0), Term(0)};
  EXPECT_EQ(TheReply<VoteRequest>(driver.Do(PeerOpened{N(4)}), 4), vote);
  EXPECT_EQ(TheReply<VoteRequest>(driver.Get(4, pre_vote), 4), vote);
  driver.Get(4, VoteReply{Term(1), false, false});
  EXPECT_THAT(driver.Do(PeerOpened{N(4)}), IsEmpty());
}

// Under a leader, a member that comes back does not start an election.
TEST(Election, ABackPeerIsNoReasonToStandUnderALeader) {
  Driver driver(3);
  driver.Get(2, Heartbeat{.term = Term(1)});
  driver.Do(PeerClosed{N(3)});
  driver.Do(PeerOpened{N(3)});
  EXPECT_GE(Wait(driver), Millis(200));
}

// n3 has this node's pre-vote, and its own vote is on the way to its disk. Were
// n1 to stand meanwhile, both had one vote each. But a candidate that asks
// again and again, and never wins, does not keep others from standing.
TEST(Election, WhoGrantsAPreVoteLetsTheOtherStandFirst) {
  Driver driver(3);
  LoseLeader(&driver);
  const VoteRequest request{Term(2), true, Index(0), Term(0)};
  EXPECT_TRUE(TheReply<VoteReply>(driver.Get(3, request), 3).granted);
  EXPECT_GE(Wait(driver), Millis(300));
  driver.Do(PeerClosed{N(2)});  // the other one of the two connections
  EXPECT_GE(Wait(driver), Millis(300));
  const Time timer = driver.raft().NextDeadline();
  while (driver.now() < timer) {
    EXPECT_EQ(driver.raft().role(), Role::kFollower);
    driver.Pass(Millis(1));
    driver.Get(3, request);
  }
  EXPECT_EQ(driver.raft().role(), Role::kPreCandidate);
}

// n3 has this node's vote, and is about to lead; n2 had a reason to refuse it.
// Were n2 to get a pre-vote now, it would unseat n3 at once.
TEST(Election, WhoVotedHelpsNobodyElseUntilItIsDecided) {
  Driver driver(3);
  LoseLeader(&driver);
  const VoteRequest vote{Term(2), false, Index(0), Term(0)};
  const VoteRequest next{Term(3), true, Index(0), Term(0)};
  EXPECT_TRUE(TheReply<VoteReply>(driver.Get(3, vote), 3).granted);
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(2, next), 2).granted);
  // It has not won, and asks again itself.
  EXPECT_TRUE(TheReply<VoteReply>(driver.Get(3, next), 3).granted);

  driver.Do(PeerClosed{N(3)});
  EXPECT_TRUE(TheReply<VoteReply>(driver.Get(2, next), 2).granted)
      << "n3 is dead";
  driver.Do(PeerOpened{N(3)});
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(2, next), 2).granted);
  driver.Pass(Millis(300));
  EXPECT_TRUE(TheReply<VoteReply>(driver.Get(2, next), 2).granted)
      << "n3 is silent";
}

// A candidate grants no pre-vote before all others have answered its own request.
TEST(Election, WhoStandsHelpsNobodyElseUntilItIsDecided) {
  Driver driver(5);
  LoseLeader(&driver);
  driver.TimeOut();
  driver.Get(3, VoteReply{Term(2), true, true});
  driver.Get(4, VoteReply{Term(2), true, true});
  ASSERT_EQ(driver.raft().role(), Role::kCandidate);
  const VoteRequest next{Term(3), true, Index(9), Term(1)};
  driver.Get(2, VoteReply{Term(2), false, false});
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(2, next), 2).granted);
  driver.Get(3, VoteReply{Term(2), false, false});
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(2, next), 2).granted);
  driver.Do(PeerClosed{N(4)});
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(2, next), 2).granted);
  driver.Do(PeerClosed{N(5)});
  EXPECT_TRUE(TheReply<VoteReply>(driver.Get(2, next), 2).granted);
}

// n1 and n3 split the vote, and a vote takes 50 ms to get to the disk: were
// they to ask again after 15 ms each time, each would unseat the other for
// ever.
TEST(Election, WaitsGrowFromTermToTerm) {
  Driver driver(3);
  LoseLeader(&driver);
  Duration longest(0);
  for (uint64_t term = 2; term < 10; ++term) {
    driver.TimeOut();
    driver.Get(3, VoteReply{Term(term), true, true});
    ASSERT_EQ(driver.raft().role(), Role::kCandidate);
    driver.Get(3, VoteReply{Term(term), false, false});
    longest = std::max(longest, Wait(driver));
  }
  EXPECT_GT(longest, Millis(100));
}

// n1 was busy, or stopped: when its time to stand has come, the leader's
// heartbeat waits in its socket.
TEST(Election, WhatArrivesInTheSameTurnIsHeardFirst) {
  Driver driver(3);
  driver.Get(2, Heartbeat{.term = Term(1)});
  Raft raft = driver.raft();
  Outputs outputs;
  raft.Step(Tick{raft.NextDeadline()}, &outputs);
  raft.Step(Receive{N(2), Heartbeat{.term = Term(1)}}, &outputs);
  raft.Step(Flush{}, &outputs);
  EXPECT_EQ(raft.role(), Role::kFollower);
  EXPECT_EQ(raft.leader(), N(2));
}

// Whoever it is, it cannot win a term that has a leader.
TEST(Election, NoVoteInATermWhoseLeaderIsKnown) {
  Driver driver(3);
  driver.Get(2, Heartbeat{.term = Term(1)});
  driver.Pass(Millis(299));
  const VoteRequest request{Term(1), false, Index(9), Term(1)};
  EXPECT_FALSE(TheReply<VoteReply>(driver.Get(3, request), 3).granted);
  EXPECT_EQ(driver.raft().vote(), kNobody);
}

TEST(Election, RestoredStateIsKept) {
  Driver driver(
      3, Restored{.term = Term(4), .vote = N(3), .log = MakeLog({1, 4})});
  const Raft& raft = driver.raft();
  EXPECT_EQ(raft.role(), Role::kFollower);
  EXPECT_EQ(raft.term(), Term(4));
  EXPECT_EQ(raft.vote(), N(3));
  EXPECT_EQ(raft.leader(), kNobody);
  EXPECT_EQ(raft.commit(), Index(0));
  EXPECT_EQ(raft.stable_index(), Index(2));
  const auto reply = TheReply<VoteReply>(
      driver.Get(2, VoteRequest{Term(4), false, Index(9), Term(4)}), 2);
  EXPECT_FALSE(reply.granted);
  EXPECT_THAT(driver.All<Probe>(),
              ElementsAre(Probe{ProbeId::kVoteOfEarlierLife}));
  // To the same candidate it is given again.
  EXPECT_TRUE(
      TheReply<VoteReply>(
          driver.Get(3, VoteRequest{Term(4), false, Index(9), Term(4)}), 3)
          .granted);
}

}  // namespace
}  // namespace raregistry::raft
