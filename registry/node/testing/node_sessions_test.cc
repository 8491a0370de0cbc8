// Leases: kept alive, run out, handed from leader to leader. With the first
// version of the cluster, unless a test says otherwise.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/leases.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

using raft::Duration;
using raft::Millis;
using raft::Time;

// Longer than an election, shorter than a test.
constexpr Duration kSessionTtl = Millis(2000);
// How long a leader lets it run (leases.cc): an eighth more, for clock rates.
constexpr Duration kLength = Millis(2250);
constexpr Duration LengthAnd(int64_t milliseconds) {
  return kLength + 1000 * milliseconds;
}

class LeaseTest : public testing::Test {
 protected:
  LeaseTest() : cluster(3) {
    leader = cluster.Leader();
    session = cluster.Open(leader, kSessionTtl);
  }
  Command Create(uint64_t sequence) const {
    return Command{.session = session,
                   .sequence = Sequence(sequence),
                   .operation = CreateRegistry{"r"}};
  }
  bool alive(size_t i) { return cluster.node(i).state().HasSession(session); }

  NodeHarness cluster;
  size_t leader;
  SessionId session;
};

TEST_F(LeaseTest, RunsOutAfterItsLengthAndNotBefore) {
  cluster.Run(LengthAnd(-20));
  EXPECT_TRUE(alive(leader));
  cluster.Run(Millis(40));
  for (size_t i = 0; i < cluster.size(); ++i) EXPECT_FALSE(alive(i));
  EXPECT_EQ(cluster.KeepAlive(leader, session), Error::kSessionExpired);
  EXPECT_EQ(cluster.Do(leader, Create(1)).error, Error::kSessionExpired);
}

TEST_F(LeaseTest, APermanentSessionHasNone) {
  const SessionId permanent = cluster.Open(leader, Duration(0));
  cluster.Run(LengthAnd(2250));
  EXPECT_TRUE(cluster.node(leader).state().HasSession(permanent));
  EXPECT_FALSE(alive(leader));
  EXPECT_EQ(cluster.node(leader).leases().size(), 0u);
}

TEST_F(LeaseTest, KeepAlivesAndCommandsRenewIt) {
  for (int i = 0; i < 5; ++i) {
    cluster.Run(Millis(1500));
    EXPECT_EQ(cluster.KeepAlive(leader, session), Error::kOk);
    cluster.Run(Millis(1500));
    EXPECT_EQ(cluster.Do(leader, Create(1 + i)).error, Error::kOk);
  }
  cluster.Run(LengthAnd(20));
  EXPECT_FALSE(alive(leader));
}

TEST_F(LeaseTest, AnUnknownSessionIsExpired) {
  EXPECT_EQ(cluster.KeepAlive(leader, SessionId(12345)),
            Error::kSessionExpired);
}

// The expiry is proposed and not committed: nobody may be told "ok" any more.
TEST_F(LeaseTest, AKeepAliveBehindAnExpiryWaitsForIt) {
  cluster.Run(LengthAnd(-10));
  ASSERT_TRUE(alive(leader));
  const Time late = cluster.now() + Millis(20);
  cluster.Step(leader, raft::Tick{late});
  const raft::Index before = cluster.node(leader).raft().last_index();
  cluster.Flush(leader);  // proposes, nothing is delivered yet
  ASSERT_EQ(cluster.node(leader).raft().last_index(), before + 1);
  ASSERT_TRUE(alive(leader));
  ASSERT_TRUE(cluster.node(leader).leases().ending(session));
  cluster.DropMessages();  // the entry does not get through at first
  const uint64_t id = cluster.Ask(leader, KeepAliveRequest{session});
  cluster.Flush(leader);
  cluster.Run(Millis(100));
  EXPECT_EQ(cluster.As<KeepAliveReply>(id).error, Error::kSessionExpired);
  EXPECT_FALSE(alive(leader));
}

// ... and when the leader that proposed it loses its leadership, the keep-alive
// fails: the session may live on.
TEST_F(LeaseTest, AKeepAliveBehindAnExpiryFailsWithTheLeadership) {
  cluster.Run(LengthAnd(-10));
  cluster.Step(leader, raft::Tick{cluster.now() + Millis(20)});
  cluster.Flush(leader);
  cluster.DropMessages();
  // The round for the read is confirmed by heartbeats; the entry stays here.
  const uint64_t id = cluster.Ask(leader, KeepAliveRequest{session});
  cluster.Flush(leader);
  cluster.CutOff(leader);
  cluster.Run(Millis(400));
  EXPECT_EQ(cluster.As<Failure>(id).error, Error::kUnavailable);
  // The next leader heard of nobody's silence: a full length from there on.
  const size_t next = cluster.Leader();
  EXPECT_TRUE(alive(next));
  EXPECT_EQ(cluster.KeepAlive(next, session), Error::kOk);
}

TEST_F(LeaseTest, ANewLeaderGivesTheFullLengthAgain) {
  cluster.Run(kSessionTtl);
  cluster.CutOff(leader);
  const size_t next = cluster.Leader();
  ASSERT_NE(next, leader);
  cluster.Run(kSessionTtl);
  EXPECT_TRUE(alive(next));
  cluster.Run(kLength);
  EXPECT_FALSE(alive(next));
  // Who led before has forgotten its list.
  cluster.HealAll();
  cluster.Run(Millis(200));
  EXPECT_FALSE(alive(leader));
  EXPECT_EQ(cluster.node(leader).leases().NextDeadline(), Time::Never());
}

// A leader that slept through an election timeout learns the time before
// anything else, and is no leader any more: it expires nobody.
TEST_F(LeaseTest, ALeaderBackFromAPauseExpiresNobody) {
  cluster.CutOff(leader);  // what is sent to it waits in its sockets
  cluster.Run(LengthAnd(2250), /*asleep=*/{leader});
  const raft::Index last = cluster.node(leader).raft().last_index();
  ASSERT_EQ(cluster.node(leader).raft().role(), raft::Role::kLeader);
  cluster.Step(leader, raft::Tick{cluster.now()});
  cluster.Flush(leader);
  EXPECT_NE(cluster.node(leader).raft().role(), raft::Role::kLeader);
  EXPECT_EQ(cluster.node(leader).raft().last_index(), last);
}

// A pause that leadership survives: the keep-alives that waited in the sockets
// count, although the deadline has passed.
TEST_F(LeaseTest, AKeepAliveThatWaitedInTheSocketIsInTime) {
  const SessionId brief = cluster.Open(leader, Millis(100));
  cluster.Step(leader, raft::Tick{cluster.now() + Millis(150)});
  const uint64_t id = cluster.Ask(leader, KeepAliveRequest{brief});
  cluster.Settle();
  EXPECT_EQ(cluster.As<KeepAliveReply>(id).error, Error::kOk);
  EXPECT_TRUE(cluster.node(leader).state().HasSession(brief));
}

// The keep-alive arrives at a leader that is deposed already and learns it in
// the same turn: the read index comes from the true leader, whose "yes, it is
// open" is no promise for this arrival. The plain read shares that index, and
// shows that it was given.
TEST_F(LeaseTest, ADeposedLeaderConfirmsNoKeepAlive) {
  cluster.CutOff(leader);
  cluster.Run(Millis(1000), /*asleep=*/{leader});
  const size_t next = cluster.Leader();
  ASSERT_NE(next, leader);
  ASSERT_EQ(cluster.node(leader).raft().role(), raft::Role::kLeader);
  const uint64_t keep_alive = cluster.Ask(leader, KeepAliveRequest{session});
  const uint64_t read = cluster.Ask(leader, ReadRequest{ListRegistries{}});
  const raft::Term term = cluster.node(next).raft().term();
  cluster.Step(leader, raft::Receive{NodeHarness::Id(next),
                                     raft::Heartbeat{.term = term}});
  cluster.HealAll();
  cluster.Settle();
  EXPECT_EQ(cluster.As<ReadReply>(read).error, Error::kOk);
  EXPECT_EQ(cluster.As<Failure>(keep_alive).error, Error::kNotLeader);
  EXPECT_TRUE(alive(leader));
}

// Nor does it let the keep-alive wait until it has applied as much as the next
// leader: its disk may hang.
TEST_F(LeaseTest, ADeposedLeaderRefusesAKeepAliveBeforeItCatchesUp) {
  cluster.CutOff(leader);
  cluster.Run(Millis(1000), /*asleep=*/{leader});
  const size_t next = cluster.Leader();
  const uint64_t keep_alive = cluster.Ask(leader, KeepAliveRequest{session});
  const uint64_t read = cluster.Ask(leader, ReadRequest{ListRegistries{}});
  const raft::Term term = cluster.node(next).raft().term();
  const auto tell = [&](const raft::Message& message) {
    cluster.Step(leader, raft::Receive{NodeHarness::Id(next), message});
  };
  tell(raft::Heartbeat{.term = term});
  cluster.Flush(leader);
  const raft::Raft& raft = cluster.node(leader).raft();
  tell(
      raft::ReadIndexReply{.term = term,
                           .id = raft::ReadId(UINT64_MAX),  // all that it asked
                           .boot = raft.config().boot,
                           .ok = true,
                           .index = raft.last_index() + 100});
  EXPECT_EQ(cluster.As<Failure>(keep_alive).error, Error::kNotLeader);
  EXPECT_FALSE(cluster.answered(read));
}

TEST_F(LeaseTest, ManyExpireInBoundedEntries) {
  constexpr size_t kSessions = 2 * kLeasesPerCheckMax + 500;
  std::vector<uint64_t> asked;
  for (size_t i = 0; i < kSessions; ++i) {
    asked.push_back(cluster.Ask(
        leader, Command{.operation = OpenSession{
                            "many-nonce-" + std::to_string(i), kSessionTtl}}));
  }
  cluster.Settle();
  EXPECT_EQ(cluster.node(leader).state().session_count(), kSessions + 1);
  const raft::Index before = cluster.node(leader).raft().last_index();
  cluster.Run(LengthAnd(50));
  EXPECT_EQ(cluster.node(leader).state().session_count(), 0u);
  EXPECT_GE(cluster.node(leader).raft().last_index() - before, 3u);
  EXPECT_LE(cluster.node(leader).raft().last_index() - before, 5u);
  EXPECT_EQ(cluster.node(leader).leases().size(), 0u);
}

// ------------------------------------------------------------------ version 2

class LongLeaseTest : public testing::Test {
 protected:
  LongLeaseTest() : cluster(3, {}, {raft::Version(2), raft::Version(2)}) {
    leader = cluster.Leader();
    cluster.Run(Millis(500));
    EXPECT_EQ(cluster.node(leader).state().version(), raft::Version(2));
    session = cluster.Open(leader, kSessionTtl);
  }
  uint32_t Silent(size_t i) {
    uint32_t found = 99;
    cluster.node(i).state().ForEachLeasedSession(
        [&](SessionId, Duration, uint32_t silent) { found = silent; });
    return found;
  }
  NodeHarness cluster;
  size_t leader;
  SessionId session;
};

TEST_F(LongLeaseTest, AClientThatIsBackIsAnsweredWhenEverybodyKnows) {
  cluster.Run(Millis(1000));
  EXPECT_GT(Silent(leader), 0u);
  const uint64_t id = cluster.Ask(leader, KeepAliveRequest{session});
  cluster.Flush(leader);
  EXPECT_GT(Silent(leader), 0u);
  cluster.Run(Millis(100));
  EXPECT_EQ(cluster.As<KeepAliveReply>(id).error, Error::kOk);
  EXPECT_EQ(Silent(leader), 0u);
}

// Each leads for 5/8 of the TTL. Counted anew by each, the lease would never
// end.
TEST_F(LongLeaseTest, ItEndsThoughLeadersChange) {
  for (int i = 0; i < 3; ++i) {
    cluster.Run(Millis(1250));
    cluster.CutOff(leader);
    leader = cluster.Leader();
    cluster.HealAll();
  }
  EXPECT_FALSE(cluster.node(leader).state().HasSession(session));
}

class SharedRoundTest : public testing::Test {
 protected:
  // Opens a session, lets it be silent, and then completes a round 40 ms before
  // the next regular heartbeat.
  void Prepare(Duration ttl, Duration silence) {
    cluster.Run(Millis(100));
    cluster.Run(node().raft().heartbeat_due() - cluster.now());
    cluster.Run(Duration(60'000 - silence.value() % 50'000));
    session = cluster.Open(leader, ttl);
    other = cluster.Open(leader, ttl);
    cluster.Run(silence);
    cluster.Read(leader, ListRegistries{});
  }
  uint64_t Renew(SessionId id) {
    const uint64_t request =
        cluster.Ask(leader, KeepAliveRequest{id, Sequence(1)});
    cluster.Settle();
    return request;
  }
  Node& node() { return cluster.node(leader); }

  NodeHarness cluster{3};
  size_t leader = cluster.Leader();
  SessionId session;
  SessionId other;
};

TEST_F(SharedRoundTest, RoutineKeepAlivesWaitForTheHeartbeat) {
  Prepare(Millis(6000), Millis(2000));
  const uint64_t first = Renew(session);
  cluster.Run(Millis(30));
  const uint64_t second = Renew(other);
  EXPECT_FALSE(cluster.answered(first) || cluster.answered(second));
  cluster.Run(Millis(10));
  EXPECT_EQ(cluster.As<KeepAliveReply>(first).error, Error::kOk);
  EXPECT_EQ(cluster.As<KeepAliveReply>(second).error, Error::kOk);
}

TEST_F(SharedRoundTest, AReadTakesThemAlong) {
  Prepare(Millis(6000), Millis(2000));
  const uint64_t id = Renew(session);
  EXPECT_FALSE(cluster.answered(id));
  cluster.Read(leader, ListRegistries{});
  EXPECT_TRUE(cluster.answered(id));
}

TEST_F(SharedRoundTest, AShortLeaseWaitsInProportionAndTheShortestNever) {
  Prepare(kTtlMin, Millis(30));
  EXPECT_TRUE(cluster.answered(Renew(session)));
  Prepare(Millis(1280), Millis(400));
  const uint64_t id = Renew(session);
  const Duration pause = Millis(20);
  EXPECT_EQ(node().NextDeadline(), cluster.now() + pause);
  cluster.Run(pause);
  EXPECT_EQ(cluster.As<KeepAliveReply>(id).error, Error::kOk);
}

TEST_F(SharedRoundTest, EarlyLateLoneAndRequestedKeepAlivesDoNotWait) {
  for (const Duration silence : {Millis(0), Millis(2300)}) {
    Prepare(Millis(6000), silence);
    EXPECT_TRUE(cluster.answered(Renew(session)));
  }
  Prepare(Millis(6000), Millis(2000));
  cluster.Run(Millis(50));
  EXPECT_TRUE(cluster.answered(Renew(session)));
  EXPECT_EQ(cluster.KeepAlive(leader, other), Error::kOk);
}

TEST_F(SharedRoundTest, NeitherADeposedLeaderNorItsSuccessorHoldsOne) {
  Prepare(Millis(6000), Millis(2000));
  const uint64_t id = Renew(session);
  cluster.Step(leader, raft::TransferLeadership{});
  cluster.Settle();
  EXPECT_NE(cluster.As<Failure>(id).error, Error::kOk);
  EXPECT_EQ(node().load().reads, 0u);
  leader = cluster.Leader();
  cluster.Read(leader, ListRegistries{});
  EXPECT_TRUE(cluster.answered(Renew(session)));
}

}  // namespace
}  // namespace raregistry::registry
