// Members whose recorded addresses do not lead to them.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/protocol/members.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

class AddressesTest : public testing::Test {
 protected:
  // Any change of members records all addresses.
  void AddLearner(const std::string& contact = "learner/learner") {
    const ChangeMembersRequest add{{{.node = ReplicaHarness::Id(8),
                                     .to = raft::Standing::kLearner,
                                     .contact = contact}}};
    cluster.Ask<ChangeMembersReply>(cluster.Client(cluster.Leader()), add);
  }
  void MoveAllTo(const std::vector<std::string>& places) {
    for (size_t i = 0; i < 3; ++i) {
      cluster.Kill(i);
      cluster.Move(i, places[i]);
    }
    cluster.BootAll();
  }
  void ExpectFollowersToNameTheLeader() {
    cluster.Run(raft::Millis(2'000));
    const size_t leader = cluster.Leader();
    const MemberStatus expected = cluster.Options(0).listed[leader];
    for (const size_t i : {(leader + 1) % 3, (leader + 2) % 3}) {
      EXPECT_EQ(cluster.Ask<Failure>(cluster.Client(i), KeepAliveRequest{})
                    .leader_address,
                expected.client_address);
      EXPECT_EQ(cluster.replica(i).Status().members[leader], expected);
    }
  }

  ReplicaHarness cluster{3};
};

TEST_F(AddressesTest, MembersFindEachOtherAfterAllHaveMoved) {
  cluster.BootAll();
  AddLearner();
  MoveAllTo({"a", "b", "c"});
  ExpectFollowersToNameTheLeader();
  const MovedMembers moved = cluster.replica(0).TakeMoved();
  ASSERT_EQ(moved.size(), 2U);
  EXPECT_EQ(moved.begin()->second.recorded, "peer1");
  EXPECT_EQ(moved.begin()->second.contact, "peerb/clientb");
}

TEST_F(AddressesTest, RunningMembersFollowARecordedMove) {
  cluster.BootAll();
  AddLearner();
  const size_t leader = cluster.Leader();
  const size_t moved = (leader + 1) % 3;
  cluster.Kill(moved);
  cluster.Move(moved, "x");
  const ChangeMembersRequest record{{{.node = ReplicaHarness::Id(moved),
                                      .to = raft::Standing::kVoter,
                                      .contact = "peerx/clientx"}}};
  cluster.Ask<ChangeMembersReply>(cluster.Client(leader), record);
  ASSERT_TRUE(cluster.Boot(moved).ok());
  cluster.Run(raft::Millis(2'000));
  EXPECT_GE(cluster.dials("peerx"), 2U);
  EXPECT_EQ(cluster.replica(moved).Status().applied,
            cluster.replica(leader).Status().applied);
}

TEST_F(AddressesTest, ANewClientAddressIsReported) {
  cluster.BootAll();
  AddLearner();
  cluster.Kill(0);
  ReplicaOptions options = cluster.Options(0);
  options.listed[1].client_address = "new";
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Run(raft::Millis(100));
  EXPECT_EQ(cluster.replica(0).TakeMoved()[ReplicaHarness::Id(1)].contact,
            "peer1/new");
}

TEST_F(AddressesTest, MembersCanSwapTheirAddresses) {
  cluster.BootAll();
  AddLearner();
  MoveAllTo({"1", "2", "0"});
  ExpectFollowersToNameTheLeader();
}

TEST_F(AddressesTest, AWildcardIsNotRecorded) {
  for (size_t i = 0; i < 3; ++i) {
    ReplicaOptions options = cluster.Options(i);
    options.listed[i].peer_address = options.peer_address = "0.0.0.0:1";
    options.listed[i].client_address = "[::]:2";
    options.members = WithoutWildcards(options.listed, ReplicaHarness::Id(i));
    ASSERT_TRUE(cluster.Boot(i, options).ok());
  }
  AddLearner("0.0.0.0:3/[::]:4");
  ExpectFollowersToNameTheLeader();
  const auto& recorded = cluster.replica(0).node().raft().members().members;
  EXPECT_EQ(recorded.at(cluster.Leader()).contact, "/");
  EXPECT_EQ(recorded.back().contact, "/");
}

TEST_F(AddressesTest, AWildcardMeansLoopbackOnASingleMachine) {
  const auto members = WithoutWildcards({MemberOf({1, 1}, "0.0.0.0:1/[::]:2"),
                                         MemberOf({2, 1}, "0.0.0.0:3/[::]:4")},
                                        {1, 1});
  EXPECT_EQ(ContactOf(members[0]), "127.0.0.1:1/[::1]:2");
}

TEST_F(AddressesTest, AnOutdatedListDoesNotKeepTheRealMemberOut) {
  cluster.BootAll();
  AddLearner();
  for (size_t i = 0; i < 3; ++i) cluster.Kill(i);
  ReplicaOptions options = cluster.Options(0);
  options.listed[1].peer_address = "outdated";
  cluster.Listen("outdated");
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Run(raft::Millis(50));
  ASSERT_NE(cluster.Caller("outdated"), nullptr);
  cluster.Write(cluster.Caller("outdated"),
                ReplicaHarness::HelloFrame(cluster.HelloOf(1, 7)));
  cluster.Settle();
  ASSERT_TRUE(cluster.Boot(1).ok());
  cluster.Leader();
  EXPECT_EQ(cluster.dials("outdated"), 1U);
}

TEST_F(AddressesTest, AWildcardThatAnEarlierReleaseRecordedIsIgnored) {
  for (size_t i = 0; i < 3; ++i) {
    ReplicaOptions options = cluster.Options(i);
    options.members[i].peer_address = "0.0.0.0:1";
    ASSERT_TRUE(cluster.Boot(i, options).ok());
  }
  AddLearner();
  ExpectFollowersToNameTheLeader();
  EXPECT_EQ(cluster.dials("0.0.0.0:1"), 0U);
}

}  // namespace
}  // namespace raregistry::registry
