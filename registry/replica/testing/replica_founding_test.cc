// Tests which nodes form a cluster and which are refused: blank disks, initial
// members, unknown nodes, and two clusters with the same token.
#include <cstddef>
#include <optional>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/disk.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::Millis;
using raft::NodeId;
using raft::Refusal;

class ReplicaFoundingTest : public testing::Test {
 protected:
  void MakeBlank(ReplicaHarness* world) {
    for (size_t i = 0; i < 3; ++i) world->FormatAnew(i, world->voters());
  }
  static bool Leads(ReplicaHarness* world, size_t i) {
    return world->replica(i).node().raft().role() == raft::Role::kLeader;
  }
  static Refusal RefusalOf(ReplicaHarness* world, size_t i) {
    const std::optional<FoundingTrouble> trouble = world->replica(i).trouble();
    return trouble.has_value() ? trouble->refusal : Refusal::kNone;
  }

  ReplicaHarness world{3};
};

TEST_F(ReplicaFoundingTest, AClusterBeginsWhenAllFirstMembersAreThere) {
  MakeBlank(&world);
  ASSERT_TRUE(world.Boot(0).ok());
  ASSERT_TRUE(world.Boot(1).ok());
  world.Run(Millis(5000));
  EXPECT_FALSE(Leads(&world, 0) || Leads(&world, 1));
  ASSERT_TRUE(world.replica(0).trouble().has_value());
  EXPECT_EQ(world.replica(0).trouble()->waits.silent,
            std::vector<NodeId>{ReplicaHarness::Id(2)});
  ASSERT_TRUE(world.Boot(2).ok());
  world.Leader();
  world.Run(Millis(1000));
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(world.replica(i).trouble(), std::nullopt) << i;
  }
}

// The hello of a blank node has no founding ID, so a client on that connection
// cannot tell whether its session belongs to the cluster.
TEST_F(ReplicaFoundingTest, ClientsReconnectWhenAFounderGetsItsFoundingId) {
  MakeBlank(&world);
  ASSERT_TRUE(world.Boot(0).ok());
  const ReplicaHarness::Outsider* early = world.Client(0);
  world.Run(Millis(1000));
  EXPECT_FALSE(early->closed);
  ASSERT_TRUE(world.Boot(1).ok());
  ASSERT_TRUE(world.Boot(2).ok());
  world.Leader();
  EXPECT_TRUE(early->closed);
  const ReplicaHarness::Outsider* late = world.Client(0);
  world.Run(Millis(1000));
  EXPECT_FALSE(late->closed);
}

TEST_F(ReplicaFoundingTest, ClientsReconnectWhenAJoinerGetsItsFoundingId) {
  MakeBlank(&world);
  world.FormatAnew(0, {ReplicaHarness::Id(0)});
  world.FormatAnew(1, {});
  for (size_t i = 0; i < 2; ++i) {
    ReplicaOptions options = world.Options(i);
    options.members = {options.members[i]};
    ASSERT_TRUE(world.Boot(i, options).ok());
  }
  world.Leader();
  world.Run(Millis(1000));
  const ReplicaHarness::Outsider* of_joiner = world.Client(1);
  ReplicaHarness::Outsider* of_leader = world.Client(0);
  world.Ask<ChangeMembersReply>(
      of_leader, ChangeMembersRequest{{{.node = ReplicaHarness::Id(1),
                                        .to = raft::Standing::kLearner,
                                        .contact = "peer1/client1"}}});
  world.Run(Millis(1000));
  EXPECT_EQ(world.replica(1).founding_id(), world.replica(0).founding_id());
  EXPECT_TRUE(of_joiner->closed);
  EXPECT_FALSE(of_leader->closed);
}

// Each may die at any moment of it, and forgets what it has only heard.
TEST_F(ReplicaFoundingTest, ABeginningSurvivesRestarts) {
  for (int64_t at_ms = 0; at_ms < 400; at_ms += 10) {
    ReplicaHarness restarted(3);
    MakeBlank(&restarted);
    restarted.BootAll();
    restarted.Run(Millis(at_ms));
    const auto victim = static_cast<size_t>(at_ms / 10 % 3);
    restarted.Kill(victim);
    restarted.Run(Millis(20));
    ASSERT_TRUE(restarted.Boot(victim).ok());
    restarted.Leader();
    for (size_t i = 0; i < 3; ++i) {
      EXPECT_EQ(RefusalOf(&restarted, i), Refusal::kNone) << at_ms;
    }
  }
}

TEST_F(ReplicaFoundingTest, AnOperatorMayBeginWithoutOne) {
  MakeBlank(&world);
  for (size_t i = 0; i < 2; ++i) {
    ReplicaOptions options = world.Options(i);
    options.absent = {ReplicaHarness::Id(2)};
    ASSERT_TRUE(world.Boot(i, options).ok());
  }
  const size_t leader = world.Leader();
  EXPECT_EQ(world.replica(leader).node().raft().members().members.size(), 2u);
  // It was left out, and cannot begin another cluster.
  ASSERT_TRUE(world.Boot(2).ok());
  world.Run(Millis(3000));
  EXPECT_FALSE(Leads(&world, 2));
  EXPECT_EQ(RefusalOf(&world, 2), Refusal::kStranger);
  EXPECT_TRUE(Leads(&world, leader));
}

// n1 serves, and the operator of n2 and n3 says that it is not there.
TEST_F(ReplicaFoundingTest, NobodyBeginsWithoutOneThatServes) {
  MakeBlank(&world);
  world.FormatAnew(0, {ReplicaHarness::Id(0)});
  ReplicaOptions alone = world.Options(0);
  alone.members.resize(1);
  ASSERT_TRUE(world.Boot(0, alone).ok());
  EXPECT_EQ(world.Leader(), 0u);
  for (size_t i = 1; i < 3; ++i) {
    ReplicaOptions options = world.Options(i);
    options.absent = {ReplicaHarness::Id(0)};
    ASSERT_TRUE(world.Boot(i, options).ok());
  }
  world.Run(Millis(10'000));
  EXPECT_FALSE(Leads(&world, 1) || Leads(&world, 2));
  EXPECT_EQ(RefusalOf(&world, 1), Refusal::kStranger);
}

// Writes that n1 and n2 have acknowledged must not be lost with n2's disk. n3
// was down, n1 stops, and n2 returns blank under its old number. n2 and n3 must
// not elect a leader.
TEST_F(ReplicaFoundingTest, ABlankDiskNeitherVotesNorCounts) {
  world.BootAll();
  world.Leader();
  world.Kill(2);
  world.Leader();
  world.Kill(0);
  world.Kill(1);
  world.FormatAnew(1, world.voters());
  ASSERT_TRUE(world.Boot(1).ok());
  ASSERT_TRUE(world.Boot(2).ok());
  world.Run(Millis(10'000));
  EXPECT_FALSE(Leads(&world, 1) || Leads(&world, 2));
  EXPECT_EQ(RefusalOf(&world, 1), Refusal::kOtherDisk);
  EXPECT_EQ(RefusalOf(&world, 2), Refusal::kNone);
  ASSERT_TRUE(world.Boot(0).ok());
  world.Leader();
  EXPECT_EQ(world.replica(1).node().raft().last_index(), Index(0));
}

// The same after `format --join` under the old number.
TEST_F(ReplicaFoundingTest, ABlankJoinerUnderAnOldNumberIsRefused) {
  world.BootAll();
  const size_t leader = world.Leader();
  const size_t lost = (leader + 1) % 3;
  world.Kill(lost);
  world.FormatAnew(lost, {});
  ASSERT_TRUE(world.Boot(lost).ok());
  world.Run(Millis(3000));
  EXPECT_EQ(RefusalOf(&world, lost), Refusal::kOtherDisk);
  EXPECT_EQ(world.replica(lost).node().raft().last_index(), Index(0));
}

// A blank disk is also refused during a membership change that removes or
// grants its vote. Only a learner may start without data.
TEST(ReplicaFoundingJudgeTest, ABlankDiskCountsInNoHalfOfAJointPhase) {
  using raft::Standing;
  const ReplicaOptions options;
  raft::storage::Recovered recovered;
  recovered.identity.node = ReplicaHarness::Id(0);
  recovered.log.push_back({.index = Index(1), .term = raft::Term(1)});
  const ReplicaFounding founding(&options, recovered);
  const NodeId lost = ReplicaHarness::Id(3);
  const raft::Introduction blank{.stage = raft::Stage::kJoiner,
                                 .disk = raft::DiskId(99)};
  const auto judge = [&](Standing before, Standing after) {
    return founding.Judge(lost, blank,
                          {{{.node = lost, .before = before, .after = after}}});
  };
  EXPECT_EQ(judge(Standing::kVoter, Standing::kVoter), Refusal::kOtherDisk);
  EXPECT_EQ(judge(Standing::kVoter, Standing::kNone), Refusal::kOtherDisk);
  EXPECT_EQ(judge(Standing::kLearner, Standing::kVoter), Refusal::kOtherDisk);
  EXPECT_EQ(judge(Standing::kLearner, Standing::kLearner), Refusal::kNone);
}

// n1 serves alone. n2 and n3 were formatted with the whole list, and start
// beside it.
TEST_F(ReplicaFoundingTest, NobodyFoundsAClusterBesideAStandingOne) {
  MakeBlank(&world);
  world.FormatAnew(0, {ReplicaHarness::Id(0)});
  ReplicaOptions alone = world.Options(0);
  alone.members.resize(1);
  ASSERT_TRUE(world.Boot(0, alone).ok());
  EXPECT_EQ(world.Leader(), 0u);
  const raft::Term term = world.replica(0).node().raft().term();
  ASSERT_TRUE(world.Boot(1).ok());
  ASSERT_TRUE(world.Boot(2).ok());
  world.Run(Millis(10'000));
  EXPECT_FALSE(Leads(&world, 1) || Leads(&world, 2));
  EXPECT_EQ(RefusalOf(&world, 1), Refusal::kStranger);
  EXPECT_FALSE(world.replica(0).halted());
  EXPECT_TRUE(Leads(&world, 0));
  EXPECT_EQ(world.replica(0).node().raft().term(), term);
}

// Two clusters of one token, each of one node. One is told to let the other in.
TEST_F(ReplicaFoundingTest, AMemberOfAnotherClusterIsNotLetIn) {
  for (size_t i = 0; i < 2; ++i) {
    world.FormatAnew(i, {ReplicaHarness::Id(i)});
    ReplicaOptions options = world.Options(i);
    options.members = {options.members[i]};
    ASSERT_TRUE(world.Boot(i, options).ok());
  }
  world.Leader();
  world.Run(Millis(1000));
  ReplicaHarness::Outsider* client = world.Client(0);
  const auto reply = world.Ask<ChangeMembersReply>(
      client, ChangeMembersRequest{{{.node = ReplicaHarness::Id(1),
                                     .to = raft::Standing::kLearner,
                                     .promote = true,
                                     .contact = "peer1/client1"}}});
  EXPECT_EQ(reply.members.size(), 2u);
  world.Run(Millis(5000));
  EXPECT_EQ(RefusalOf(&world, 0), Refusal::kOtherCluster);
  EXPECT_TRUE(Leads(&world, 0) && Leads(&world, 1));
  EXPECT_EQ(world.replica(1).node().raft().members().members.size(), 1u);
}

}  // namespace
}  // namespace raregistry::registry
