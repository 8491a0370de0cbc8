// What a leader refuses when a member's memory is full.
#include <cstddef>
#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

class LittleMemoryTest : public testing::Test {
 protected:
  LittleMemoryTest() {
    leader = world.Leader();
    session = world.Open(leader, raft::Duration(0));
    Write(CreateRegistry{"r", RegistryKind::kUnique});
  }

  // Returns why it was refused; empty: it was not.
  std::string Write(const Operation& operation) {
    const uint64_t id = world.Ask(leader, Command{.session = session,
                                                  .sequence = ++sequence,
                                                  .acknowledged = sequence - 1,
                                                  .operation = operation});
    world.Settle();
    return world.RefusalOf(id);
  }
  std::string Add() {
    return Write(registry::Register{"r", "key" + std::to_string(names++)});
  }
  void Tell(size_t of, uint64_t bytes) {
    world.Step(leader, MemberMemory{NodeHarness::Id(of), bytes});
  }

  NodeHarness world{3};
  size_t leader = 0;
  SessionId session;
  Sequence sequence;
  int names = 0;
};

TEST_F(LittleMemoryTest, TheSmallestVoterEndsGrowthOnly) {
  const size_t follower = (leader + 1) % 3;
  Tell((leader + 2) % 3, 1 << 30);
  Tell(follower, 20'000);
  while (names < 1'000 && Add().empty()) {
  }
  // The word that released clients know.
  EXPECT_EQ(Add(), kDiskFull);
  EXPECT_GT(names, 10);
  EXPECT_LT(names, 100);
  const Node& node = world.node(leader);
  EXPECT_TRUE(node.Status().short_of_memory);
  EXPECT_EQ(node.Status().room, Room::kShort);

  EXPECT_EQ(Write(registry::Unregister{.registry = "r", .key = "key0"}), "");
  EXPECT_FALSE(node.Status().short_of_memory);
  EXPECT_EQ(Add(), "");

  // It comes back with more.
  EXPECT_EQ(Add(), kDiskFull);
  Tell(follower, 0);
  EXPECT_EQ(Add(), "");
}

TEST_F(LittleMemoryTest, TheHistoryMakesRoomForAReceivedSnapshot) {
  const size_t follower = (leader + 1) % 3;
  while (names < 20) Add();
  const Node& node = world.node(follower);
  const uint64_t used = node.state().memory() + node.history().bytes();
  const auto offer_with_memory = [&](uint64_t bytes) {
    world.Step(follower, MemberMemory{NodeHarness::Id(follower), bytes});
    const raft::Term term = node.raft().term();
    const raft::SnapshotRequest offer{
        .term = term, .snapshot = {.last = {raft::Index(1'000), term}}};
    world.Step(follower, raft::Receive{NodeHarness::Id(leader), offer});
  };
  offer_with_memory(2 * used);
  EXPECT_GT(node.history().bytes(), 0u);
  offer_with_memory(2 * used - 2);
  EXPECT_EQ(node.history().bytes(), 0u);
  EXPECT_EQ(node.history().begin(), node.state().applied());
}

// A node that is no voter may fall behind, or out.
TEST_F(LittleMemoryTest, OthersDoNotCount) {
  world.Step(leader, MemberMemory{{.slot = 9, .incarnation = 1}, 1});
  EXPECT_EQ(Add(), "");
}

}  // namespace
}  // namespace raregistry::registry
