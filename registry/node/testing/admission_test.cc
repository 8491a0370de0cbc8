// Tests Admission with a view that no Node provides.
#include "registry/node/admission.h"

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

TEST(AdmissionTest, RefusesOnlyWhatGrowsWhenTheDiskOrAVoterIsFull) {
  NodeHarness world(1, {}, raft::kNewestVersions);
  const size_t leader = world.Leader();
  const SessionId session = world.Open(leader, kTtlMax);
  const Node& node = world.node(leader);
  const NodeConfig config{.raft = node.raft().config()};
  const AccessControl access;
  const ClusterClock clock;
  const PendingLoad load;
  MemoryLimits memory;
  const auto decide = [&](const Operation& operation, Room room) {
    const Admission::View view{config, node.raft(), node.state(), access,
                               clock,  load,        memory,       room,
                               true,   world.now()};
    Admission admission(config);
    Admission::Candidate candidate{
        ConnectionId(1), raft::Bytes(EncodeCommand({.session = session,
                                                    .sequence = Sequence(1),
                                                    .operation = operation}))};
    EXPECT_EQ(admission.CheckContent(view, &candidate).error, Error::kOk);
    const Error error = admission.Admit(view, &candidate, {}).error;
    EXPECT_EQ(candidate.lacks_room, error == Error::kNoSpace);
    return error;
  };
  const Operation grows = registry::Register{"r", "k", "v"};
  EXPECT_EQ(decide(grows, Room::kEnough), Error::kOk);
  EXPECT_EQ(decide(grows, Room::kShort), Error::kNoSpace);
  EXPECT_EQ(decide(EndSession{}, Room::kShort), Error::kOk);
  EXPECT_EQ(decide(EndSession{}, Room::kNone), Error::kUnavailable);

  memory.Set(NodeHarness::Id(1), 1);  // not a member
  EXPECT_EQ(decide(grows, Room::kEnough), Error::kOk);
  memory.Set(NodeHarness::Id(leader), 1);
  EXPECT_EQ(decide(grows, Room::kEnough), Error::kNoSpace);
  EXPECT_EQ(decide(EndSession{}, Room::kEnough), Error::kOk);
}

}  // namespace
}  // namespace raregistry::registry
