// What a leader does about holders that are killed, or that lose a name.
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "registry/node/removal_log.h"
#include "registry/node/testing/node_harness.h"
#include "registry/protocol/life.h"

namespace raregistry::registry {
namespace {

class EndedLifeTest : public testing::Test {
 protected:
  EndedLifeTest() {
    world_.Run(raft::Millis(500));             // the cluster version rises
    for (int i = 0; i < 1'100; ++i) Open("");  // more than one page
    killed_ = Open("killed");
    living_ = Open("living");
  }
  SessionId Open(const std::string& life) {
    const std::string nonce =
        WithLife("nonce-of-" + std::to_string(++opened_), life);
    return world_
        .Do(first_, {.operation = OpenSession{nonce, raft::Millis(60'000)}})
        .session;
  }
  void TellFollowers(bool ended) {
    for (size_t i = 0; i < 3; ++i) {
      if (i != first_) world_.Step(i, PeerLife{"killed", ended});
    }
  }
  size_t FailOver() {
    world_.CutOff(first_);
    world_.Run(raft::Millis(2'000));
    return world_.Leader();
  }
  bool IsOpen(size_t node, SessionId session) {
    return world_.node(node).state().HasSession(session);
  }

  NodeHarness world_{3, {}, raft::kNewestVersions};
  size_t first_ = world_.Leader();
  int opened_ = 0;
  SessionId killed_;
  SessionId living_;
};

TEST_F(EndedLifeTest, TheNextLeaderEndsOnlyItsSessions) {
  TellFollowers(/*ended=*/true);
  const size_t next = FailOver();
  EXPECT_FALSE(IsOpen(next, killed_));
  EXPECT_EQ(world_.node(next).state().session_count(), 1'101U);
}

TEST_F(EndedLifeTest, AHelloTakesTheEvidenceBack) {
  TellFollowers(/*ended=*/true);
  TellFollowers(/*ended=*/false);
  EXPECT_TRUE(IsOpen(FailOver(), killed_));
}

TEST_F(EndedLifeTest, OldEvidenceIsIgnored) {
  TellFollowers(/*ended=*/true);
  world_.Run(raft::Millis(5'000));
  EXPECT_TRUE(IsOpen(FailOver(), killed_));
}

TEST_F(EndedLifeTest, ASessionThatTheLeaderHasHeardStays) {
  const size_t next = FailOver();
  ASSERT_EQ(world_.KeepAlive(next, killed_), Error::kOk);
  world_.Step(next, PeerLife{"killed", /*ended=*/true});
  world_.Run(raft::Millis(1'000));
  EXPECT_TRUE(IsOpen(next, killed_));
}

TEST_F(EndedLifeTest, AHolderGetsHalfASecond) {
  const SessionId heard = Open("killed");
  const size_t next = FailOver();
  world_.Step(next, PeerLife{"killed", /*ended=*/true});
  world_.Run(raft::Millis(490));
  EXPECT_EQ(world_.KeepAlive(next, heard), Error::kOk);
  world_.Run(raft::Millis(50));
  EXPECT_TRUE(IsOpen(next, heard));
  EXPECT_FALSE(IsOpen(next, killed_));
}

TEST_F(EndedLifeTest, AKeepAliveBeforeTheLeadersFirstEntryCounts) {
  TellFollowers(/*ended=*/true);
  const size_t next = (first_ + 1) % 3;
  world_.Step(first_, raft::TransferLeadership{NodeHarness::Id(next)});
  world_.Flush(first_);
  while (world_.node(next).raft().role() != raft::Role::kLeader) {
    ASSERT_TRUE(world_.Deliver());
  }
  ASSERT_FALSE(world_.node(next).leases().leading());
  world_.Ask(next,
             KeepAliveRequest{.session = killed_, .grace = raft::Duration(0)});
  world_.Run(raft::Millis(2'000));
  EXPECT_TRUE(IsOpen(next, killed_));
}

// As during a rolling restart, only one node has the setting. It takes over
// sessions that have stated their grace period to another leader.
TEST(LeaseOnlyTest, TheSettingOfTheLeaderDecides) {
  NodeHarness world(3, {}, raft::kNewestVersions, {}, /*lease_only=*/0b010);
  world.Run(raft::Millis(500));
  const auto lead = [&](size_t node) {
    world.Step(world.Leader(), raft::TransferLeadership{NodeHarness::Id(node)});
    world.Run(raft::Millis(500));
    ASSERT_EQ(world.Leader(), node);
  };
  const auto open = [&](const std::string& nonce) {
    return world.Do(0, {.operation = OpenSession{nonce, raft::Millis(10'000)}})
        .session;
  };
  const auto renew = [&](size_t node, SessionId session) {
    const uint64_t id = world.Ask(
        node, KeepAliveRequest{.session = session, .grace = raft::Duration(0)});
    world.Run(raft::Millis(100));
    return world.As<KeepAliveReply>(id);
  };
  const auto lose_connections = [&](size_t node) {
    world.Step(node, ClientClosed{ConnectionId(9), /*ended=*/true});
    world.Step(node, PeerLife{"life", /*ended=*/true});
    world.Run(raft::Millis(1'000));
    return world.node(node).state().session_count();
  };
  lead(0);
  const SessionId connected = open("connected-nonce");
  open(WithLife("embedded-nonce", "life"));
  const SessionId unwanted = open("unwanted-nonce");
  EXPECT_FALSE(renew(0, connected).lease_only);

  lead(1);
  EXPECT_TRUE(renew(1, connected).lease_only);
  EXPECT_EQ(lose_connections(1), 3U);
  const CommandReply ended = world.Do(1, {.session = connected,
                                          .sequence = Sequence(1),
                                          .operation = EndSession{unwanted}});
  EXPECT_EQ(ended.error, Error::kOk);

  lead(2);
  EXPECT_FALSE(renew(2, connected).lease_only);
  EXPECT_EQ(lose_connections(2), 0U);
}

TEST(RemovalLogTest, OnlyASessionWhoseRemovalsAreForgottenMustCheckEverything) {
  StateMachine state;
  state.TellChanges();
  RemovalLog log;
  log.Begin(Revision());
  const auto apply = [&](SessionId session, Operation operation) {
    const raft::Index index = state.applied() + 1;
    const Sequence sequence(session == SessionId() ? 0 : index.value());
    CommandReply reply =
        state.Apply(index, {session, sequence, sequence, std::move(operation)});
    log.Follow(state);
    state.ClearChanges();
    return reply;
  };
  const SessionId many = apply({}, OpenSession{"nonce-of-many"}).session;
  const SessionId one = apply({}, OpenSession{"nonce-of-one"}).session;
  apply(one, CreateRegistry{"d", RegistryKind::kDuplicate});
  for (uint64_t i = 1; i <= RemovalLog::kKeptMax; ++i) {
    apply(many, Register{"d", "k", "", i});
  }
  apply(one, Register{"d", "own", "", 7});
  const Revision before = state.applied();
  apply(one, Unregister{.registry = "d", .key = "k", .any_owner = true});
  EXPECT_EQ(log.After(many, before).processes.size(), RemovalLog::kKeptMax);
  apply(many, Unregister{.registry = "d", .key = "own", .any_owner = true});
  EXPECT_TRUE(log.After(many, before).incomplete);
  EXPECT_EQ(log.After(one, before), (Removals{state.applied(), {7}}));
  EXPECT_EQ(log.After(one, state.applied()), (Removals{state.applied()}));
  log.Begin(state.applied());  // as after loading a snapshot
  EXPECT_TRUE(log.After(one, before).incomplete);
}

}  // namespace
}  // namespace raregistry::registry
