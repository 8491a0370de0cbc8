// WalReader and Storage::Read must find the same log as the recovery at a
// node's start.
#include "raft/storage/wal_reader.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/storage/storage.h"
#include "raft/storage/wal_recovery.h"
#include "sim/disk/sim_disk.h"
#include "sim/storage/storage_life.h"

namespace raregistry::sim {
namespace {

// From every index, with budgets from one byte to many records.
void ExpectReadsBack(raft::storage::Storage* storage,
                     const raft::storage::ReplayedLog& log) {
  const raft::Index last = log.state.last_index;
  for (size_t i = 0; i < log.entries.size(); ++i) {
    const auto piece = storage->Read(log.before + i, last, 1 + i % 7 * 300);
    ASSERT_TRUE(piece.ok()) << piece.status();
    ASSERT_FALSE(piece->empty());
    ASSERT_LE(i + piece->size(), log.entries.size());
    EXPECT_TRUE(std::equal(piece->begin(), piece->end(), &log.entries[i]));
  }
  if (log.before > raft::Index(0)) {
    EXPECT_TRUE(
        absl::IsOutOfRange(storage->Read(log.before - 1, last, 1).status()));
  }
}

void ExpectTheLogOfRecovery(SimDisk* disk, raft::storage::Storage* storage) {
  const raft::storage::WalOwner owner{TheIdentity().cluster,
                                      TheIdentity().node};
  const std::string dir = std::string(kDataDir) + "/wal";
  const auto recovered = raft::storage::RecoverWal(disk, dir, owner, kDataDir);
  ASSERT_TRUE(recovered.ok()) << recovered.status();
  const raft::storage::ReplayedLog& log = recovered->log;
  raft::storage::WalReader reader(disk, dir, owner);
  ASSERT_TRUE(reader.Open().ok() && reader.Scan().ok());
  EXPECT_EQ(reader.before(), log.before);
  EXPECT_TRUE(reader.state() == log.state && reader.base() == log.base);

  std::vector<raft::Entry> read;
  const auto keep = [&read](const raft::Entry& one) { read.push_back(one); };
  const raft::Index middle = log.before + log.entries.size() / 2;
  const raft::Index last = log.state.last_index;
  EXPECT_TRUE(reader.Read(log.before, middle, keep).ok());
  EXPECT_TRUE(reader.Read(middle, last, keep).ok());
  EXPECT_TRUE(absl::IsDataLoss(reader.Read(last, last + 1, keep)));
  EXPECT_TRUE(read == log.entries);
  ExpectReadsBack(storage, log);

  const auto abridged = raft::storage::RecoverWal(
      disk, dir, owner, kDataDir, raft::storage::CorruptEnd::kRefuse, 100);
  ASSERT_TRUE(abridged.ok()) << abridged.status();
  EXPECT_TRUE(abridged->log.state == log.state);
  for (const raft::Entry& entry : log.entries) {
    EXPECT_EQ(abridged->log.TermAt(entry.index), entry.term);
  }
}

TEST(WalReader, FollowsTruncationsRestartsReleasesAndSnapshots) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    SimDisk disk({.seed = seed});
    ASSERT_TRUE(disk.MakeDir("data").ok());
    ASSERT_TRUE(raft::storage::Format(&disk, kDataDir, TheIdentity()).ok());
    Life life(seed);
    absl::StatusOr<raft::storage::OpenResult> opened;
    for (uint64_t batch = 0; batch < 20 * seed; ++batch) {
      if (batch % 37 == 0) {
        opened = absl::AbortedError("the lock is released");
        opened = raft::storage::Open(&disk, kDataDir,
                                     raft::storage::StorageOptions::Tiny());
      }
      ASSERT_TRUE(opened->storage->Append(life.NextBatch()).ok());
    }
    ExpectTheLogOfRecovery(&disk, opened->storage.get());
    const LogModel& now = life.state(life.persists());
    ASSERT_TRUE(opened->storage->Release(raft::Index(now.log.size())).ok());
    ExpectTheLogOfRecovery(&disk, opened->storage.get());
    raft::Persist install{.term = now.term + 1};
    install.base = {raft::Index(now.log.size() + 5), install.term};
    install.entries = {{.index = install.base.index + 1, .term = install.term}};
    ASSERT_TRUE(opened->storage->Append({install}).ok());
    ExpectTheLogOfRecovery(&disk, opened->storage.get());
  }
}

}  // namespace
}  // namespace raregistry::sim
