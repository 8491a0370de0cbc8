// The newest batch of the log: which changes count as corruption and which as
// an interrupted write, and what a clean stop or a failed sync means for it.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "raft/base/crc32c.h"
#include "raft/storage/storage.h"
#include "raft/storage/wal_recovery.h"
#include "sim/disk/sim_disk.h"
#include "sim/storage/storage_life.h"

namespace raregistry::sim {
namespace {

class NewestBatch : public testing::Test {
 protected:
  static constexpr char kSegment[] = "data/n1/wal/000000000001.wal";
  static constexpr uint64_t kBegin = kSectorBytes;  // of the first batch

  // Starts a new node, which appends `batch`.
  void Write(const std::vector<raft::Persist>& batch) {
    storage_.reset();
    disk_ = SimDisk();
    ASSERT_TRUE(disk_.MakeDir("data").ok() && disk_.SyncDir("").ok());
    ASSERT_TRUE(raft::storage::Format(&disk_, kDataDir, TheIdentity()).ok());
    storage_ = std::move(Start(&disk_).value().storage);
    ASSERT_TRUE(storage_->Append(batch).ok());
    size_ = raft::storage::BatchBytes(batch);
  }
  absl::StatusOr<raft::storage::OpenResult> Start(SimDisk* disk) {
    warning_.clear();
    return raft::storage::Open(
        disk, kDataDir, TinySegments(), nullptr,
        [this](const std::string& text) { warning_ += text; });
  }
  SimDisk With(uint64_t offset, const std::string& bytes) const {
    SimDisk copy = disk_;
    copy.Poke(kSegment, kBegin + offset, bytes);
    return copy;
  }

  static raft::Persist Vote() {
    return {.term = raft::Term(1), .vote = {2, 1}};
  }
  static raft::Persist Command(const std::string& payload, uint64_t index = 1) {
    raft::Persist persist = Vote();
    persist.entries = {{.index = raft::Index(index),
                        .term = raft::Term(1),
                        .kind = payload.empty() ? raft::EntryKind::kNoop
                                                : raft::EntryKind::kCommand,
                        .payload = raft::Bytes(payload)}};
    return persist;
  }
  // One of its sectors has only a single bit set.
  static raft::Persist Sparse() {
    return Command(std::string(600, '\0') + "@" + std::string(400, '\0') +
                   "end");
  }

  // Flips each bit of the batch and of the 16 bytes after it. Returns the
  // offsets at which a flip has silently cost a record.
  std::vector<uint64_t> FlipEveryBit(uint64_t records) {
    std::vector<uint64_t> lost;
    const std::string bytes = disk_.Peek(kSegment)->substr(kBegin);
    for (uint64_t bit = 0; bit < 8 * (size_ + 16); ++bit) {
      const uint64_t at = bit / 8;
      SimDisk copy = With(at, {static_cast<char>(bytes[at] ^ (1 << bit % 8))});
      const uint64_t before = copy.StateDigest();
      const auto opened = Start(&copy);
      if (opened.ok()) {
        if (opened->recovered.records < records) lost.push_back(at);
        continue;
      }
      EXPECT_LT(at, size_);
      EXPECT_TRUE(absl::IsDataLoss(opened.status()));
      EXPECT_TRUE(
          absl::StrContains(opened.status().message(), "--incarnation=2"));
      EXPECT_EQ(copy.StateDigest(), before) << bit;
    }
    return lost;
  }

  SimDisk disk_;
  std::unique_ptr<raft::storage::Storage> storage_;
  uint64_t size_ = 0;
  std::string warning_;
};

TEST_F(NewestBatch, EveryFlipIsRefusedUnlessItLeavesAZeroSectorOrEnd) {
  const std::pair<std::vector<raft::Persist>, std::vector<uint64_t>> cases[] = {
      {{Vote()}, {52}},       // the incarnation, 1
      {{Command("")}, {92}},  // the kind, 1
      {{Command("some bytes")}, {}},
      {{Vote(), Command(""), Command("some bytes", 2)}, {}},
      {{Sparse()}, {696}}};
  for (const auto& [batch, exceptions] : cases) {
    Write(batch);
    EXPECT_EQ(FlipEveryBit(batch.size()), exceptions);
    ASSERT_TRUE(storage_->Seal().ok());
    EXPECT_EQ(FlipEveryBit(batch.size()), std::vector<uint64_t>());
  }
}

TEST_F(NewestBatch, AWriteThatStopsAtAnyByteIsTruncatedAndLogged) {
  Write({Vote(), Sparse(), Command("", 2)});
  for (uint64_t kept = 1; kept < size_ - 3; ++kept) {
    for (const char* stray : {"", "@"}) {
      SimDisk copy = With(kept, std::string(size_ - kept, '\0') + stray);
      ASSERT_EQ(Start(&copy).status(), absl::OkStatus()) << kept;
      EXPECT_TRUE(absl::StrContains(warning_, "truncating")) << kept;
    }
  }
  SimDisk copy = With(4, std::string(size_, '\0'));
  ASSERT_TRUE(Start(&copy).ok());
  EXPECT_TRUE(absl::StrContains(warning_, "by 4 bytes after log index 0"));
  ASSERT_TRUE(Start(&copy).ok());
  EXPECT_EQ(warning_, "");
}

TEST_F(NewestBatch, ALostOrGarbledSectorIsRefusedOnlyAfterACleanStop) {
  Write({Sparse()});
  for (const bool sealed : {false, true}) {
    ASSERT_TRUE(!sealed || storage_->Seal().ok());
    for (uint64_t at = 0; at < size_; at += kSectorBytes) {
      for (const char fill : {'\0', '?'}) {
        SimDisk copy = With(at, std::string(kSectorBytes, fill));
        EXPECT_EQ(Start(&copy).ok(), !sealed) << at;
      }
    }
  }
}

TEST_F(NewestBatch, ATornRecordWhoseCrcPointsToABitIsTruncated) {
  // These bytes are the CRC's polynomial, so they do not change the CRC.
  const std::string neutral = "\xf1\x76\xec\x05\x01";
  ASSERT_EQ(raft::Crc32c(neutral), raft::Crc32c(std::string(5, '\0')));
  Write({Command(std::string(1200, '\0') + "end")});
  SimDisk garbled = With(kSectorBytes, neutral + "@");
  EXPECT_EQ(Start(&garbled).status(), absl::OkStatus());
  SimDisk flipped = With(kSectorBytes + neutral.size(), "@");
  EXPECT_TRUE(absl::IsDataLoss(Start(&flipped).status()));
}

TEST_F(NewestBatch, OnlyTheLastEntriesMayBeDropped) {
  const auto drop = [this] {
    SimDisk copy = With(96, "??");
    return raft::storage::DropCorruptEnd(
               &copy, kDataDir, {TheIdentity().cluster, TheIdentity().node})
               .ok() &&
           Start(&copy).ok();
  };
  // After the second command, the batch of the stop begins a new segment.
  for (const size_t size : {10, 5400}) {
    Write({Command(std::string(size, 'x'))});
    ASSERT_TRUE(storage_->Seal().ok());
    EXPECT_TRUE(drop());
    ASSERT_TRUE(storage_->Append({Command("later", 2)}).ok());
    EXPECT_FALSE(drop());
  }
}

TEST_F(NewestBatch, ADropAlsoCountsBytesThatHaveBecomeZeros) {
  Write({Command(std::string(5400, 'x'))});
  ASSERT_TRUE(storage_->Seal().ok());
  SimDisk copy = With(90, std::string(size_ - 90, '\0'));
  const auto wal = RecoverWal(&copy, "data/n1/wal",
                              {TheIdentity().cluster, TheIdentity().node},
                              kDataDir, raft::storage::CorruptEnd::kDrop);
  ASSERT_EQ(wal.status(), absl::OkStatus());
  EXPECT_TRUE(wal->discarded.starts_with("5632 bytes after log index 0"));
  EXPECT_TRUE(wal->discarded.ends_with("had reached index 1"));
}

TEST_F(NewestBatch, ACleanStopWritesNothingAfterAnErrorAStartOrWithoutRoom) {
  const auto writes = [this] {
    const uint64_t before = disk_.effects().operations;
    EXPECT_TRUE(storage_->Seal().ok());
    return disk_.effects().operations > before;
  };
  Write({Vote()});
  EXPECT_TRUE(writes());
  disk_.FailLater({OperationClass::kSync});
  ASSERT_FALSE(storage_->Append({Vote()}).ok());
  EXPECT_FALSE(writes());
  disk_.Kill();
  storage_ = std::move(Start(&disk_).value().storage);
  EXPECT_FALSE(writes());
  disk_.set_capacity(disk_.bytes_used());
  while (!storage_->short_of_room()) {
    ASSERT_TRUE(storage_->Append({Vote()}).ok());
  }
  ASSERT_TRUE(storage_->Append({Vote()}).ok());
  EXPECT_FALSE(writes());
}

TEST_F(NewestBatch, APowerCutDuringACleanStopLosesNothing) {
  for (uint64_t draw = 0; draw < 200; ++draw) {
    Write({Command("some bytes")});
    disk_.options() = {.seed = draw, .garbage_in_torn_sectors = true};
    disk_.set_hook([left = draw % 2](const FileOperation&) mutable {
      return left-- == 0 ? absl::AbortedError("cut") : absl::OkStatus();
    });
    ASSERT_FALSE(storage_->Seal().ok());
    disk_.Crash(draw);
    EXPECT_EQ(Start(&disk_).value().recovered.log.size(), 1U);
  }
}

// A downgrade to 1.6 creates its own spare, writes zeros to it, and ignores a
// failed sync. The disk is full at the next upgrade.
TEST_F(NewestBatch, IsNeverWrittenToASpareThatRelease16FailedToZero) {
  for (const bool ran_this_release : {true, false}) {
    Write({Vote()});
    const uint64_t size = disk_.Peek("data/n1/wal/spare2")->size();
    if (!ran_this_release) {
      ASSERT_TRUE(disk_.Remove("data/n1/wal/spare2").ok());
    }
    const auto spare =
        disk_.Open("data/n1/wal/spare", raft::storage::OpenMode::kCreate);
    ASSERT_TRUE((*spare)->Preallocate(size).ok());
    ASSERT_TRUE((*spare)->Sync().ok());
    ASSERT_TRUE(disk_.SyncDir("data/n1/wal").ok());
    ASSERT_TRUE((*spare)->Write(1024, std::string(4096, '\0')).ok());
    disk_.FailLater({OperationClass::kSync});
    ASSERT_FALSE((*spare)->Sync().ok());
    disk_.Kill();
    disk_.set_capacity(disk_.bytes_used());
    storage_ = std::move(Start(&disk_).value().storage);
    EXPECT_EQ(disk_.Peek("data/n1/wal/spare"), std::nullopt);
    ASSERT_TRUE(storage_->Append({Command("some bytes")}).ok());
    disk_.Crash(0);
    EXPECT_EQ(Start(&disk_).value().recovered.log.size(), 1U);
  }
}

// Another process could use up any space that the node frees.
TEST_F(NewestBatch, ARestartKeepsTheReservedSpace) {
  Write({Vote()});
  const size_t size = disk_.Peek("data/n1/wal/spare2")->size();
  disk_.Kill();
  disk_.set_capacity(1);
  storage_ = std::move(Start(&disk_).value().storage);
  EXPECT_EQ(disk_.Peek(kSegment).value().size(), size);
  EXPECT_NE(disk_.Peek("data/n1/wal/reserve"), std::nullopt);
}

// A node can be killed before it has removed a file whose sync has failed.
TEST_F(NewestBatch, ASpareGetsItsNameOnlyAfterItsSync) {
  Write({Vote()});
  disk_.Kill();
  int syncs = 0;
  bool named = false;
  disk_.set_hook([&](const FileOperation& operation) {
    if (operation.kind == FileOperation::Kind::kSync &&
        operation.path.ends_with("next.tmp")) {
      ++syncs;
      named |= disk_.Peek("data/n1/wal/spare2").has_value();
    }
    return absl::OkStatus();
  });
  ASSERT_TRUE(Start(&disk_).ok());
  disk_.set_hook(nullptr);
  EXPECT_GE(syncs, 1);
  EXPECT_FALSE(named);
  EXPECT_NE(disk_.Peek("data/n1/wal/spare2"), std::nullopt);
}

}  // namespace
}  // namespace raregistry::sim
