// When embedded nodes send their holders to the next leader.
#include <string>

#include "gtest/gtest.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

class HolderConnectionsTest : public testing::Test {
 protected:
  void Start(bool embedded) {
    for (size_t i = 0; i < 3; ++i) {
      ReplicaOptions options = world_.Options(i);
      if (embedded) options.life = "life" + std::to_string(i);
      ASSERT_TRUE(world_.Boot(i, options).ok());
    }
    leader_ = world_.Leader();
    holder_ = Connect(raft::Duration(0));
    patient_ = Connect(raft::Millis(1'000));
  }
  ReplicaHarness::Outsider* Connect(raft::Duration grace) {
    ReplicaHarness::Outsider* client = world_.Client(leader_);
    world_.Write(client, ReplicaHarness::RequestFrame(
                             1, KeepAliveRequest{.session = SessionId(1),
                                                 .grace = grace}));
    world_.Settle();
    return client;
  }
  void LosePeer(size_t offset) {
    world_.Kill((leader_ + offset) % 3);
    world_.Settle();
  }

  ReplicaHarness world_{3};
  size_t leader_ = 0;
  ReplicaHarness::Outsider* holder_ = nullptr;
  ReplicaHarness::Outsider* patient_ = nullptr;
};

TEST_F(HolderConnectionsTest, ALeaderClosesThemWhileItLacksAMajority) {
  Start(/*embedded=*/true);
  LosePeer(1);
  EXPECT_FALSE(holder_->closed);
  LosePeer(2);
  EXPECT_TRUE(holder_->closed);
  EXPECT_FALSE(patient_->closed);
  EXPECT_TRUE(Connect(raft::Duration(0))->closed);
}

TEST_F(HolderConnectionsTest, AFormerLeaderClosesThemWhenItLosesOnePeer) {
  Start(/*embedded=*/true);
  world_.replica(leader_).HandOver(ReplicaHarness::Id((leader_ + 1) % 3));
  world_.Run(raft::Millis(100));
  EXPECT_FALSE(holder_->closed);
  LosePeer(2);
  EXPECT_TRUE(holder_->closed);
  EXPECT_FALSE(Connect(raft::Duration(0))->closed);
}

TEST_F(HolderConnectionsTest, TheyStayWithoutEmbeddedNodes) {
  Start(/*embedded=*/false);
  LosePeer(1);
  LosePeer(2);
  world_.Run(raft::Millis(1'000));
  EXPECT_FALSE(holder_->closed);
}

}  // namespace
}  // namespace raregistry::registry
