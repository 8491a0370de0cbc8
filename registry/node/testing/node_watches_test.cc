// Watches whose history ends, because of a dropped registry or a snapshot.
#include <memory>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

// A member that remembers one dropped registry.
class DroppedWhileWatched : public testing::Test {
 protected:
  DroppedWhileWatched() {
    world_.Leader();
    world_.Run(raft::Millis(500));  // the cluster version rises
    session_ = world_.Open(0, raft::Millis(60'000));
  }
  void Do(Operation operation) {
    const CommandReply reply =
        world_.Do(0, {.session = session_,
                      .sequence = ++sequence_,
                      .operation = std::move(operation)});
    ASSERT_EQ(reply.error, Error::kOk) << raft::Describe(reply);
  }
  void DropNew(const std::string& registry) {
    Do(CreateRegistry{registry, RegistryKind::kUnique});
    Do(DropRegistry{registry});
  }
  Revision applied() { return world_.node(0).state().applied(); }
  ReadReply ChangesSince(Revision after) {
    return world_.Read(0, Changes{.registry = "jobs", .after = after});
  }

  NodeHarness world_{
      1, {.history_drops = 1}, {raft::kNewestVersion, raft::kNewestVersion}};
  SessionId session_;
  Sequence sequence_;
};

TEST_F(DroppedWhileWatched, AWatchThatIsBehindBeginsAgain) {
  Do(CreateRegistry{"jobs", RegistryKind::kUnique});
  const Revision seen = applied();
  Do(DropRegistry{"jobs"});
  EXPECT_EQ(ChangesSince(seen).error, Error::kCompacted);
  // Now the drop of "jobs" is forgotten.
  DropNew("other");
  EXPECT_EQ(ChangesSince(seen).error, Error::kCompacted);
  // A watch that has seen the drop waits for the next registry of the name.
  EXPECT_EQ(ChangesSince(applied()).error, Error::kNotFound);
  Do(CreateRegistry{"jobs", RegistryKind::kUnique});
  EXPECT_EQ(ChangesSince(seen).error, Error::kCompacted);
  EXPECT_EQ(ChangesSince(applied()).error, Error::kOk);
}

TEST(WaitingWatch, IsToldOfTheGapThatASnapshotLeaves) {
  NodeHarness world{3, {}, {raft::kNewestVersion, raft::kNewestVersion}};
  const size_t leader = world.Leader();
  const size_t follower = (leader + 1) % 3;
  world.Run(raft::Millis(500));
  const SessionId session = world.Open(leader, raft::Millis(60'000));
  Sequence sequence;
  const auto write = [&](const Operation& operation) {
    const Command command{
        .session = session, .sequence = ++sequence, .operation = operation};
    ASSERT_EQ(world.Do(leader, command).error, Error::kOk);
  };
  write(CreateRegistry{"old", RegistryKind::kUnique});
  world.Run(raft::Millis(200));
  std::vector<uint64_t> watches;
  for (const char* registry : {"old", "new"}) {
    for (const KeyRange& range : {KeyRange(), KeyRange::OfKey("k")}) {
      Changes asked{.registry = registry, .range = range};
      asked.after = world.node(follower).state().applied();
      asked.wait = raft::Millis(10'000);
      watches.push_back(world.Ask(follower, ReadRequest{asked}));
    }
  }
  world.Run(raft::Millis(100));
  world.CutOff(follower);
  write(CreateRegistry{"new", RegistryKind::kUnique});
  write(Register{"old", "k"});
  write(Register{"new", "k"});
  for (const uint64_t id : watches) ASSERT_FALSE(world.answered(id));

  const Node& source = world.node(leader);
  auto loaded = std::make_shared<LoadedState>(Limits().leases_per_check);
  loaded->state = StateMachine(source.state());
  const raft::SnapshotReceived snapshot{
      .from = NodeHarness::Id(leader),
      .snapshot = {source.state().applied(), source.raft().term()},
      .configuration = raft::Bytes(EncodeMembership(source.raft().members())),
      .version = raft::kNewestVersion};
  world.Step(follower, StateReceived{.received = snapshot, .state = loaded});
  world.Run(raft::Millis(100));
  for (const uint64_t id : watches) {
    ASSERT_TRUE(world.answered(id));
    EXPECT_EQ(world.As<ReadReply>(id).error, Error::kCompacted);
  }
}

}  // namespace
}  // namespace raregistry::registry
