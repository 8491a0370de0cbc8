// Replays of recordings whose checkpoint omits the watch history.
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "registry/replica/recording.h"
#include "registry/replica/replay.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

class SkippedWatchesTest : public testing::Test {
 protected:
  // The registry "old" changes only before the snapshot and the checkpoint.
  void Start(bool long_history = true) {
    world.RecordTurnsOf(0);
    ReplicaOptions options = world.Options(0);
    options.limits.snapshot_bytes = long_history ? 300'000 : 500;
    options.limits.snapshot_soonest_bytes = options.limits.snapshot_bytes;
    options.client_queue_bytes_max = 100'000;
    ASSERT_TRUE(world.Boot(0, options).ok());
    client = world.Client(world.Leader());
    session =
        world.Do(client, {.operation = OpenSession{"skipped-watches", kWait}})
            .session;
    Do(CreateRegistry{"old"});
    Do(CreateRegistry{"busy"});
    before_changes = applied();
    for (int i = 0; i < 3; ++i) Put("old", long_history ? 10'000 : 10);
    for (int i = 0; i < (long_history ? 550 : 1); ++i) Put("busy", 1000);
    world.Run(raft::Millis(100));
    ASSERT_GT(world.replica(0).node().raft().snapshot().index, before_changes);
    OverwriteRecording();
  }
  // Makes the recording begin after this moment. No time passes.
  void OverwriteRecording() {
    for (int i = 0; i < 250; ++i) {
      world.Write(world.Client(0), std::string(1000, 'x'));
    }
  }
  void Do(Operation operation) {
    const Sequence next(++sequence);
    EXPECT_EQ(world
                  .Do(client, {.session = session,
                               .sequence = next,
                               .acknowledged = next,
                               .operation = std::move(operation)})
                  .error,
              Error::kOk);
  }
  void Put(const std::string& registry, size_t bytes) {
    Do(Register{registry, std::to_string(sequence), std::string(bytes, 'v')});
    world.Run(raft::Millis(1));
  }
  Revision applied() { return world.replica(0).node().state().applied(); }
  ReplicaHarness::Outsider* Watch(const std::string& registry, Revision after) {
    ReplicaHarness::Outsider* watcher = world.Client(0);
    const Changes asked{.registry = registry, .after = after, .wait = kWait};
    world.Write(watcher, ReplicaHarness::RequestFrame(
                             1, ReadRequest{.operation = asked}));
    world.Settle();
    return watcher;
  }
  void WatchOldChanges() {
    ReplicaHarness::Outsider* watcher = Watch("old", before_changes);
    world.Run(raft::Millis(20));
    EXPECT_EQ(ReplicaHarness::TakeResponses(watcher).size(), 1U);
  }

  // Replays the recording, in which the last turn that has effects is changed
  // to have `more_effects` more.
  ReplayReport Replay(int more_effects = 0) {
    MemoryTrace trace;
    const absl::StatusOr<SavedRecording> saved =
        SaveRecording(world.RecorderMemory(0), &world.vfs(0), "data", &trace);
    EXPECT_TRUE(saved.ok()) << saved.status();
    size_t last = 0;
    wire::TraceRecord record;
    for (TraceReader reader(trace.file); *reader.Next(&record);) {
      if (record.turn().effects() > 0) last = reader.offset();
    }
    std::string file;
    for (TraceReader reader(trace.file); *reader.Next(&record);) {
      if (reader.offset() == last) {
        record.mutable_turn()->set_effects(record.turn().effects() +
                                           more_effects);
      }
      AppendTraceRecord(record.SerializeAsString(), &file);
    }
    const absl::StatusOr<ReplayReport> report = ReplayTrace(file);
    EXPECT_TRUE(report.ok()) << report.status();
    return report.value_or(ReplayReport());
  }
  void ExpectReplaysToTheEnd(uint64_t skipped) {
    const ReplayReport report = Replay();
    EXPECT_FALSE(report.mismatch.has_value()) << report.mismatch->what;
    EXPECT_EQ(report.watches_skipped, skipped);
    EXPECT_EQ(report.digest, world.replica(0).node().state().digest());
  }

  static constexpr raft::Duration kWait = raft::Millis(30'000);
  ReplicaHarness world{1};
  ReplicaHarness::Outsider* client = nullptr;
  SessionId session;
  uint64_t sequence = 0;
  Revision before_changes;
};

TEST_F(SkippedWatchesTest, SkipsOnlyTheWatchThatReadsOmittedChanges) {
  Start();
  Watch("old", applied());
  Watch("busy", applied() - 3);
  WatchOldChanges();
  world.Run(raft::Millis(200));
  // Only the replay still has the old watch, and responds to it now.
  Put("old", 10);
  world.Run(raft::Millis(200));
  ExpectReplaysToTheEnd(/*skipped=*/1);
}

TEST_F(SkippedWatchesTest, SkipsNothingIfTheCheckpointHasTheHistory) {
  Start(/*long_history=*/false);
  WatchOldChanges();
  ExpectReplaysToTheEnd(/*skipped=*/0);
  EXPECT_TRUE(Replay(/*more_effects=*/-1).mismatch.has_value());
}

TEST_F(SkippedWatchesTest, ChecksOtherEffectsWhileAWatchIsSkipped) {
  Start();
  WatchOldChanges();
  Put("busy", 10);
  ExpectReplaysToTheEnd(/*skipped=*/1);
  EXPECT_TRUE(Replay(/*more_effects=*/1).mismatch.has_value());
  EXPECT_TRUE(Replay(/*more_effects=*/-1).mismatch.has_value());
}

TEST_F(SkippedWatchesTest, ChecksTheResponsesToLaterWatches) {
  Start();
  WatchOldChanges();
  world.Run(raft::Millis(200));
  Watch("busy", applied() - 3);
  world.Run(raft::Millis(20));
  ExpectReplaysToTheEnd(/*skipped=*/1);
  EXPECT_TRUE(Replay(/*more_effects=*/-1).mismatch.has_value());
}

TEST_F(SkippedWatchesTest, SkipsAWatchThatTheCheckpointHolds) {
  Start();
  Watch("old", before_changes);
  Watch("old", applied());
  OverwriteRecording();  // The first watch is still collecting changes.
  world.Run(raft::Millis(20));
  ExpectReplaysToTheEnd(/*skipped=*/1);
}

TEST_F(SkippedWatchesTest, PassesOverTheSendsOfASkippedResponse) {
  Start();
  world.Clog(Watch("old", before_changes + 2)->id, true);
  world.Run(raft::Millis(200));
  for (int i = 0; i < 3; ++i) Put("busy", 10);
  ExpectReplaysToTheEnd(/*skipped=*/1);
}

TEST_F(SkippedWatchesTest, ExplainsAMismatchAfterAClientWasHeldBack) {
  Start();
  ReplicaHarness::Outsider* watcher = Watch("old", before_changes);
  world.Clog(watcher->id, true);
  world.Run(raft::Millis(200));
  const Changes asked{.registry = "busy", .after = applied() - 1};
  world.Write(watcher,
              ReplicaHarness::RequestFrame(2, ReadRequest{.operation = asked}));
  world.Settle();
  const ReplayReport report = Replay();
  EXPECT_TRUE(report.mismatch.has_value());
  EXPECT_TRUE(report.congested);
}

// The node polls a client's queue at the start of a turn, and the recording
// omits the result 0. That send precedes a checkpoint of the same turn.
TEST_F(SkippedWatchesTest, APollDoesNotPassTheCheckpointOfItsTurn) {
  Start();
  for (int round = 0; round < 5; ++round) {
    ReplicaHarness::Outsider* reader = Watch("busy", applied() - 5);
    world.Clog(reader->id, true);
    world.Run(raft::Millis(20));
    const Changes idle{
        .registry = "busy", .after = applied(), .wait = raft::Millis(1)};
    for (uint64_t id = 2; id < 800; id += 2) {
      world.Clog(reader->id, true);
      world.Write(
          reader,
          ReplicaHarness::RequestFrame(
              id, ReadRequest{.operation = Changes{.registry = "busy",
                                                   .after = applied()}}) +
              ReplicaHarness::RequestFrame(id + 1,
                                           ReadRequest{.operation = idle}));
      world.Settle();
      world.Clog(reader->id, false);
      world.Run(raft::Millis(1));
    }
    ExpectReplaysToTheEnd(/*skipped=*/0);
  }
}

}  // namespace
}  // namespace raregistry::registry
