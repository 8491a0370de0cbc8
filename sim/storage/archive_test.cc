#include "raft/storage/archive/archive.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/storage.h"
#include "sim/disk/sim_disk.h"

namespace raregistry::raft::storage {
namespace {

constexpr ClusterId kCluster{193};
constexpr NodeId kSelf{1, 1};
constexpr int64_t kEpochMs = 1'800'000'000'000;
constexpr int kRoundEntries = 20;

class ArchiveTest : public ::testing::Test {
 protected:
  ArchiveTest() {
    EXPECT_TRUE(Format(&disk_, "d", {kCluster, kSelf, {kSelf}}).ok());
  }
  void Start(bool activate = true) {
    node_ = {};
    archive_ = std::make_unique<Archive>(&disk_, "d", limits_,
                                         [this] { return free_; });
    if (activate) archive_->Activate();
    node_ = Open(archive_->vfs(), "d", {.segment_bytes = 32 << 10}).value();
    node_.snapshots =
        SnapshotStore::Open(archive_->vfs(), "d", {kCluster, kSelf}).value();
  }
  void Tick(int seconds = 1, bool caught_up = true) {
    for (int i = 0; i < seconds; ++i) {
      now_ = now_ + kMarkInterval;
      wall_ms_ += 1000;
      archive_->Observe({now_, wall_ms_, {last_, Term(1)}, caught_up});
      while (archive_->Step().value_or(false)) continue;
      warnings_ += archive_->TakeNewCut();
    }
  }
  void Snapshot() {
    auto writer = node_.snapshots->Create(
        {.last = {last_, Term(1)}, .origin = kSelf}, "");
    for (size_t left = state_bytes_; left > 0;) {
      const size_t chunk = std::min<size_t>(left, kSnapshotChunkBytesMax);
      ASSERT_TRUE(writer.value()->Append(std::string(chunk, 's')).ok());
      left -= chunk;
    }
    ASSERT_TRUE((*writer)->Finish().ok());
    ASSERT_TRUE(node_.snapshots->Retain(1).ok());
  }
  // Appends entries, takes a snapshot, and releases the log.
  void Write() {
    for (int i = 0; i < kRoundEntries; ++i) {
      Persist persist{.term = Term(1)};
      Entry& entry = persist.entries.emplace_back();
      entry.index = ++last_;
      entry.term = Term(1);
      entry.payload = Bytes(std::string(entry_bytes_, 'e'));
      ASSERT_TRUE(node_.storage->Append({persist}).ok());
      ASSERT_FALSE(node_.storage->short_of_room());
    }
    Snapshot();
    for (const std::string& path : disk_.Files()) {
      if (path.ends_with(".wal")) originals_[path] = disk_.Peek(path).value();
    }
    do {
      ASSERT_TRUE(node_.storage->Release(last_).ok());
    } while (node_.storage->more_to_release());
  }
  void Rounds(int count, int seconds = 1) {
    for (int i = 0; i < count; ++i) {
      Write();
      Tick(seconds);
    }
  }
  int64_t Count(const char* part) {
    return std::ranges::count_if(disk_.Files(), [&](const std::string& path) {
      return path.find(part) != std::string::npos;
    });
  }
  std::string View(const std::string& path) {
    std::string bytes;
    const auto file = ArchiveView(&disk_).Open(path, OpenMode::kRead);
    return file.ok() && ReadWhole(file->get(), &bytes).ok() ? bytes : "error";
  }
  CoverageLimit Limit() { return ReadCoverageLimit(&disk_, "d"); }
  // Returns the index, or the reason for the refusal.
  std::string At(int64_t ms) {
    const auto mark =
        ChooseMark(ReadMarks(&disk_, "d", kCluster).value(), kEpochMs + ms);
    return mark.ok() ? std::to_string(mark->applied.index.value())
                     : std::string{mark.status().message()};
  }

  sim::SimDisk disk_;
  ArchiveLimits limits_{
      .age = Millis(86'400'000), .bytes = 40'000, .step_bytes = 10'000};
  uint64_t free_ = UINT64_MAX;
  size_t state_bytes_ = 100;
  size_t entry_bytes_ = 0;
  int warnings_ = 0;
  std::unique_ptr<Archive> archive_;
  OpenResult node_;
  std::map<std::string, std::string> originals_;
  Index last_;
  Time now_;
  int64_t wall_ms_ = kEpochMs;
};

TEST_F(ArchiveTest, KeepsNothingUntilActivatedAndThenRemembers) {
  Start(false);
  Rounds(2);
  EXPECT_EQ(Count(".old") + Count("past"), 0);
  archive_->Activate();
  Tick();
  disk_.Crash(0, sim::SimDisk::Loss::kEverything);
  Start(false);
  Rounds(1);
  EXPECT_GT(Count(".wal.old"), 0);
}

TEST_F(ArchiveTest, PacksOnlyWhenNeededAndNeedsNoFirstSnapshot) {
  limits_.bytes = 100'000;
  state_bytes_ = 60'000;
  limits_.backlog_bytes = 100'000;
  Start();
  Rounds(1);
  EXPECT_GT(archive_->bytes(), 60'000u);
  state_bytes_ = 65'000;
  Rounds(6);
  EXPECT_LE(archive_->bytes(), limits_.bytes);
  EXPECT_EQ(Limit(), CoverageLimit::kNone);
  for (const auto& [path, bytes] : originals_) {
    EXPECT_TRUE(View(path) == bytes) << path;
  }
}

TEST_F(ArchiveTest, ExpiresGraduallyBySize) {
  Start();
  Rounds(20);
  for (int i = 0; i < 20; ++i) {
    Rounds(1);
    EXPECT_LE(archive_->bytes(), limits_.bytes);
    // A round packs to less than a tenth of the limit.
    EXPECT_GE(archive_->bytes(), limits_.bytes * 9 / 10);
    EXPECT_GE(archive_->coverage(), Millis(10'000));
  }
  EXPECT_EQ(Limit(), CoverageLimit::kBytes);
}

TEST_F(ArchiveTest, ExpiresByAgeEvenAfterAClockThatWasAhead) {
  limits_.age = Millis(48'000);
  limits_.bytes = 2 << 20;
  state_bytes_ = 60'000;
  Start();
  wall_ms_ += kEpochMs;
  Rounds(1);
  wall_ms_ -= kEpochMs;
  Rounds(20, 4);
  for (int i = 0; i < 10; ++i) {
    Rounds(1, 4);
    EXPECT_GE(archive_->coverage(), limits_.age);
    EXPECT_LT(Count(".wal.old"), 20 * 3);
  }
  EXPECT_EQ(Limit(), CoverageLimit::kAge);
  Tick(60);
  EXPECT_EQ(Count(".old"), 0);
  EXPECT_LE(Count(".marks"), 26);
}

TEST_F(ArchiveTest, NamesTheOtherLimits) {
  state_bytes_ = 50'000;
  Start();
  Rounds(25);
  EXPECT_EQ(Limit(), CoverageLimit::kSnapshotSize);
  state_bytes_ = 100;
  Rounds(3);
  free_ = 0;
  Tick();
  EXPECT_EQ(Limit(), CoverageLimit::kFreeSpace);
  EXPECT_EQ(Count(".old"), 0);
  Write();
  limits_.bytes = 0;
  Start();
  Rounds(2);
  EXPECT_EQ(Limit(), CoverageLimit::kDisabled);
  EXPECT_EQ(Count(".old") + Count(".marks"), 0);
}

// These limits have the proportions of a node's defaults: the fixed part holds
// the log of two rounds.
class DefaultArchiveTest : public ArchiveTest {
 protected:
  static constexpr size_t kRoundBytes = 96 << 10;
  static constexpr int kStateRounds = 8;

  DefaultArchiveTest() {
    entry_bytes_ = 4'000;
    state_bytes_ = kStateRounds * kRoundBytes;
    limits_.bytes = 2 * kRoundBytes;
    limits_.snapshots = 4;
    limits_.step_bytes = kRoundBytes;
  }
  // Returns the fewest rounds that the archive covers under a steady load.
  int64_t LeastRoundsKept() {
    Start();
    Rounds(2 * kStateRounds);
    int64_t least = INT64_MAX;
    for (int i = 0; i < 2 * kStateRounds; ++i) {
      Rounds(1);
      least = std::min(least, archive_->coverage().value() / 1'000'000);
      EXPECT_LE(archive_->bytes(), archive_->bytes_max());
    }
    EXPECT_EQ(Limit(), CoverageLimit::kBytes);
    EXPECT_LT(archive_->bytes_max(),
              limits_.bytes + limits_.snapshots * (state_bytes_ + 1'000));
    return least;
  }
  void Grow(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      state_bytes_ += kRoundBytes;
      Rounds(1);
    }
  }
};

TEST_F(DefaultArchiveTest, SurvivesARewriteThatBeginsAtAnyTime) {
  EXPECT_GE(LeastRoundsKept(), kStateRounds);
}

TEST_F(DefaultArchiveTest, NeedsItsFourthSnapshotForThat) {
  limits_.snapshots = 3;
  EXPECT_LT(LeastRoundsKept(), kStateRounds);
}

TEST_F(DefaultArchiveTest, SurvivesJobsThatGrowAndDeleteTheState) {
  state_bytes_ = 2 * kRoundBytes;
  Start();
  Grow(20);
  const uint64_t grown = archive_->bytes_max();
  state_bytes_ = 100;
  Rounds(3);
  Start();
  Tick();
  EXPECT_EQ(Limit(), CoverageLimit::kNone);
  EXPECT_LE(archive_->bytes_max(), grown);
  // The limit follows the state down once its large snapshots have expired.
  Rounds(80);
  EXPECT_LT(archive_->bytes_max(), limits_.bytes + 4'000);
  EXPECT_LE(archive_->bytes(), archive_->bytes_max());
}

TEST_F(DefaultArchiveTest, StillYieldsToTheFreeSpace) {
  Start();
  Rounds(3);
  ASSERT_GT(Count(".old"), 0);
  free_ = 0;
  Tick();
  EXPECT_EQ(Count(".old"), 0);
  EXPECT_EQ(archive_->cut(), CoverageLimit::kFreeSpace);
}

TEST_F(ArchiveTest, WarnsOnceOfEachCauseThatCutsThePastShort) {
  limits_.age = Millis(200'000);
  Start();
  Rounds(3);
  EXPECT_EQ(archive_->cut(), CoverageLimit::kNone);
  Rounds(60);
  EXPECT_EQ(archive_->cut(), CoverageLimit::kBytes);
  EXPECT_EQ(warnings_, 1);
  for (int i = 0; i < 2; ++i) {
    free_ = 0;
    Tick();
    EXPECT_EQ(archive_->cut(), CoverageLimit::kFreeSpace);
    free_ = UINT64_MAX;
    Rounds(30);
    EXPECT_EQ(archive_->cut(), CoverageLimit::kBytes);
  }
  EXPECT_EQ(warnings_, 2);
  Start();
  Tick();
  EXPECT_EQ(archive_->cut(), CoverageLimit::kBytes);
  EXPECT_EQ(warnings_, 3);
  Tick(100);
  EXPECT_EQ(archive_->cut(), CoverageLimit::kNone);
}

TEST_F(ArchiveTest, DoesNotWarnWhileItKeepsMostOfThePast) {
  limits_.age = Millis(40'000);
  limits_.bytes = 80'000;
  Start();
  Rounds(60);
  EXPECT_EQ(Limit(), CoverageLimit::kBytes);
  wall_ms_ -= 30'000;  // The past looks shorter, but nothing is deleted.
  Tick();
  EXPECT_EQ(warnings_, 0);
}

TEST_F(ArchiveTest, WarnsOfEachFullDiskThatTakesALongPast) {
  limits_.age = Millis(48'000);
  Start();
  for (int i = 1; i <= 2; ++i) {
    Rounds(2, 15);
    Rounds(1);
    EXPECT_EQ(archive_->cut(), CoverageLimit::kNone);
    auto file =
        archive_->vfs()->Open("d/" + std::to_string(i), OpenMode::kCreate);
    disk_.set_capacity(disk_.bytes_used());
    ASSERT_TRUE(file.value()->Preallocate(4096).ok());
    disk_.set_capacity(0);
    Tick();
    EXPECT_EQ(archive_->cut(), CoverageLimit::kFreeSpace);
    EXPECT_EQ(warnings_, i);
  }
}

class ArchiveClockTest : public ArchiveTest {
 protected:
  ArchiveClockTest() {
    limits_.age = Millis(2'400'000);
    limits_.bytes = 2 << 20;
    limits_.clock_patience = Millis(20'000);
    Start();
    Rounds(3, 10);
  }
  bool KeepsTheFirstState() {
    return Count("000000000001.marks") + Count("000000000001.wal.old") == 2;
  }
};

TEST_F(ArchiveClockTest, BriefStepsDeleteNothing) {
  // A file of marks spans 100 s, so some of these steps stay within a file.
  for (int i = 0; i < 40; ++i) {
    for (const int64_t step_ms : {9'000'000, 90'000, -9'000'000, -90'000}) {
      wall_ms_ += step_ms;
      Tick(3);
      wall_ms_ -= step_ms;
      Tick(3);
    }
  }
  EXPECT_TRUE(KeepsTheFirstState());
}

TEST_F(ArchiveClockTest, ARestartDoesNotConfirmAStep) {
  for (const bool restarts_first : {false, true}) {
    if (restarts_first) Start();
    wall_ms_ += 9'000'000;
    Tick(5);
    Start();
    Tick(5);
    wall_ms_ -= 9'000'000;
    Tick(30);
    EXPECT_TRUE(KeepsTheFirstState());
  }
}

TEST_F(ArchiveClockTest, ShortLivesAddUpToTrustInALastingStep) {
  wall_ms_ += 9'000'000;
  for (int life = 0; life < 6; ++life) {
    EXPECT_TRUE(life > 4 || KeepsTheFirstState()) << life;
    Start();
    Tick(5);
  }
  EXPECT_EQ(Count(".old"), 0);
  EXPECT_EQ(Limit(), CoverageLimit::kAge);
  EXPECT_EQ(warnings_, 0);
}

TEST_F(ArchiveTest, KeepsTheSnapshotAfterAGap) {
  state_bytes_ = 20'000;
  Start();
  Rounds(1);
  last_ = Index(100);
  Snapshot();
  Persist install{.term = Term(1)};
  install.base = {last_, Term(1)};
  ASSERT_TRUE(node_.storage->Append({install}).ok());
  Rounds(3);
  EXPECT_EQ(Count("0100.old"), 1);
  EXPECT_EQ(Count("snapshot-"), 2);
}

TEST_F(ArchiveTest, YieldsToTheLogASnapshotAndAStartWhilePacking) {
  Start();
  for (int cause = 0; cause < 3; ++cause) {
    disk_.set_capacity(0);
    Tick();
    for (int i = 0; i < 3; ++i) Write();
    ASSERT_TRUE(archive_->Step().value());
    ASSERT_EQ(Count("packing.tmp"), 1);
    disk_.set_capacity(disk_.bytes_used() - 40'000);
    if (cause == 0) Write();
    if (cause == 1) Snapshot();
    if (cause == 2) Start();
    EXPECT_FALSE(node_.storage->short_of_room());
    EXPECT_EQ(Count("packing.tmp"), 0);
    EXPECT_EQ(Limit(), CoverageLimit::kFreeSpace);
  }
}

TEST_F(ArchiveTest, YieldsAfterALogWriteThatHadNoReservedSpace) {
  Start();
  Rounds(2);
  ASSERT_GT(Count(".old"), 0);
  auto file = archive_->vfs()->Open("d/wal/next.tmp", OpenMode::kCreate);
  disk_.set_capacity(disk_.bytes_used());
  const std::string block(4096, 'x');
  EXPECT_TRUE(absl::IsResourceExhausted(file.value()->Write(0, block)));
  EXPECT_EQ(Count(".old"), 0);
}

TEST_F(ArchiveTest, PackingSurvivesAStartThatIsRepeated) {
  Start();
  Write();
  // This file keeps the first step from creating its directory.
  ASSERT_TRUE(disk_.Open("d/past", OpenMode::kCreate).ok());
  ASSERT_TRUE(archive_->Step().value());
  ASSERT_EQ(Count("packing.tmp"), 1);
  ASSERT_TRUE(disk_.Remove("d/past").ok());
  EXPECT_EQ(archive_->Step().status(), absl::OkStatus());
}

TEST_F(ArchiveTest, APowerCutWhilePackingLosesNoSegment) {
  Start();
  Write();
  node_ = {};
  const sim::SimDisk before = disk_;
  bool cut = true;
  for (int at = 1; cut; ++at) {
    disk_ = before;
    Archive archive(&disk_, "d", limits_, [] { return UINT64_MAX; });
    disk_.set_hook([left = at](const sim::FileOperation&) mutable {
      return --left == 0 ? absl::AbortedError("cut") : absl::OkStatus();
    });
    while (archive.Step().value_or(false)) continue;
    cut = disk_.dead();
    disk_.set_hook(nullptr);
    disk_.Crash(at);
    for (const auto& [path, bytes] : originals_) {
      ASSERT_TRUE(View(path).starts_with(bytes)) << path << " " << at;
    }
  }
}

TEST_F(ArchiveTest, MarksCoverOnlyTrustworthyTimes) {
  Start();
  Rounds(2, 100);
  EXPECT_EQ(ReadMarks(&disk_, "d", kCluster)->size(), 2u);
  EXPECT_EQ(At(100'999), "20");
  EXPECT_EQ(At(101'000), "40");
  EXPECT_TRUE(At(999).starts_with("that time is before"));
  EXPECT_TRUE(At(202'000).starts_with("that time is after"));
  Tick(10, /*caught_up=*/false);
  Tick(10);
  now_ = now_ + Millis(10'000);
  wall_ms_ += 10'000;
  Tick(10);
  Start();
  Tick(20);
  wall_ms_ -= 10'000;
  Tick(20);
  EXPECT_TRUE(At(205'000).starts_with("the node was cut off"));
  EXPECT_TRUE(At(225'000).starts_with("the node was stopped"));
  EXPECT_TRUE(At(240'500).starts_with("the node was stopped"));
  EXPECT_TRUE(At(255'000).ends_with("twice"));
  for (const int ms : {215'000, 245'000, 265'000}) EXPECT_EQ(At(ms), "40");
}

TEST_F(ArchiveTest, MarksAreBoundedWithAFrozenClock) {
  Start();
  for (int i = 0; i < 1000; ++i) {
    wall_ms_ = kEpochMs;
    Tick();
  }
  EXPECT_LE(ReadMarks(&disk_, "d", kCluster)->size() * kMarkBytes,
            limits_.bytes / 4);
}

TEST_F(ArchiveTest, ReadsTheSamples) {
  const auto sample = [](const std::string& name) {
    std::ifstream in("testdata/archive/" + name, std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  const std::vector<Mark> marks = {
      {{Index(3), Term(1)}, kEpochMs, kEpochMs + 999, false},
      {{Index(6), Term(5)}, kEpochMs + 1000, kEpochMs + 9000, true}};
  std::string bytes = sample("000000000001.marks");
  ASSERT_EQ(DecodeMarks(bytes, kCluster), marks);
  EXPECT_TRUE(DecodeMarks(bytes, kCluster + 1).empty());
  bytes[0] ^= 1;
  EXPECT_EQ(DecodeMarks(bytes, kCluster), std::vector{marks[1]});
  bytes = sample("000000000002.wal.old");
  ASSERT_TRUE(ReplaceFile(&disk_, "d", "000000000002.wal.old", bytes).ok());
  EXPECT_EQ(View("d/000000000002.wal"),
            sample("../wal/v1/wal/000000000002.wal"));
  bytes.pop_back();
  ASSERT_TRUE(ReplaceFile(&disk_, "d", "000000000002.wal.old", bytes).ok());
  EXPECT_EQ(View("d/000000000002.wal"), "error");
}

}  // namespace
}  // namespace raregistry::raft::storage
