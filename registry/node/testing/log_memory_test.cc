// The limit on the memory of the Raft log, at nodes whose snapshots hang.
#include <algorithm>
#include <set>
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

using raft::Millis;

class LogMemoryTest : public testing::Test {
 protected:
  static constexpr uint64_t kMemory = 200'000;

  void Start(raft::Behavior behavior = {}) {
    for (size_t i = 0; i < world.size(); ++i) {
      NodeConfig config{
          .raft = world.node(i).raft().config(),
          .cluster = raft::ClusterId(77),
          .memory = kMemory,
          .limits = {.snapshot_bytes = 4'000, .snapshot_surge_bytes = 4'000}};
      config.raft.behavior = behavior;
      config.raft.limits.append_bytes = 2'000;
      config.raft.limits.inflight_bytes = 4'000;
      config.raft.limits.uncommitted_bytes = 8'000;
      world.node(i) = Node(config, {}, world.now());
    }
    leader = world.Leader();
    first = (leader + 1) % 3;
    second = (leader + 2) % 3;
    session = world.Open(leader, Millis(60'000));
    Write(CreateRegistry{"r"});
    Write(Register{"r", "k"});
  }

  void Run(int milliseconds) {
    for (; milliseconds > 0; milliseconds -= 10) {
      for (size_t i = 0; i < world.slices().size(); ++i) {
        const raft::SnapshotName name = world.slices()[i].snapshot;
        const size_t node = name.origin.slot - size_t{1};
        if (hung.contains(node) || !written.insert(i).second) continue;
        world.Step(node, SnapshotWritten{.snapshot = name,
                                         .failed = failing.contains(node)});
      }
      world.Run(Millis(10));
    }
  }
  uint64_t Write(Operation operation) {
    const uint64_t id =
        world.Ask(leader, Command{.session = session,
                                  .sequence = ++sequence,
                                  .acknowledged = sequence - 1,
                                  .operation = std::move(operation)});
    Run(10);
    return id;
  }
  void Overwrite() {
    last = Write(UpdateValue{.registry = "r",
                             .key = "k",
                             .change = SetValue{std::string(1'000, 'v')}});
  }
  // Writes four times the memory limit. Returns false once a write waits.
  bool Load() {
    for (uint64_t bytes = 0; bytes < 4 * kMemory; bytes += 1'000) {
      if (!world.node(leader).HasRoomFor(1'000)) return false;
      Overwrite();
      if (!world.answered(last)) Run(200);
      if (!world.answered(last)) return false;
    }
    return true;
  }
  uint64_t LogBytes(size_t node) {
    const raft::Raft& raft = world.node(node).raft();
    uint64_t bytes = 0;
    for (raft::Index i = raft.base().index + 1; i <= raft.last_index(); ++i) {
      bytes += raft::EntryBytes(raft.entry(i));
    }
    return bytes;
  }

  NodeHarness world{3};
  size_t leader = 0;
  size_t first = 0;
  size_t second = 0;
  std::set<size_t> hung;     // nodes
  std::set<size_t> failing;  // nodes
  std::set<size_t> written;  // slices
  SessionId session;
  Sequence sequence;
  uint64_t last = 0;
};

TEST_F(LogMemoryTest, FollowersOfRelease17AcceptEverything) {
  Start(raft::Behavior(raft::Release::k1_7));
  hung = {first, second};
  EXPECT_TRUE(Load());
  EXPECT_GT(LogBytes(first), kMemory);
}

TEST_F(LogMemoryTest, OneLaggingFollowerSlowsNobody) {
  Start();
  hung = {first};
  EXPECT_TRUE(Load());
  EXPECT_TRUE(world.node(first).WaitsForMemory());
  EXPECT_LT(LogBytes(first), kMemory / 2);
}

TEST_F(LogMemoryTest, ALaggingMajorityDelaysOnlyWrites) {
  Start();
  hung = {first, second};
  EXPECT_FALSE(Load());
  Run(10'000);
  EXPECT_FALSE(world.answered(last));
  EXPECT_LT(LogBytes(first), kMemory / 2);
  EXPECT_EQ(world.KeepAlive(leader, session), Error::kOk);
  EXPECT_EQ(world.Read(first, Lookup{"r", "k"}).registrations.size(), 1U);
  hung = {second};
  Run(200);
  EXPECT_EQ(world.As<CommandReply>(last).error, Error::kOk);
}

TEST_F(LogMemoryTest, ALateKeepAliveDoesNotWaitForACommit) {
  Start();
  hung = {first, second};
  EXPECT_FALSE(Load());
  Run(30'000);
  EXPECT_EQ(world.KeepAlive(leader, session), Error::kOk);
}

TEST_F(LogMemoryTest, DeletionsPassWhileAllSnapshotsFail) {
  Start();
  failing = {leader, first, second};
  do {
    Overwrite();
  } while (world.answered(last) && world.RefusalOf(last).empty());
  EXPECT_EQ(world.As<Failure>(last).error, Error::kNoSpace);
  const uint64_t deletion = Write(Unregister{.registry = "r", .key = "k"});
  EXPECT_EQ(world.As<CommandReply>(deletion).error, Error::kOk);
}

TEST_F(LogMemoryTest, AFailedSnapshotIsRetriedWithoutNewEntries) {
  Start();
  failing = {first, second};
  EXPECT_FALSE(Load());
  EXPECT_LT(LogBytes(first), kMemory / 2);
  Run(1'000);
  failing.clear();
  Run(3'500);
  EXPECT_EQ(world.As<CommandReply>(last).error, Error::kOk);
}

TEST_F(LogMemoryTest, ANewLeaderCommitsItsFirstEntry) {
  Start();
  failing = {first, second};
  EXPECT_FALSE(Load());
  hung = {first, second};
  world.CutOff(leader);
  Run(1'500);
  EXPECT_EQ(world.KeepAlive(world.Leader(), session), Error::kOk);
}

TEST_F(LogMemoryTest, AMembershipChangeIsCommitted) {
  Start();
  hung = {first, second};
  EXPECT_FALSE(Load());
  // The change follows more entries than the window holds.
  for (int i = 0; i < 5; ++i) Overwrite();
  const uint64_t change = world.Ask(
      leader, ChangeMembersRequest{{{.node = NodeHarness::Id(first)}}});
  Run(1'000);
  EXPECT_EQ(world.RefusalOf(change), "");
  EXPECT_FALSE(world.node(leader).raft().changing());
  EXPECT_EQ(world.node(leader).raft().peers().size(), 1U);
}

TEST_F(LogMemoryTest, AFullLeaderHandsOver) {
  Start();
  hung = {leader};
  EXPECT_FALSE(Load());
  EXPECT_LT(LogBytes(leader), kMemory / 2);
  Run(3'500);
  EXPECT_NE(world.Leader(), leader);
}

TEST_F(LogMemoryTest, ALongLogDelaysTheLeadersSnapshot) {
  Start();
  const auto stores_piece = [this] {
    const raft::Raft& raft = world.node(leader).raft();
    Effects effects;
    world.node(first).Step(
        raft::Receive{
            NodeHarness::Id(leader),
            raft::SnapshotRequest{
                .term = raft.term(),
                .snapshot = {.last = {raft.last_index() + 1, raft.term()}}}},
        &effects);
    return std::ranges::any_of(effects, [](const Effect& effect) {
      return std::holds_alternative<raft::StoreSnapshot>(effect);
    });
  };
  // The state leaves the log little memory to borrow.
  while (world.node(leader).state().memory() < 85'000) {
    Write(Register{"r", std::to_string(last++), std::string(1'000, 'v')});
  }
  Run(1'000);
  EXPECT_TRUE(stores_piece());
  failing = {first};
  EXPECT_TRUE(Load());
  hung = {first};
  Run(3'500);
  EXPECT_TRUE(world.node(first).WaitsForMemory());
  EXPECT_FALSE(stores_piece());
  hung = failing = {};
  Run(1'000);
  EXPECT_TRUE(stores_piece());
}

}  // namespace
}  // namespace raregistry::registry
