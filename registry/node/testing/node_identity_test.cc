// The machine and program names in a node's responses.
#include <string>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

Command OpenAsApp(const std::string& nonce) {
  return {.operation = OpenSession{nonce, {}, {"host-a", "app[1234]"}}};
}

class NodeIdentityTest : public testing::Test {
 protected:
  NodeIdentityTest() {
    world_.Leader();
    world_.Run(raft::Millis(500));  // the cluster version rises
    holder_ = world_.Do(0, OpenAsApp("of-the-holder")).session;
    other_ = world_.Open(0, raft::Duration(0));
    Do(other_, CreateRegistry{"jobs", RegistryKind::kUnique});
    before_ = Do(holder_, Register{"jobs", "a", int64_t{1}}).revision - 1;
    expected_ = {{holder_, {"host-a", "app[1234]"}}};
  }
  CommandReply Do(SessionId session, Operation operation) {
    return world_.Do(0, {session, ++sequence_, {}, std::move(operation)});
  }
  ReadReply Identified(ReadOperation operation) {
    const uint64_t id = world_.Ask(
        0, ReadRequest{.operation = std::move(operation), .identities = true});
    world_.Settle();
    return world_.As<ReadReply>(id);
  }

  NodeHarness world_{1, {.history_changes = 4}, raft::kNewestVersions};
  SessionId holder_;
  SessionId other_;
  Sequence sequence_;
  Revision before_;
  SessionIdentities expected_;
};

TEST_F(NodeIdentityTest, OnlyReadsThatAskGetIdentities) {
  for (const ReadOperation& read :
       {ReadOperation(Lookup{"jobs", "a"}), ReadOperation(List{"jobs"}),
        ReadOperation(Changes{.registry = "jobs", .after = before_})}) {
    EXPECT_EQ(Identified(read).identities, expected_);
    EXPECT_TRUE(world_.Read(0, read).identities.empty());
  }
}

TEST_F(NodeIdentityTest, OnlyRefusedAndQueuedCommandsGetTheHolder) {
  EXPECT_EQ(Do(other_, Register{"jobs", "a", "v"}).identities, expected_);
  EXPECT_EQ(Do(other_, Claim{"jobs", "a", "v"}).identities, expected_);
  EXPECT_EQ(Do(holder_, Claim{"jobs", "a", "v", 2}).identities, expected_);
  EXPECT_TRUE(Do(holder_, Register{"jobs", "b", "v"}).identities.empty());
  const UpdateValue add{
      .registry = "jobs", .key = "a", .change = AddValue{1}, .any_owner = true};
  EXPECT_TRUE(Do(other_, add).identities.empty());
}

TEST_F(NodeIdentityTest, AnEndedSessionIsKnownInItsChanges) {
  Do(holder_, EndSession{});
  world_.Run(raft::Millis(100));
  const ReadReply reply =
      Identified(Changes{.registry = "jobs", .after = before_});
  EXPECT_EQ(reply.changes.size(), 2u);
  EXPECT_EQ(reply.identities, expected_);
}

TEST(EndedIdentities, TheOldestAreForgottenAtAnEighthOfTheHistory) {
  constexpr uint64_t kBytes = 80'000;
  History history(kHistoryChanges, kRegistriesMax, kBytes);
  for (uint64_t i = 1; i <= 1'000; ++i) {
    history.AddEnded({.session = SessionId(i),
                      .ended = Revision(i),
                      .identity = {std::string(100, 'm'), "program"}});
    history.Follow(ChangeLog(), Revision(i));
  }
  EXPECT_LE(history.bytes(), kBytes / 8);
  EXPECT_EQ(history.FindEnded(SessionId(1)), nullptr);
  EXPECT_NE(history.FindEnded(SessionId(1'000)), nullptr);
}

// No change would ever displace it from the history.
TEST_F(NodeIdentityTest, ASessionWithoutRegistrationsLeavesNothing) {
  const uint64_t bytes = world_.node(0).history().bytes();
  Do(world_.Do(0, OpenAsApp("of-a-visitor")).session, EndSession{});
  world_.Run(raft::Millis(100));
  EXPECT_EQ(world_.node(0).history().bytes(), bytes);
}

TEST(NewClusterIdentity, SessionsWaitBrieflyForTheVersion) {
  NodeHarness world(3, {}, raft::kNewestVersions);
  world.CutOff(2);  // it never says which version it follows
  const size_t leader = world.Leader();
  const uint64_t early = world.Ask(leader, OpenAsApp("of-the-first"));
  world.Settle();
  EXPECT_EQ(world.As<Failure>(early).error, Error::kUnavailable);
  EXPECT_NE(world.Open(leader, raft::Duration(0)), SessionId());
  world.Run(raft::Millis(2000));
  EXPECT_EQ(world.Do(leader, OpenAsApp("of-the-first")).error, Error::kOk);
  EXPECT_FALSE(world.node(leader).state().has_identities());
}

TEST(NewClusterIdentity, NobodyWaitsIfTheVersionIsHeldBack) {
  NodeHarness world(3, {}, {raft::kNewestVersion, raft::kFirstVersion});
  EXPECT_EQ(world.Do(world.Leader(), OpenAsApp("of-the-first")).error,
            Error::kOk);
}

}  // namespace
}  // namespace raregistry::registry
