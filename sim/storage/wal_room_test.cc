// A log whose disk is full: what it holds back for a start, how it gets going
// again, and what it gives back.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "raft/storage/storage.h"
#include "sim/disk/sim_disk.h"
#include "sim/storage/storage_life.h"

namespace raregistry::sim {
namespace {

using raft::Index;
using raft::Persist;
using raft::PersistToken;
using raft::Term;

class WalRoom : public testing::Test {
 protected:
  WalRoom() : disk({.seed = 7}) {
    EXPECT_TRUE(disk.MakeDir("data").ok());
    EXPECT_TRUE(raft::storage::Format(&disk, kDataDir, TheIdentity()).ok());
    Start();
  }
  void Start() {
    storage.reset();
    auto opened = raft::storage::Open(&disk, kDataDir, TinySegments());
    ASSERT_TRUE(opened.ok()) << opened.status();
    EXPECT_EQ(
        opened->recovered.base.index.value() + opened->recovered.log.size(),
        last);
    storage = std::move(opened->storage);
  }
  absl::Status Append(uint64_t entries) {
    std::vector<Persist> waiting(1);
    waiting[0] = {.token = PersistToken(1), .term = Term(1)};
    for (uint64_t i = 1; i <= entries; ++i) {
      waiting[0].entries.push_back({.index = Index(last + i),
                                    .term = Term(1),
                                    .payload = raft::Bytes("some bytes")});
    }
    const auto batch = raft::storage::TakeBatch(TinySegments(), &waiting);
    const absl::Status status = storage->Append(batch);
    if (status.ok()) last = batch.back().entries.back().index.value();
    return status;
  }
  void AppendUntilFull(uint64_t entries) {
    absl::Status status;
    while (status.ok()) status = Append(entries);
    EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
    EXPECT_TRUE(storage->short_of_room());
  }

  SimDisk disk;
  std::unique_ptr<raft::storage::Storage> storage;
  uint64_t last = 0;
};

// A start writes the last batch anew before it can give anything back.
TEST_F(WalRoom, ANodeStartsAfterTheLargestBatchThereIs) {
  for (uint64_t left = 0; left < 6000; left += 700) {
    SCOPED_TRACE(absl::StrCat(left, " bytes left"));
    disk.set_capacity(disk.bytes_used() + left);
    AppendUntilFull(1000);
    for (int start = 0; start < 3; ++start) ASSERT_NO_FATAL_FAILURE(Start());
  }
}

// It may have to vote, and to take what removes something.
TEST_F(WalRoom, ANodeThatStartedCanWriteALittle) {
  for (const uint64_t entries : {1, 10, 30, 1000}) {
    for (uint64_t left = 0; left < 6000; left += 300) {
      SCOPED_TRACE(absl::StrCat(entries, " a batch, ", left, " bytes left"));
      disk.set_capacity(disk.bytes_used() + left);
      AppendUntilFull(entries);
      ASSERT_NO_FATAL_FAILURE(Start());
      EXPECT_TRUE(Append(1).ok());
      disk.set_capacity(0);
      for (int i = 0; i < 3; ++i) ASSERT_TRUE(Append(1000).ok());
    }
  }
}

// The segment that has the room goes only once there is a next one.
TEST_F(WalRoom, ALogThatIsCoveredGoesOnInASmallSegment) {
  disk.set_capacity(disk.bytes_used());
  AppendUntilFull(1);
  disk.set_capacity(disk.bytes_used() + 2048);
  EXPECT_TRUE(absl::IsResourceExhausted(Append(1))) << "may be needed";
  ASSERT_TRUE(storage->Release(Index(last)).ok());
  while (storage->more_to_release()) {
    ASSERT_TRUE(storage->Release(Index(last)).ok());
  }
  EXPECT_TRUE(Append(1).ok());
  EXPECT_TRUE(storage->more_to_release());
  ASSERT_TRUE(storage->Release(Index(0)).ok());
  EXPECT_FALSE(storage->short_of_room());
}

// What a file system gives to a request that it cannot meet, it must get back.
TEST_F(WalRoom, ABatchTooLargeForTheDiskTakesNothing) {
  const uint64_t used = disk.bytes_used();
  disk.set_capacity(used + 3000);
  std::vector<Persist> batch(1);
  batch[0] = {.term = Term(1),
              .entries = {{.index = Index(1),
                           .term = Term(1),
                           .payload = raft::Bytes(std::string(20'000, 'x'))}}};
  EXPECT_TRUE(absl::IsResourceExhausted(storage->Append(batch)));
  EXPECT_EQ(disk.bytes_used(), used);
  EXPECT_TRUE(storage->short_of_room()) << "so that nobody tries at once";
  EXPECT_TRUE(Append(1).ok());
  EXPECT_FALSE(storage->short_of_room());
}

// A segment whose removal was not made durable is no reason to keep the others.
TEST_F(WalRoom, AReleaseGoesOnAfterAnError) {
  while (last < 1000) ASSERT_TRUE(Append(20).ok());
  for (uint64_t n = 1; n <= 4; ++n) {
    const uint64_t fatal = disk.effects().operations + n;
    disk.set_hook([fatal](const FileOperation& operation) {
      return operation.number == fatal ? absl::DataLossError("EIO")
                                       : absl::OkStatus();
    });
    (void)storage->Release(Index(last));
  }
  disk.set_hook(nullptr);
  int released = 0;
  for (; storage->more_to_release(); ++released) {
    ASSERT_TRUE(storage->Release(Index(0)).ok());
    ASSERT_LT(released, 100);
  }
  EXPECT_GT(released, 1);
  storage.reset();
  const auto names = disk.List(absl::StrCat(kDataDir, "/wal"));
  ASSERT_TRUE(names.ok());
  EXPECT_EQ(names->size(), 3u) << "one segment, the spare and the reserve";
}

// What an old leader left goes from the disk only with what replaces it. A
// snapshot at a segment's end would be taken for what its tail follows.
TEST_F(WalRoom, AReleaseStopsAtWhatIsToBeReplaced) {
  std::vector<uint64_t> ends;  // of segments
  while (ends.size() < 2) {
    const size_t names = disk.List(absl::StrCat(kDataDir, "/wal"))->size();
    const uint64_t end = last;
    ASSERT_TRUE(Append(1).ok());
    if (disk.List(absl::StrCat(kDataDir, "/wal"))->size() > names) {
      ends.push_back(end);
    }
  }
  const Index covered(ends[0]);
  const std::vector<Persist> waiting = {
      {.term = Term(2), .truncate_from = covered}};
  EXPECT_EQ(raft::storage::ReleasableBefore(waiting, covered), covered - 1);
  EXPECT_EQ(raft::storage::ReleasableBefore(waiting, Index(1)), Index(1));
  EXPECT_EQ(raft::storage::ReleasableBefore({}, covered), covered);
  EXPECT_EQ(raft::storage::ReleasableBefore(
                {{.term = Term(2), .base = {covered, Term(2)}}}, covered),
            covered - 1);

  auto store = raft::storage::SnapshotStore::Open(
      &disk, kDataDir,
      {.cluster = TheIdentity().cluster, .node = TheIdentity().node});
  auto writer = (*store)->Create(
      {.last = {covered, Term(2)}, .origin = TheIdentity().node}, "");
  ASSERT_TRUE((*writer)->Append("state").ok() && (*writer)->Finish().ok());
  ASSERT_TRUE(storage->Release(covered - 1).ok());
  storage.reset();
  const auto opened = raft::storage::Open(&disk, kDataDir, TinySegments());
  ASSERT_TRUE(opened.ok()) << opened.status();
  EXPECT_EQ(opened->recovered.base, (raft::EntryId{covered, Term(2)}));
  EXPECT_TRUE(opened->recovered.log.empty());
}

TEST(TakeBatch, TakesWhatFits) {
  const auto persist = [](uint64_t token, uint64_t first, uint64_t entries) {
    Persist made{.token = PersistToken(token),
                 .term = Term(1),
                 .truncate_from = Index(first)};
    for (uint64_t i = 0; i < entries; ++i) {
      made.entries.push_back({.index = Index(first + i), .term = Term(1)});
    }
    return made;
  };
  const auto options = TinySegments();
  std::vector<Persist> waiting = {persist(1, 1, 10), persist(2, 11, 20),
                                  persist(3, 31, 2000)};
  auto batch = TakeBatch(options, &waiting);
  ASSERT_EQ(batch.size(), 2u);
  EXPECT_EQ(batch.back(), persist(2, 11, 20));
  uint64_t next = 31;
  int batches = 0;
  while (!waiting.empty()) {
    batch = TakeBatch(options, &waiting);
    ASSERT_EQ(batch.size(), 1u);
    EXPECT_EQ(batch[0].token, PersistToken(waiting.empty() ? 3 : 2));
    EXPECT_EQ(batch[0].truncate_from, Index(next == 31 ? 31 : 0));
    EXPECT_EQ(batch[0].entries.front().index, Index(next));
    next = batch[0].entries.back().index.value() + 1;
    ++batches;
  }
  EXPECT_EQ(next, 2031u);
  EXPECT_GT(batches, 5);
  // One entry is never cut.
  waiting = {persist(4, 1, 1), persist(5, 2, 1)};
  waiting[0].entries[0].payload = raft::Bytes(std::string(9000, 'x'));
  EXPECT_EQ(TakeBatch(options, &waiting).size(), 1u);
  EXPECT_EQ(waiting.size(), 1u);
}

TEST(WalZeroing, IsShortOnlyAfterASingleSmallEntry) {
  SimDisk disk;
  ASSERT_TRUE(disk.MakeDir("data").ok());
  ASSERT_TRUE(raft::storage::Format(&disk, kDataDir, TheIdentity()).ok());
  auto opened =
      raft::storage::Open(&disk, kDataDir, {.segment_bytes = 4 << 20});
  ASSERT_TRUE(opened.ok());
  uint64_t last = 0;
  // The most blocks that one of 100 appends writes, after 100 others.
  const auto most_blocks = [&](int entries, size_t payload_bytes) {
    uint64_t most = 0;
    for (int i = 0; i < 200; ++i) {
      const uint64_t before = disk.effects().bytes_written;
      Persist persist{.term = Term(1)};
      for (int n = 0; n < entries; ++n) {
        persist.entries.push_back(
            {.index = Index(++last),
             .term = Term(1),
             .payload = raft::Bytes(std::string(payload_bytes, 'x'))});
      }
      EXPECT_TRUE(opened->storage->Append({persist}).ok());
      most = std::max(most, disk.effects().bytes_written - before);
      if (i < 100) most = 0;
    }
    return most / 4096;
  };
  EXPECT_EQ(most_blocks(1, 100), 1U + 6);
  EXPECT_EQ(most_blocks(2, 100), 1U + 64);
  EXPECT_EQ(most_blocks(1, 5'000), 2U + 64);
}

}  // namespace
}  // namespace raregistry::sim
