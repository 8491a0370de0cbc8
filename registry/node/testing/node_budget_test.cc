// What a node does when a turn's budget, or a limit on memory, is used up.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

class BudgetedNode : public NodeHarness {
 public:
  explicit BudgetedNode(const Limits& limits,
                        raft::Versions versions = raft::kNewestVersions)
      : NodeHarness(1, limits, versions) {
    Leader();
    Run(raft::Millis(500));  // the cluster version rises
    session_ = Open(0, kTtlMax);
    Write(CreateRegistry{"r"});
    Write(CreateRegistry{"other"});
  }
  Command Next(Operation operation) {
    ++sequence_;
    return {session_, sequence_, sequence_, std::move(operation)};
  }
  CommandReply Write(Operation operation) {
    return Do(0, Next(std::move(operation)));
  }
  uint64_t AskAs(uint64_t connection, RequestBody body) {
    Step(0, ClientReceived{ConnectionId(connection), {++id_, std::move(body)}});
    return id_;
  }
  uint64_t Watch(uint64_t connection, const std::string& registry) {
    return AskAs(connection, ReadRequest{Changes{.registry = registry,
                                                 .after = state().applied(),
                                                 .wait = kChangesWaitMax}});
  }
  // Returns the number of turns.
  int FlushUntil(uint64_t request) {
    int turns = 0;
    for (; !answered(request) && turns < 10'000; ++turns) Flush(0);
    return turns;
  }
  const StateMachine& state() { return node(0).state(); }
  SessionId session() const { return session_; }

 private:
  SessionId session_;
  Sequence sequence_;
  uint64_t id_ = 1'000'000;
};

TEST(NodeBudget, ManyWatchesOfABusyRegistryDoNotDelayAnother) {
  BudgetedNode world({});
  std::vector<uint64_t> busy(900);
  for (uint64_t& request : busy) request = world.Watch(1, "r");
  const uint64_t quiet = world.Watch(2, "other");
  world.Run(raft::Millis(100));
  world.Write(Register{"r", "k", std::string(20'000, 'v')});
  world.Write(Register{"other", "k", "v"});
  EXPECT_LE(world.FlushUntil(quiet), 3);
  EXPECT_GT(world.node(0).watchers(), 800u);
  for (const uint64_t request : busy) {
    world.FlushUntil(request);
    EXPECT_EQ(world.As<ReadReply>(request).changes.size(), 1u);
  }
}

TEST(NodeBudget, TheClientWithTooManyWatchesIsToldAndOthersAreServed) {
  BudgetedNode world({.watchers = 1'000});
  for (int i = 0; i < 1'000; ++i) world.Watch(1, "r");
  EXPECT_EQ(world.RefusalOf(world.Watch(1, "r")),
            "too many watches: a node holds at most 1000");
  EXPECT_FALSE(world.answered(world.Watch(2, "r")));
  EXPECT_EQ(world.node(0).watches_refused(), 1u);
  // Clients with many watches leave a part of the reserve.
  for (int i = 0; i < 250; ++i) world.Watch(3, "r");
  EXPECT_EQ(world.RefusalOf(world.Watch(3, "r")), kOverloaded);
  EXPECT_FALSE(world.answered(world.Watch(4, "r")));
}

TEST(NodeBudget, OnlyLargeChangesWaitForOtherClientsToRead) {
  BudgetedNode world({});
  const uint64_t large = world.Watch(1, "r");
  const uint64_t small = world.Watch(2, "other");
  world.Run(raft::Millis(100));
  world.Step(0, OutputFull{ConnectionId(), true});
  world.Write(Register{"r", "k", std::string(20'000, 'v')});
  world.Write(Register{"other", "k", "v"});
  EXPECT_LE(world.FlushUntil(small), 1);
  EXPECT_FALSE(world.answered(large));
  EXPECT_GT(world.node(0).NextDeadline(), world.now());
  world.Step(0, OutputFull{ConnectionId(), false});
  EXPECT_EQ(world.FlushUntil(large), 1);
  EXPECT_EQ(world.As<ReadReply>(large).changes.size(), 1u);
}

TEST(NodeBudget, AFloodOfReadsInOneTurnLeavesRoomForAnotherClient) {
  BudgetedNode world({.waiting_reads = 200});
  uint64_t last = 0;
  for (int i = 0; i < 400; ++i) last = world.AskAs(1, ReadRequest{Count{"r"}});
  EXPECT_EQ(world.RefusalOf(last), kOverloaded);
  const uint64_t other = world.AskAs(2, ReadRequest{Count{"r"}});
  world.FlushUntil(other);
  EXPECT_EQ(world.As<ReadReply>(other).error, Error::kOk);
}

TEST(NodeBudget, LargeReadsDelayNeitherSmallOnesNorKeepAlives) {
  BudgetedNode world({.waiting_reads = 200});
  world.Write(Register{"r", "large", std::string(60'000, 'v')});
  world.Write(Register{"r", "small", "v"});
  std::vector<uint64_t> large(200);
  for (uint64_t i = 0; i < large.size(); ++i) {
    large[i] = world.AskAs(10 + i, ReadRequest{Lookup{"r", "large"}});
  }
  EXPECT_EQ(world.FlushUntil(world.AskAs(1, KeepAliveRequest{world.session()})),
            1);
  EXPECT_EQ(world.FlushUntil(world.AskAs(1, ReadRequest{Lookup{"r", "small"}})),
            1);
  // Only large reads wait while the clients have much to read.
  world.Step(0, OutputFull{ConnectionId(), true});
  EXPECT_EQ(world.FlushUntil(world.AskAs(1, ReadRequest{Lookup{"r", "small"}})),
            1);
  EXPECT_GT(world.node(0).NextDeadline(), world.now());
  EXPECT_GT(world.node(0).load().reads, 150u);
  world.Step(0, OutputFull{ConnectionId(), false});
  for (const uint64_t request : large) {
    world.FlushUntil(request);
    EXPECT_EQ(world.As<ReadReply>(request).registrations.size(), 1u);
  }
}

// Its caller would be forgotten, and the read would count as anonymous.
TEST(NodeBudget, TheQueuedReadsOfAClosedConnectionAreDropped) {
  BudgetedNode world({.work_per_turn = 1});
  for (int i = 0; i < 10; ++i) world.AskAs(1, ReadRequest{Count{"r"}});
  world.Flush(0);
  EXPECT_GT(world.node(0).load().reads, 0u);
  world.Step(0, ClientClosed{ConnectionId(1)});
  EXPECT_EQ(world.node(0).load().reads, 0u);
}

TEST(NodeBudget, WritesWaitForASnapshotButNotForever) {
  BudgetedNode world({.snapshot_copy_bytes = 100'000});
  const auto save = [&](int i, char content) {
    return world.Next(SaveRecord{"r", std::to_string(i), Revision(),
                                 std::string(60'000, content)});
  };
  for (int i = 0; i < 10; ++i) world.Do(0, save(i, 'a'));
  world.Ask(0, ReadRequest{Backup{}});
  world.Settle();
  ASSERT_TRUE(world.state().snapshotting());
  uint64_t last = 0;
  for (int i = 0; i < 10; ++i) last = world.Ask(0, save(i, 'b'));
  world.Run(raft::Millis(200));  // no slice is written
  EXPECT_FALSE(world.answered(last));
  EXPECT_LT(world.state().snapshot_backlog(), 170'000u);
  EXPECT_GT(world.node(0).NextDeadline(), world.now());
  world.Run(raft::Millis(200));
  EXPECT_EQ(world.As<CommandReply>(last).error, Error::kOk);
  EXPECT_EQ(world.node(0).snapshots_abandoned(), 1u);
}

// A backup waits, while a client overwrites large records whenever Intake
// would let it.
class SlowSnapshotTest : public testing::Test {
 protected:
  SlowSnapshotTest() {
    for (int i = 0; i < kRecords; ++i) world_.Do(0, NextSave());
    backup_ = world_.Ask(0, ReadRequest{Backup{}});
    world_.Settle();
  }
  Command NextSave() {
    const int number = saves_++;
    return world_.Next(
        SaveRecord{"r", std::to_string(number % kRecords), Revision(),
                   std::string(20'000, 'v') + std::to_string(number)});
  }
  void WriteFor(int milliseconds) {
    for (int passed = 0; passed < milliseconds; passed += 20) {
      if (leader().HasRoomFor(100) && leader().load().commands == 0) {
        world_.Ask(0, NextSave());
      }
      world_.Run(raft::Millis(20));
    }
  }
  void AbandonTwice() {
    for (int i = 0; i < 500 && leader().snapshots_abandoned() < 2; ++i) {
      WriteFor(20);
    }
  }
  const Node& leader() { return world_.node(0); }

  static constexpr int kRecords = 20;
  BudgetedNode world_{{.snapshot_copy_bytes = 100'000}};
  int saves_ = 0;
  uint64_t backup_ = 0;
};

TEST_F(SlowSnapshotTest, TheThirdAttemptOutlastsStallsAndAnswersKeepAlives) {
  AbandonTwice();
  for (int slice = 0; leader().raft().snapshot() == raft::EntryId(); ++slice) {
    ASSERT_LT(slice, 100);
    WriteFor(slice % 8 == 0 ? 1'500 : 60);
    ASSERT_EQ(leader().snapshots_abandoned(), 2u);
    EXPECT_EQ(world_.KeepAlive(0, world_.session()), Error::kOk);
    world_.Step(0, SnapshotWritten{world_.slices().back().snapshot});
  }
  EXPECT_TRUE(leader().HasRoomFor(100));
}

TEST_F(SlowSnapshotTest, AHungDiskFailsTheBackupAndWritesContinue) {
  AbandonTwice();
  WriteFor(2'000);
  EXPECT_FALSE(world_.answered(backup_));
  EXPECT_LE(leader().NextDeadline(), world_.now() + raft::Millis(500));
  WriteFor(2'000);
  const auto reply = world_.As<ReadReply>(backup_);
  EXPECT_EQ(reply.error, Error::kUnavailable);
  EXPECT_TRUE(reply.detail.starts_with("the disk is too slow"));
  EXPECT_FALSE(world_.state().snapshotting());
  EXPECT_TRUE(leader().HasRoomFor(100));
}

TEST(NodeBudget, ALargeProcessIsFreedInStepsAndMayRegisterMeanwhile) {
  BudgetedNode world({.work_per_turn = 80'000});
  for (int i = 0; i < 200; ++i) {
    world.Write(Register{"r", std::to_string(i), ""});
  }
  world.Write(Register{"r", "kept", "", /*process=*/1});
  world.Write(Claim{"r", "99", "", /*process=*/2});
  EXPECT_EQ(world.Write(EndProcess{}).removed, 200u);
  ASSERT_TRUE(world.state().freeing());
  const Revision token = world.Write(Register{"r", "98", "again"}).revision;
  EXPECT_EQ(world.state().digest(), world.state().RecomputeDigest());
  while (world.state().freeing()) world.Flush(0);
  const ReadReply left = world.state().Read(List{"r"});
  ASSERT_EQ(left.keys, (std::vector<std::string>{"98", "99", "kept"}));
  EXPECT_EQ(left.registrations[0].revision, token);
  EXPECT_EQ(left.registrations[1].pid.local, 2u);
}

// Release 1.4 would read the entry differently from release 1.3.
TEST(NodeBudget, ALargeEndDoesNotDelayASmallEndInAnotherRegistry) {
  BudgetedNode world({.work_per_turn = 200'000});
  for (int i = 0; i < 500; ++i) {
    world.Write(Register{"r", std::to_string(i), ""});
  }
  const SessionId holder = world.Open(0, kTtlMax);
  world.Do(0, {holder, Sequence(1), Sequence(), Register{"other", "lock", ""}});
  const uint64_t waiter = world.Watch(2, "other");
  world.Run(raft::Millis(100));
  world.Write(EndSession{});
  world.Do(0, {holder, Sequence(2), Sequence(), EndSession{}});
  EXPECT_LE(world.FlushUntil(waiter), 2);
  EXPECT_EQ(world.As<ReadReply>(waiter).changes.size(), 1u);
  EXPECT_TRUE(world.state().freeing());
}

TEST(NodeBudget, AReadThatWasFreshEnoughMayWaitForItsTurn) {
  BudgetedNode world({});
  world.FlushUntil(world.AskAs(1, ReadRequest{Count{"r"}}));
  world.Step(0, OutputFull{ConnectionId(1), true});
  const uint64_t read =
      world.AskAs(1, ReadRequest{Count{"r"}, {.max_age = raft::Millis(20)}});
  world.Run(raft::Millis(100));
  ASSERT_FALSE(world.answered(read));
  world.Step(0, OutputFull{ConnectionId(1), false});
  world.FlushUntil(read);
  EXPECT_LE(world.As<ReadReply>(read).age, raft::Millis(20));
}

TEST(NodeVersions, AFieldOfALaterVersionNeverEntersTheLog) {
  BudgetedNode world({}, {raft::kNewestVersion, raft::Version(4)});
  const std::string empty_send("\xda\x01\x00", 3);
  const std::string plain = EncodeCommand(world.Next(Register{"r", "k", "v"}));
  const uint64_t last =
      world.Ask(0, CommandRequest{raft::Bytes(plain + empty_send)});
  const uint64_t first =
      world.Ask(0, CommandRequest{raft::Bytes(empty_send + plain)});
  world.Settle();
  EXPECT_NE(world.As<Failure>(last).error, Error::kOk);
  const Revision index = world.As<CommandReply>(first).revision;
  EXPECT_EQ(world.node(0).raft().entry(index).payload.view(), plain);
}

}  // namespace
}  // namespace raregistry::registry
