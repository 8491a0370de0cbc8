// Nodes with little memory whose snapshots hang, so that their Raft logs grow.
#include <algorithm>
#include <set>
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

using raft::Millis;

class LongLogTest : public testing::Test {
 protected:
  static constexpr uint64_t kMemory = 200'000;
  static constexpr uint64_t kCacheBytes = 20'000;

  void Start(raft::Behavior behavior = {}) {
    for (size_t i = 0; i < world.size(); ++i) {
      NodeConfig config{
          .raft = world.node(i).raft().config(),
          .cluster = raft::ClusterId(77),
          .memory = kMemory,
          .limits = {.snapshot_bytes = 4'000, .snapshot_surge_bytes = 4'000}};
      config.limits.snapshot_copy_bytes = copy_bytes;
      config.raft.limits.cache_bytes = kCacheBytes;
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
  // The part of the Raft log that is in memory.
  uint64_t LogBytes(size_t node) {
    const raft::Raft& raft = world.node(node).raft();
    uint64_t bytes = 0;
    for (raft::Index i = raft.evicted() + 1; i <= raft.last_index(); ++i) {
      bytes += raft::EntryBytes(raft.entry(i));
    }
    return bytes;
  }

  NodeHarness world{3};
  uint64_t copy_bytes = Limits().snapshot_copy_bytes;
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

// The follower `first` pauses applying for its snapshot, which hangs.
class PausedFollowerTest : public LongLogTest {
 protected:
  PausedFollowerTest() {
    copy_bytes = 1'000;
    Start();
    for (int i = 0; i < kKeys; ++i) {
      Write(Register{"r", std::to_string(i), std::string(1'000, 'v')});
    }
    hung = {first};
    // It abandons its first snapshots soon, and waits longer for each next one.
    const Node& node = world.node(first);
    for (int i = 0; i < 2'000; ++i) {
      if (node.snapshots_abandoned() >= 3 && node.WaitsForMemory() &&
          node.raft().evicted() > node.state().applied() + 10) {
        break;
      }
      Write(UpdateValue{.registry = "r",
                        .key = std::to_string(i % kKeys),
                        .change = SetValue{std::string(1'000, 'w')}});
    }
    EXPECT_TRUE(node.WaitsForMemory());
  }
  static constexpr int kKeys = 40;
};

TEST_F(LongLogTest, AMajorityWithHungSnapshotsAcknowledgesWithinItsCache) {
  Start();
  hung = {first, second};
  EXPECT_TRUE(Load());
  EXPECT_LE(LogBytes(first), kCacheBytes + 2'000);
  EXPECT_GT(world.node(first).raft().evicted(),
            world.node(first).raft().snapshot().index);
}

TEST_F(LongLogTest, OnlyLargeCommandsAreSlowedForAMajorityWithLongLogs) {
  Start();
  hung = {first};
  EXPECT_TRUE(Load());
  Run(200);
  EXPECT_FALSE(world.node(leader).SlowsLargeCommands());
  hung = {first, second};
  EXPECT_TRUE(Load());
  Run(200);
  EXPECT_TRUE(world.node(leader).SlowsLargeCommands());
  hung.clear();
  Run(2'000);
  EXPECT_FALSE(world.node(leader).SlowsLargeCommands());
}

TEST_F(LongLogTest, GrowthIsRefusedWhileTheSnapshotsOfAMajorityFail) {
  Start();
  failing = {first, second};
  for (int i = 0; i < 2'000; ++i) {
    Overwrite();
    if (!world.RefusalOf(last).empty()) break;
  }
  EXPECT_EQ(world.As<Failure>(last).error, Error::kNoSpace);
  const uint64_t deletion = Write(Unregister{.registry = "r", .key = "k"});
  EXPECT_EQ(world.As<CommandReply>(deletion).error, Error::kOk);
}

TEST_F(LongLogTest, AFollowerCatchesUpFromTheLeadersDisk) {
  Start();
  hung = {leader};
  world.CutOff(first);
  for (int i = 0; i < 30; ++i) Overwrite();
  const raft::Raft& raft = world.node(leader).raft();
  ASSERT_GT(raft.evicted(), world.node(first).raft().last_index());
  world.HealAll();
  Run(500);
  EXPECT_EQ(world.node(first).state().applied(), raft.last_index());
  EXPECT_EQ(world.node(first).state().digest(),
            world.node(leader).state().digest());
}

TEST_F(PausedFollowerTest, KeepsAcknowledgingAndReadsItsBacklogBack) {
  const Node& paused = world.node(first);
  ASSERT_TRUE(paused.WaitsForMemory());
  EXPECT_GT(paused.raft().evicted(), paused.state().applied());
  world.CutOff(second);
  Overwrite();
  EXPECT_EQ(world.As<CommandReply>(last).error, Error::kOk);
  hung.clear();
  Run(2'000);
  EXPECT_EQ(paused.state().digest(), world.node(leader).state().digest());
}

TEST_F(PausedFollowerTest, SendsReadersElsewhere) {
  const uint64_t read = world.Ask(first, ReadRequest{Lookup{"r", "k"}});
  Run(200);
  EXPECT_NE(world.As<Failure>(read).error, Error::kOk);
}

TEST_F(PausedFollowerTest, HaltsIfItsBacklogIsUnreadable) {
  world.LoseLog(first);
  hung.clear();
  Run(2'000);
  EXPECT_TRUE(world.halted(first));
}

TEST_F(PausedFollowerTest, CostsNoSessionWhenTheLeaderFails) {
  world.CutOff(leader);
  Run(1'500);
  EXPECT_EQ(world.KeepAlive(world.Leader(), session), Error::kOk);
}

// Recordings and simulations of release 1.8 need its behavior.
class WithholdingTest : public LongLogTest {
 protected:
  static constexpr raft::Behavior k18{raft::Release::k1_8};
};

TEST_F(WithholdingTest, FollowersOfRelease17AcceptEverything) {
  Start(raft::Behavior(raft::Release::k1_7));
  hung = {first, second};
  EXPECT_TRUE(Load());
  EXPECT_GT(LogBytes(first), kMemory);
}

TEST_F(WithholdingTest, OneLaggingFollowerSlowsNobody) {
  Start(k18);
  hung = {first};
  EXPECT_TRUE(Load());
  EXPECT_TRUE(world.node(first).WaitsForMemory());
  EXPECT_LT(LogBytes(first), kMemory / 2);
}

TEST_F(WithholdingTest, ALaggingMajorityDelaysOnlyWrites) {
  Start(k18);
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

TEST_F(WithholdingTest, ALateKeepAliveDoesNotWaitForACommit) {
  Start(k18);
  hung = {first, second};
  EXPECT_FALSE(Load());
  Run(30'000);
  EXPECT_EQ(world.KeepAlive(leader, session), Error::kOk);
}

TEST_F(WithholdingTest, DeletionsPassWhileAllSnapshotsFail) {
  Start(k18);
  failing = {leader, first, second};
  do {
    Overwrite();
  } while (world.answered(last) && world.RefusalOf(last).empty());
  EXPECT_EQ(world.As<Failure>(last).error, Error::kNoSpace);
  const uint64_t deletion = Write(Unregister{.registry = "r", .key = "k"});
  EXPECT_EQ(world.As<CommandReply>(deletion).error, Error::kOk);
}

TEST_F(WithholdingTest, AFailedSnapshotIsRetriedWithoutNewEntries) {
  Start(k18);
  failing = {first, second};
  EXPECT_FALSE(Load());
  EXPECT_LT(LogBytes(first), kMemory / 2);
  Run(1'000);
  failing.clear();
  Run(3'500);
  EXPECT_EQ(world.As<CommandReply>(last).error, Error::kOk);
}

TEST_F(WithholdingTest, ANewLeaderCommitsItsFirstEntry) {
  Start(k18);
  failing = {first, second};
  EXPECT_FALSE(Load());
  hung = {first, second};
  world.CutOff(leader);
  Run(1'500);
  EXPECT_EQ(world.KeepAlive(world.Leader(), session), Error::kOk);
}

TEST_F(WithholdingTest, AMembershipChangeIsCommitted) {
  Start(k18);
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

TEST_F(WithholdingTest, AFullLeaderHandsOver) {
  Start(k18);
  hung = {leader};
  EXPECT_FALSE(Load());
  EXPECT_LT(LogBytes(leader), kMemory / 2);
  Run(3'500);
  EXPECT_NE(world.Leader(), leader);
}

TEST_F(WithholdingTest, ALongLogDelaysTheLeadersSnapshot) {
  Start(k18);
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
