// Tests recovering a cluster of three from its last surviving disk, or from a
// backup.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/snapshot_reader.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/protocol/members.h"
#include "registry/recovery/backup_file.h"
#include "registry/recovery/survivor.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

using Outsider = ReplicaHarness::Outsider;

constexpr raft::DiskId kNewDisk{77};
constexpr uint64_t kNow = 1'800'000'000;

class RecoveryTest : public testing::Test {
 protected:
  RecoveryTest() : world(3) {
    world.BootAll();
    leader = world.Leader();
    Outsider* client = world.Client(leader);
    permanent = Open(client, "permanent", raft::Duration(0));
    Open(client, "a shorter one", raft::Millis(9'000));
    leased = Open(client, "of a program", raft::Millis(10'000));
    Open(client, "shorter too", raft::Millis(9'000));
    Do(client, permanent, 1, CreateRegistry{.registry = "r"});
    Do(client, permanent, 2, Register{.registry = "r", .key = "stays"});
    Do(client, permanent, 3,
       SaveRecord{.registry = "r",
                  .key = "saved",
                  .value = "state",
                  .calls = {{.session = leased}}});
    last = Do(client, leased, 1, Register{.registry = "r", .key = "leased"});
    world.Run(raft::Millis(500));  // the followers have it too
  }

  SessionId Open(Outsider* client, const std::string& nonce,
                 raft::Duration ttl) {
    return world.Do(client, Command{.operation = OpenSession{nonce, ttl}})
        .session;
  }
  Revision Do(Outsider* client, SessionId session, uint64_t sequence,
              Operation operation) {
    const CommandReply reply =
        world.Do(client, Command{.session = session,
                                 .sequence = Sequence(sequence),
                                 .operation = std::move(operation)});
    EXPECT_EQ(reply.error, Error::kOk);
    return reply.revision;
  }
  void KillAll() {
    for (size_t i = 0; i < 3; ++i) world.Kill(i);
  }
  NewCluster Next(size_t i) const {
    return {
        .disk = kNewDisk,
        .unix_seconds = kNow,
        .contact = "peer" + std::to_string(i) + "/client" + std::to_string(i)};
  }
  Survivor Read(size_t i) {
    absl::StatusOr<Survivor> survivor = ReadSurvivor(&world.vfs(i), "data");
    EXPECT_TRUE(survivor.ok()) << survivor.status();
    return *std::move(survivor);
  }
  static size_t Holders(const StateMachine& state, const std::string& key) {
    return state.Read(Lookup{"r", key}).registrations.size();
  }
  // The first member serves alone, has what is permanent, and nothing that it
  // gives out was given out before.
  void ExpectServes(size_t i) {
    ASSERT_EQ(world.Leader(), i);
    Outsider* client = world.Client(i);
    const auto lookup = [&](const std::string& key) {
      return world.Ask<ReadReply>(client, ReadRequest{Lookup{"r", key}});
    };
    EXPECT_EQ(lookup("stays").registrations.size(), 1u);
    EXPECT_TRUE(lookup("leased").registrations.empty());
    const auto records =
        world.Ask<ReadReply>(client, ReadRequest{ListRecords{"r"}});
    EXPECT_EQ(records.registrations.at(0).value, Value("state"));
    EXPECT_EQ(world.replica(i).node().state().records().receipt_bytes(), 0U);
    EXPECT_EQ(world.Ask<KeepAliveReply>(client, KeepAliveRequest{leased}).error,
              Error::kSessionExpired);
    const SessionId next = Open(client, "next run", raft::Millis(10'000));
    EXPECT_GT(next.value(), last.value() + (uint64_t{1} << 39));
    EXPECT_LT(next.value(), uint64_t{1} << 53);
    Do(client, next, 1, Register{.registry = "r", .key = "leased"});
  }

  ReplicaHarness world;
  size_t leader = 0;
  SessionId permanent;
  SessionId leased;
  Revision last;
};

TEST_F(RecoveryTest, OneDiskTellsWhatItKnows) {
  const StateDigest digest = world.replica(leader).node().state().digest();
  KillAll();
  for (size_t i = 0; i < 3; ++i) {
    const size_t used = world.vfs(i).used();
    const Survivor survivor = Read(i);
    EXPECT_EQ(survivor.identity.node, ReplicaHarness::Id(i));
    EXPECT_GE(survivor.last.index, last);
    EXPECT_EQ(survivor.state.digest(), digest);
    EXPECT_EQ(Holders(survivor.state, "leased"), 1u);
    EXPECT_EQ(LongestLease(survivor.state), raft::Millis(10'000));
    EXPECT_EQ(world.vfs(i).used(), used);
  }
}

TEST_F(RecoveryTest, AClusterRecoversFromOneDisk) {
  KillAll();
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), Next(0)).ok());
  ASSERT_TRUE(world.Boot(0).ok());
  ExpectServes(0);
  world.Kill(0);
  ASSERT_TRUE(world.Boot(0).ok());
  EXPECT_EQ(world.Leader(), 0u);
}

TEST_F(RecoveryTest, ARolledBackDiskServesOnlyAfterARecovery) {
  KillAll();
  ASSERT_TRUE(raft::storage::RecordRollback(&world.vfs(0), "data").ok());
  EXPECT_TRUE(absl::IsDataLoss(world.Boot(0)));
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), Next(0)).ok());
  ASSERT_TRUE(world.Boot(0).ok());
  ExpectServes(0);
}

// From the wrong disk first, then from the right one.
TEST_F(RecoveryTest, ASecondRecoveryGivesOutOtherNumbers) {
  KillAll();
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), Next(0)).ok());
  const raft::Index first = Read(0).last.index;
  NewCluster later = Next(1);
  later.unix_seconds += 60;
  ASSERT_TRUE(BeginAnew(&world.vfs(1), "data", Read(1), later).ok());
  EXPECT_GT(Read(1).last.index, first + (uint64_t{1} << 24));
  // And again the same disk, in the same second.
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), Next(0)).ok());
  EXPECT_GT(Read(0).last.index, first + (uint64_t{1} << 39));
}

// Two of three were only cut off. They are a majority, and come back.
TEST_F(RecoveryTest, MembersThatWereCutOffGiveUp) {
  KillAll();
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), Next(0)).ok());
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(world.Boot(i).ok());
  world.Run(raft::Millis(2'000));
  for (const size_t i : {1, 2}) {
    EXPECT_TRUE(world.replica(i).halted());
    EXPECT_TRUE(world.replica(i).disk_refused());
    world.Kill(i);
    EXPECT_TRUE(absl::IsFailedPrecondition(world.Boot(i)));
  }
  ExpectServes(0);
}

// They joined a cluster that was recovered; then it is recovered once more,
// with the same disk and by a clock that was set back.
TEST_F(RecoveryTest, MembersOfAnEarlierRecoveryGiveUp) {
  KillAll();
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), Next(0)).ok());
  const raft::FoundingId first = Read(0).disk.cluster;
  for (const size_t i : {1, 2}) {
    const raft::DiskRecord joined{.disk = Read(i).disk.disk, .cluster = first};
    ASSERT_TRUE(
        raft::storage::WriteDiskRecord(&world.vfs(i), "data", joined).ok());
  }
  NewCluster next = Next(0);
  next.unix_seconds -= 3600;
  ASSERT_TRUE(BeginAnew(&world.vfs(0), "data", Read(0), next).ok());
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(world.Boot(i).ok());
  world.Run(raft::Millis(2'000));
  EXPECT_FALSE(world.replica(0).halted());
  for (const size_t i : {1, 2}) EXPECT_TRUE(world.replica(i).disk_refused());
  ExpectServes(0);
}

// Nothing is written meanwhile, so the node has no other reason for a snapshot.
TEST_F(RecoveryTest, ACorruptSnapshotFailsOnlyOneBackup) {
  Outsider* client = world.Client(leader);
  uint64_t requests = 0;
  const auto ask = [&](const Backup& request) {
    world.Write(client,
                ReplicaHarness::RequestFrame(++requests, ReadRequest{request}));
    world.Settle();
    const ClientResponse response = world.TakeResponses(client).at(0);
    const auto* reply = std::get_if<ReadReply>(&response.body);
    return reply != nullptr ? *reply : ReadReply();
  };
  const auto backup_finishes = [&] {
    ReadReply reply = ask(Backup{});
    if (!reply.backup.has_value()) return false;
    BackupFile file(*reply.backup, kNow, [](auto) { return absl::OkStatus(); });
    while (!file.whole()) {
      reply = ask(file.next());
      if (!reply.backup.has_value() || !file.Add(*reply.backup).ok()) {
        return false;
      }
    }
    return true;
  };
  ASSERT_TRUE(backup_finishes());

  const auto names = world.vfs(leader).List("data/snapshots");
  ASSERT_TRUE(names.ok() && names->size() == 1);
  const auto file = world.vfs(leader).Open("data/snapshots/" + names->front(),
                                           raft::storage::OpenMode::kReadWrite);
  ASSERT_TRUE(file.ok());
  ASSERT_TRUE((*file)->Write(*(*file)->Size() / 2, "damage").ok());
  EXPECT_FALSE(backup_finishes());
  world.Run(raft::Millis(100));
  EXPECT_TRUE(backup_finishes());
}

TEST_F(RecoveryTest, ABackupBeginsACluster) {
  const size_t member = (leader + 1) % 3;
  Outsider* client = world.Client(member);
  const ReadReply first = world.Ask<ReadReply>(client, ReadRequest{Backup{}});
  ASSERT_TRUE(first.backup.has_value());
  EXPECT_GE(first.revision, last);
  std::string bytes;
  BackupFile file(*first.backup, kNow, [&](std::string_view more) {
    bytes += more;
    return absl::OkStatus();
  });
  while (!file.whole()) {
    const ReadReply piece =
        world.Ask<ReadReply>(client, ReadRequest{file.next()});
    ASSERT_TRUE(piece.backup.has_value());
    BackupPiece damaged = *piece.backup;
    if (!damaged.slices.empty()) {
      damaged.slices[0].checksum ^= 1;
      EXPECT_TRUE(absl::IsDataLoss(BackupFile(*first.backup, kNow, [](auto) {
                                     return absl::OkStatus();
                                   }).Add(damaged)));
    }
    ASSERT_TRUE(file.Add(*piece.backup).ok());
  }
  EXPECT_EQ(file.header().id.digest,
            world.replica(leader).node().state().digest());
  KillAll();

  MemoryVfs elsewhere;
  auto written = elsewhere.Open("backup", raft::storage::OpenMode::kCreate);
  ASSERT_TRUE(written.ok() && (*written)->Write(0, bytes).ok());
  std::optional<raft::storage::SnapshotReader::Damage> damage;
  auto reader =
      raft::storage::SnapshotReader::Open(&elsewhere, "backup", &damage);
  ASSERT_TRUE(reader.ok()) << reader.status();
  EXPECT_EQ((*reader)->header().taken, kNow);
  auto loaded =
      LoadState(reader->get(), kLeasesPerCheckMax, raft::Time(), nullptr);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  world.vfs(2) = MemoryVfs();
  const raft::storage::Identity identity{ReplicaHarness::kCluster,
                                         ReplicaHarness::Id(2), world.voters()};
  ASSERT_TRUE(BeginElsewhere(&world.vfs(2), "data", identity,
                             std::move(loaded->state), Next(2))
                  .ok());
  ASSERT_TRUE(world.Boot(2).ok());
  ExpectServes(2);
}

}  // namespace
}  // namespace raregistry::registry
