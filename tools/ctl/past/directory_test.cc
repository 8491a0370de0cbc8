// PastReader on data directories that the tests write record by record.
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/storage.h"
#include "registry/past/past_reader.h"
#include "tools/common/child_process.h"

namespace raregistry::raft::storage {
namespace {

using registry::PastReader;

class PastDirectoryTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(
        Format(&vfs_, dir_, {kOwner.cluster, kOwner.node, {kOwner.node}}).ok());
    std::filesystem::create_directory(dir_ + "/past");
  }

  std::string Segment(uint64_t number) const {
    return dir_ + "/wal/" + SegmentName(number);
  }
  // Writes the next segment, and returns its bytes.
  std::string Append(uint64_t first, uint64_t last, uint64_t term) {
    std::vector<Persist> batch = {{.term = Term(term)}};
    if (Index(first) <= next_.state.last_index) {
      batch[0].truncate_from = Index(first);
    }
    for (uint64_t i = first; i <= last; ++i) {
      batch[0].entries.push_back({Index(i), Term(term), EntryKind::kNoop});
    }
    std::string bytes = EncodeSegmentHeader(next_);
    bytes.resize(kBlock);
    std::string records;
    EncodeBatch(batch, kBlock, kOwner, next_.sequence, &next_.state, &records);
    bytes += records;
    bytes.resize(2 * kBlock);
    next_.previous_end = bytes.size();
    std::ofstream(Segment(next_.sequence++)) << bytes;
    return bytes;
  }
  void AddMark(uint64_t index, uint64_t term) {
    std::ofstream(MarkFilePath(dir_, 1), std::ios::app)
        << EncodeMark({{Index(index), Term(term)}}, kOwner.cluster);
  }
  // Returns the path.
  std::string AddSnapshot(uint64_t index, uint64_t term,
                          registry::StateMachine state = {}) {
    state.GoOnFrom(Index(index));
    state.BeginSnapshot();
    const auto store = SnapshotStore::Open(&vfs_, dir_, kOwner).value();
    const auto writer = store
                            ->Create({.last = {Index(index), Term(term)},
                                      .digest = state.snapshot_digest(),
                                      .origin = kOwner.node},
                                     "")
                            .value();
    std::string bytes;
    while (state.TakeSlice(kBlock, &bytes)) {
    }
    EXPECT_TRUE(writer->Append(bytes).ok() && writer->Finish().ok());
    return dir_ + "/snapshots/" + SnapshotFileName(Index(index));
  }
  PastReader Read() { return PastReader::OpenDirectory(&vfs_, dir_).value(); }
  std::string Ranges() {
    const PastReader reader = Read();
    std::string text;
    for (const registry::PastRange& range : reader.ranges()) {
      absl::StrAppend(&text, "[", range.first.value(), " ",
                      range.committed.value(), " ", range.last.value(), "]");
    }
    return text;
  }

  static constexpr uint64_t kBlock = 4096;
  static constexpr WalOwner kOwner{ClusterId(7), {1, 1}};
  const tools::TemporaryFolder folder_{"past-test-"};
  const std::string dir_ = folder_.path();
  net::PosixVfs vfs_;
  SegmentHeader next_{
      .owner = kOwner, .synced_end = kBlock, .segment_bytes = 2 * kBlock};
};

TEST_F(PastDirectoryTest, OnlyAMarkWithTheTermOfTheLogProvesCommitment) {
  Append(1, 9, 1);
  AddMark(5, 1);
  AddMark(9, 2);
  EXPECT_EQ(Ranges(), "[0 5 9]");
  EXPECT_NE(Read().StateAt(Index(6)).status().message().find("--uncommitted"),
            std::string::npos);
  Append(8, 10, 2);
  EXPECT_EQ(Ranges(), "[0 9 10]");
  EXPECT_EQ(Read().StateAt(Index(8)).value().term, Term(2));
}

TEST_F(PastDirectoryTest, ALaterMarkProvesTheEndOnlyInTheSameTerm) {
  Append(1, 9, 1);
  PastReader reader = Read();
  reader.UpdateMarks({{{Index(5), Term(1)}}, {{Index(12), Term(2)}}});
  EXPECT_EQ(reader.ranges().back().committed, Index(5));
  reader.UpdateMarks({{{Index(12), Term(1)}}});
  EXPECT_EQ(reader.ranges().back().committed, Index(9));
}

TEST_F(PastDirectoryTest, ACorruptOrMissingSegmentIsNeverBridged) {
  Append(1, 9, 1);
  std::string bytes = Append(8, 9, 2);
  Append(10, 20, 2);
  AddMark(5, 1);
  AddMark(20, 2);
  AddSnapshot(15, 2);
  EXPECT_EQ(Ranges(), "[0 20 20]");
  bytes[kBlock + kRecordHeaderBytes] ^= 1;
  std::ofstream(Segment(2)) << bytes;
  EXPECT_EQ(Ranges(), "[0 5 9][15 20 20]");
  EXPECT_EQ(Read().contents().problems.size(), 1);
  std::filesystem::remove(Segment(2));
  EXPECT_EQ(Ranges(), "[0 5 9][15 20 20]");
  EXPECT_EQ(
      Read().StateAt(Index(12)).status().message(),
      "revision 12 is not available; the nearest earlier revision is 5; the "
      "nearest later revision is 15; another member or a backup may have it");
  registry::PastState state = Read().StateAt(Index(5)).value();
  EXPECT_TRUE(absl::IsOutOfRange(Read().Advance(&state, Index(20))));
}

TEST_F(PastDirectoryTest, AnInstalledSnapshotStartsARange) {
  Append(1, 9, 1);
  AddSnapshot(7, 2);
  next_.base = {Index(7), Term(2)};
  next_.state.last_index = Index(7);
  Append(8, 12, 2);
  AddMark(11, 2);
  EXPECT_EQ(Ranges(), "[0 0 6][7 11 12]");
}

TEST_F(PastDirectoryTest, TheNodeMayRenamePackAndExpireFilesMeanwhile) {
  Append(1, 5, 1);
  const std::string bytes = Append(6, 9, 1);
  const std::string snapshot = AddSnapshot(8, 1);
  const PastReader reader = Read();
  std::filesystem::rename(Segment(1), Segment(1) + ".old");
  std::ofstream(Segment(2) + ".old")
      << PackedHeader(bytes.size()) << PackZeros(bytes);
  std::filesystem::remove(Segment(2));
  std::filesystem::remove(snapshot);
  EXPECT_EQ(reader.StateAt(Index(8)).value().machine.applied(), Index(8));
  std::filesystem::remove(Segment(1) + ".old");
  EXPECT_TRUE(absl::IsNotFound(reader.StateAt(Index(8)).status()));
}

TEST_F(PastDirectoryTest, TheLogMustLeadToTheDigestOfEachSnapshot) {
  Append(1, 9, 1);
  registry::StateMachine other;
  other.Apply(Index(1), registry::Command{.operation = registry::OpenSession{
                                              .nonce = "0123456789abcdef"}});
  AddSnapshot(8, 1, other);
  registry::PastState state;
  EXPECT_TRUE(absl::IsDataLoss(Read().Advance(&state, Index(8))));
}

}  // namespace
}  // namespace raregistry::raft::storage
