// Recordings of the last turns, which begin in the middle of a member's life.
#include "registry/replica/recording.h"

#include <memory>
#include <string>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/replica/replay.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

// Three members that take snapshots often; names come, change and go.
class RecordingTest : public testing::Test {
 protected:
  RecordingTest() : world(3) {
    for (size_t i = 0; i < 3; ++i) {
      world.RecordTurnsOf(i);
      Boot(i);
    }
    Connect();
    session = Do(OpenSession{"recording-test", raft::Millis(60'000)}).session;
    EXPECT_EQ(Do(CreateRegistry{"r"}).error, Error::kOk);
  }
  void Boot(size_t i) {
    ReplicaOptions options = world.Options(i);
    options.limits.snapshot_bytes = 400'000;
    options.limits.snapshot_soonest_bytes = 400'000;
    EXPECT_TRUE(world.Boot(i, options).ok());
  }
  void Connect() {
    leader = world.Leader();
    client = world.Client(leader);
  }
  CommandReply Do(Operation operation) {
    const bool opens = std::holds_alternative<OpenSession>(operation);
    return world.Do(client,
                    Command{.session = opens ? SessionId(0) : session,
                            .sequence = Sequence(opens ? 0 : ++sequence),
                            .acknowledged = Sequence(opens ? 0 : sequence),
                            .operation = std::move(operation)});
  }
  void Work(int writes) {
    for (int i = 0; i < writes; ++i) {
      const uint64_t draw = raft::Mix(sequence);
      const std::string key = "key-" + std::to_string(draw % 50);
      if (draw % 3 == 0) {
        Do(Unregister{"r", key});
      } else {
        Do(Register{"r", key, std::string(draw % 200, 'v')});
      }
    }
  }
  // The trace of member `i`, and that it runs as it was recorded.
  std::string Save(size_t i) {
    MemoryTrace trace;
    const absl::StatusOr<SavedRecording> saved =
        SaveRecording(world.RecorderMemory(i), &world.vfs(i), "data", &trace);
    EXPECT_TRUE(saved.ok()) << saved.status();
    if (saved.ok()) {
      EXPECT_LE(saved->begin, saved->end);
    }
    return trace.file;
  }
  ReplayReport Replay(const std::string& file) {
    const absl::StatusOr<ReplayReport> report = ReplayTrace(file);
    EXPECT_TRUE(report.ok()) << report.status();
    if (!report.ok()) return {};
    EXPECT_FALSE(report->mismatch.has_value()) << report->mismatch->what;
    return *report;
  }

  ReplicaHarness world;
  size_t leader = 0;
  ReplicaHarness::Outsider* client = nullptr;
  SessionId session;
  uint64_t sequence = 0;
};

TEST_F(RecordingTest, ResumesFromACheckpoint) {
  Work(3000);
  for (size_t i = 0; i < 3; ++i) {
    const ReplayReport report = Replay(Save(i));
    EXPECT_GT(report.steps, 1000u) << "member " << i;
    EXPECT_EQ(report.digest, world.replica(i).node().state().digest());
    EXPECT_EQ(report.applied, world.replica(i).node().state().applied());
  }
}

TEST_F(RecordingTest, OutlivesTheProcess) {
  Work(500);
  const StateDigest digest = world.replica(leader).node().state().digest();
  world.Kill(leader);
  EXPECT_EQ(Replay(Save(leader)).digest, digest);
  const size_t dead = leader;
  Connect();
  Work(500);
  Boot(dead);
  world.Run(raft::Millis(1000));
  Work(100);
  EXPECT_EQ(Replay(Save(dead)).digest,
            world.replica(dead).node().state().digest());
}

TEST_F(RecordingTest, OutlivesTheSnapshotsOfAQuietNode) {
  const size_t quiet = (leader + 1) % 3;
  // Many connections would not fit into a checkpoint of this small recorder.
  ReplicaHarness::Outsider* reader = world.Client(quiet);
  for (int backups = 0; backups < 5; ++backups) {
    Work(1);
    world.Run(raft::Millis(100));
    world.Ask<ReadReply>(reader, ReadRequest{Backup{}});
    const auto& node = world.replica(quiet).node();
    ASSERT_EQ(node.raft().snapshot().index, node.state().applied());
    EXPECT_EQ(Replay(Save(quiet)).digest, node.state().digest());
    // After a restart, the oldest checkpoint needs a snapshot too.
    if (backups == 0) {
      world.Kill(quiet);
      Boot(quiet);
      world.Run(raft::Millis(200));
      reader = world.Client(quiet);
    }
  }
}

TEST_F(RecordingTest, OmitsTheBytesOfABackup) {
  for (int i = 0; i < 70; ++i) {
    Do(Register{"r", "large-" + std::to_string(i), std::string(4000, 'v')});
  }
  world.Run(raft::Millis(100));
  const raft::Time incident = world.now();
  world.Run(raft::Millis(200));
  const auto offer = world.Ask<ReadReply>(client, ReadRequest{Backup{}}).backup;
  ASSERT_TRUE(offer.has_value());
  const auto store = raft::storage::SnapshotStore::OpenToRead(
      &world.vfs(leader), "data",
      {ReplicaHarness::kCluster, ReplicaHarness::Id(leader)});
  const Backup next{.snapshot = offer->snapshot.last,
                    .at = (*store->Read(offer->snapshot.last.index))->cursor()};
  for (int i = 0; i < 3; ++i) {
    const auto piece = world.Ask<ReadReply>(client, ReadRequest{next}).backup;
    ASSERT_TRUE(piece.has_value() && !piece->slices.empty());
  }
  MemoryTrace trace;
  const auto saved = SaveRecording(world.RecorderMemory(leader),
                                   &world.vfs(leader), "data", &trace);
  ASSERT_TRUE(saved.ok()) << saved.status();
  EXPECT_LE(saved->begin, incident);
  EXPECT_EQ(saved->end, world.now());
  Replay(trace.file);
}

TEST_F(RecordingTest, OmitsTheFramesThatWaitForASlowPeer) {
  const size_t slow = (leader + 1) % 3;
  world.Kill(slow);
  world.Run(raft::Millis(2'000));
  for (int i = 0; i < 70; ++i) {
    Do(Register{"r", "large-" + std::to_string(i), std::string(4000, 'v')});
  }
  world.peer_bytes_per_second = 100'000;
  Boot(slow);
  const auto held_bytes = [](const Replica& replica) {
    uint64_t bytes = 0;
    for (const auto& [id, output] : replica.peer_outputs()) {
      bytes += output.held_bytes();
    }
    return bytes;
  };
  world.Run(raft::Millis(500));
  // These requests overwrite all earlier checkpoints.
  for (int i = 0; i < 3'000; ++i) {
    world.Ask<StatusReply>(client, StatusRequest{});
  }
  world.Run(raft::Millis(4'000));
  const std::string file = Save(leader);
  const std::unique_ptr<TraceRun> run = TraceRun::Begin(file).value();
  EXPECT_GT(held_bytes(run->replica()), kRecorderBytesMin / 8);
  while (run->Turn()) {
  }
  EXPECT_FALSE(run->diverged());
  EXPECT_FALSE(run->Report().ends_early);
  EXPECT_EQ(held_bytes(run->replica()), 0U);
}

TEST_F(RecordingTest, BeginsOnceALongRecoveredLogIsCommitted) {
  Work(500);
  const size_t follower = (leader + 1) % 3;
  world.Kill(follower);
  Boot(follower);
  world.Turn(follower);
  EXPECT_TRUE(
      absl::IsNotFound(ReadLastTurns(world.RecorderMemory(follower)).status()));
  world.Run(raft::Millis(200));
  EXPECT_EQ(Replay(Save(follower)).digest,
            world.replica(leader).node().state().digest());
}

TEST_F(RecordingTest, CanBeWrittenAfterTheNodeHasDeletedItsFiles) {
  const auto snapshot = [this] {
    Work(50);
    world.Ask<ReadReply>(client, ReadRequest{Backup{}});
  };
  snapshot();
  snapshot();
  const std::string expected = Save(leader);
  const std::string memory(world.RecorderMemory(leader));
  const LastTurns turns = *ReadLastTurns(memory);
  const auto prefix = RecordingPrefix::Open(turns, &world.vfs(leader), "data");
  ASSERT_TRUE(prefix.ok()) << prefix.status();
  for (int i = 0; i < 3; ++i) snapshot();
  MemoryTrace trace;
  EXPECT_FALSE(SaveRecording(memory, &world.vfs(leader), "data", &trace).ok());
  const absl::StatusOr<SavedRecording> saved = (*prefix)->Write(&trace);
  ASSERT_TRUE(saved.ok()) << saved.status();
  for (size_t i = saved->first_part; i < turns.parts.size(); ++i) {
    AppendRecords(turns.parts[i], &trace);
  }
  EXPECT_TRUE(trace.file == expected);
}

TEST_F(RecordingTest, SaysThatItEndsEarly) {
  EXPECT_FALSE(Replay(Save(leader)).ends_early);
  // No checkpoint is possible while the disk is busy.
  world.disk(leader).held = true;
  for (int i = 0; i < 70; ++i) {
    Do(Register{"r", "large-" + std::to_string(i), std::string(4000, 'v')});
  }
  EXPECT_TRUE(Replay(Save(leader)).ends_early);
}

struct RecorderHost : Recorder::Host {
  std::span<char> TakeBlock() override {
    return {reinterpret_cast<char*>(memory.data()), kRecorderBytesMin};
  }
  const char* PartInUse() const override { return in_use; }

  std::vector<uint64_t> memory = std::vector<uint64_t>(kRecorderBytesMin / 8);
  const char* in_use = nullptr;
};

TEST(Recorder, KeepsItsOnlyCheckpoint) {
  RecorderHost host;
  Recorder recorder(&host);
  recorder.Append("header");
  recorder.AppendCheckpoint(raft::Time(1), "checkpoint");
  for (int i = 0; i < 1000; ++i) recorder.Append(std::string(1000, 'a'));
  std::string_view oldest = recorder.last_turns()->parts.front();
  EXPECT_EQ(TakeRecord(&oldest), "checkpoint");
  EXPECT_GT(recorder.checkpoint_bytes(0), 0U);
}

TEST(Recorder, DoesNotOverwriteWhatIsBeingCopied) {
  RecorderHost host;
  Recorder recorder(&host);
  const auto record = [&recorder](char byte) {
    for (int i = 0; i < 1000; ++i) {
      recorder.Append(std::string(1000, byte));
      if (recorder.checkpoint_bytes(0) == 0) continue;
      recorder.AppendCheckpoint(raft::Time(1), "checkpoint");
    }
  };
  record('a');
  const std::vector<std::string_view> parts = recorder.last_turns()->parts;
  const std::vector<std::string> before(parts.begin(), parts.end());
  host.in_use = parts[2].data();
  record('b');
  for (size_t i = 0; i < parts.size(); ++i) {
    EXPECT_EQ(parts[i] == before[i], i >= 2) << i;
  }
  host.in_use = nullptr;
  record('b');
  EXPECT_GT(recorder.kept().bytes, 0U);
}

// The node restarts long before one process has made enough syncs.
TEST(SmallWrites, LeadToSnapshotsAcrossRestarts) {
  ReplicaHarness world(1);
  world.TraceFrom(0);
  for (int life = 1; life <= 3; ++life) {
    ReplicaOptions options = world.Options(0);
    options.limits.snapshot_syncs = 100;
    world.trace(0).file.clear();
    ASSERT_TRUE(world.Boot(0, options).ok());
    ReplicaHarness::Outsider* client = world.Client(world.Leader());
    for (int i = 0; i < 40; ++i) {
      const std::string name = "small-write-" + std::to_string(100 * life + i);
      world.Do(client, {.operation = OpenSession{name, raft::Millis(60'000)}});
    }
    EXPECT_EQ(world.Counter(0, "snapshots_taken"), life == 3 ? 1U : 0U);
    EXPECT_FALSE(ReplayTrace(world.trace(0).file)->mismatch.has_value());
    world.Kill(0);
  }
}

TEST_F(RecordingTest, ATailOfZerosIsCutOff) {
  Work(10);
  EXPECT_EQ(Replay(Save(leader) + std::string(4096, '\0')).cut_off_bytes,
            4096U);
}

// The bytes of a checkpoint follow the declarations in the source.
TEST_F(RecordingTest, OfAnotherBuildSaysSo) {
  Work(10);
  const std::string file = Save(leader);
  std::string other;
  TraceReader reader(file);
  wire::TraceRecord record;
  while (*reader.Next(&record)) {
    if (record.has_checkpoint()) {
      record.mutable_checkpoint()->mutable_fields()->append("more");
    }
    AppendTraceRecord(record.SerializeAsString(), &other);
  }
  const absl::StatusOr<ReplayReport> report = ReplayTrace(other);
  EXPECT_TRUE(absl::IsDataLoss(report.status())) << report.status();
}

TEST_F(RecordingTest, TellsWhatItCannotDo) {
  MemoryTrace trace;
  EXPECT_TRUE(absl::IsDataLoss(
      SaveRecording("", &world.vfs(0), "data", &trace).status()));
  EXPECT_TRUE(absl::IsNotFound(
      SaveRecording(world.RecorderMemory(0), &world.vfs(0), "other", &trace)
          .status()));
}

}  // namespace
}  // namespace raregistry::registry
