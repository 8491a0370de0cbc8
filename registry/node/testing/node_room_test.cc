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
  explicit LittleMemoryTest(raft::Versions versions = {})
      : world(3, {}, versions) {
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
    std::string refusal = world.RefusalOf(id);
    if (refusal == kDiskFull) short_of = world.As<Failure>(id).short_of;
    return refusal;
  }
  std::string Add() {
    return Write(registry::Register{"r", "key" + std::to_string(names++)});
  }
  void Tell(size_t of, uint64_t bytes) {
    world.Step(leader, MemberMemory{NodeHarness::Id(of), bytes});
  }

  NodeHarness world;
  size_t leader = 0;
  SessionId session;
  Sequence sequence;
  int names = 0;
  Shortage short_of = {};  // of the last refusal with kDiskFull
};

TEST_F(LittleMemoryTest, TheSmallestVoterEndsGrowthOnly) {
  const size_t follower = (leader + 1) % 3;
  Tell((leader + 2) % 3, 1 << 30);
  Tell(follower, 20'000);
  while (names < 1'000 && Add().empty()) {
  }
  // The word that released clients know.
  EXPECT_EQ(Add(), kDiskFull);
  EXPECT_EQ(short_of, Shortage::kMemory);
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

// The state may use 100,000 bytes, and records stop growing at 90,000.
class RecordMemoryTest : public LittleMemoryTest {
 protected:
  RecordMemoryTest() : LittleMemoryTest(raft::kNewestVersions) {
    world.Run(raft::Millis(1'000));
    caller = world.Open(leader, kTtlMax);
    Tell((leader + 1) % 3, 200'000);
  }
  static SaveRecord Put(int key, size_t bytes) {
    return {"r", std::to_string(key), Revision(), std::string(bytes, 'v')};
  }
  // Saves record 0 with a receipt.
  std::string Call(size_t bytes, uint32_t slot, size_t response_bytes) {
    SaveRecord save = Put(0, bytes);
    save.calls = {
        {caller, slot, sequence, false, std::string(response_bytes, 'r')}};
    return Write(save);
  }
  // More records than fit, all in one turn.
  void SendBurst() {
    for (int key = 0; key < 200; ++key) {
      ++sequence;  // acknowledged, so that only the records need memory
      world.Ask(leader, Command{session, sequence, sequence, Put(key, 1'000)});
    }
  }
  uint64_t Counter(const std::string& name) {
    for (const auto& [counter, value] : world.node(leader).Status().counters) {
      if (counter == name) return value;
    }
    return 0;
  }

  SessionId caller;
};

TEST_F(RecordMemoryTest, RecordsLeaveAReserveForActors) {
  SendBurst();
  world.Settle();
  EXPECT_GT(world.node(leader).state().memory(), 90'000U);
  EXPECT_LT(world.node(leader).state().memory(), 92'000U);
  EXPECT_EQ(Counter("records_full"), 1U);
  EXPECT_EQ(Write(Put(0, 1'001)), kDiskFull);
  EXPECT_EQ(short_of, Shortage::kMemory);
  EXPECT_EQ(Write(ActFor{.nonce = "over-http", .what = Put(999, 1)}),
            kDiskFull);
  EXPECT_EQ(Add(), "");
  EXPECT_EQ(Call(1'000, 0, 500), "");
  EXPECT_EQ(Counter("receipts"), 1U);
  for (int key = 1; key < 5; ++key) EXPECT_EQ(Write(Put(key, 0)), "");
  EXPECT_EQ(Counter("records_full"), 0U);
  EXPECT_EQ(Write(Put(0, 1'001)), "");
}

TEST_F(RecordMemoryTest, AFullMemoryTakesOnlySavesThatNeedNoMore) {
  ASSERT_EQ(Call(1'000, 0, 10), "");
  Tell(leader, 100);
  EXPECT_EQ(Call(1'000, 0, 10), "");
  EXPECT_EQ(Call(1'000, 1, 10), kDiskFull);
  EXPECT_EQ(Call(0, 1, 10), "");
  EXPECT_EQ(Counter("records"), 0U);
}

TEST_F(RecordMemoryTest, AFullDiskTakesOnlyDeletions) {
  ASSERT_EQ(Write(Put(0, 10)), "");
  for (size_t i = 0; i < 3; ++i) world.Step(i, RoomTried{.room = Room::kShort});
  EXPECT_EQ(Write(Put(0, 10)),
            "the leader's disk is full, and it is handing over");
  world.Run(raft::Millis(100));  // The followers report that they are full too.
  EXPECT_EQ(Write(Put(0, 10)), kDiskFull);
  EXPECT_EQ(short_of, Shortage::kDisk);
  EXPECT_EQ(Write(Put(0, 0)), "");
}

TEST_F(RecordMemoryTest, AbandonedSavesStopCounting) {
  ASSERT_EQ(Write(Put(0, 1)), "");
  world.CutOff(leader);
  SendBurst();
  EXPECT_EQ(Counter("records_full"), 1U);
  world.Run(raft::Millis(5'000));
  EXPECT_EQ(Counter("records_full"), 0U);
}

}  // namespace
}  // namespace raregistry::registry
