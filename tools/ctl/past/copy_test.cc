// CopyPast and UnpinnedView on a simulated disk, whose node acts between their
// steps.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/storage/archive/archive.h"
#include "raft/storage/storage.h"
#include "registry/past/past_copier.h"
#include "registry/past/unpinned_view.h"
#include "sim/disk/sim_disk.h"

namespace raregistry::raft::storage {
namespace {

using registry::PastCopy;
using registry::PastReader;
using Loss = PastCopy::Loss;

// Calls `before` ahead of each Open and List.
class InterleavedDisk : public sim::SimDisk {
 public:
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path,
                                             OpenMode mode) override {
    if (before) before();
    return SimDisk::Open(path, mode);
  }
  absl::StatusOr<std::vector<std::string>> List(
      const std::string& path) override {
    if (before) before();
    return SimDisk::List(path);
  }

  std::function<void()> before;
};

// A node in the directory "d", and an empty directory "c" for its copy.
struct BusyNode {
  static constexpr WalOwner kOwner{ClusterId(7), {1, 1}};
  static constexpr StorageOptions kStorage = {.segment_bytes = 32 << 10};

  explicit BusyNode(int rounds, uint64_t archive_bytes = 1 << 20) {
    EXPECT_TRUE(
        Format(&disk, "d", {kOwner.cluster, kOwner.node, {kOwner.node}}).ok());
    EXPECT_TRUE(disk.MakeDir("c").ok());
    archive = std::make_unique<Archive>(
        &disk, "d",
        ArchiveLimits{.age = Millis(86'400'000), .bytes = archive_bytes},
        [this] { return free; });
    archive->Activate();
    node = Open(archive->vfs(), "d", kStorage).value();
    node.snapshots = SnapshotStore::Open(archive->vfs(), "d", kOwner).value();
    Rounds(rounds);
  }

  void Append(int count) {
    for (int i = 0; i < count; ++i) {
      Persist persist{.term = Term(1)};
      persist.entries.push_back({++last, Term(1), EntryKind::kNoop});
      EXPECT_TRUE(node.storage->Append({persist}).ok());
    }
  }
  void Tick() {
    now = now + kMarkInterval;
    archive->Observe(
        {now, (now - Time()).value() / 1000, {last, Term(1)}, true});
    while (archive->Step().value()) continue;
  }
  // Each round appends, takes a snapshot, and releases the log.
  void Rounds(int count) {
    for (int i = 0; i < count; ++i) {
      Append(14);
      registry::StateMachine state;
      state.GoOnFrom(last);
      state.BeginSnapshot();
      const SnapshotName name = {.last = {last, Term(1)},
                                 .digest = state.snapshot_digest(),
                                 .origin = kOwner.node};
      const auto writer = node.snapshots->Create(name, "").value();
      std::string bytes;
      while (state.TakeSlice(4096, &bytes)) continue;
      EXPECT_TRUE(writer->Append(bytes).ok() && writer->Finish().ok());
      EXPECT_TRUE(node.snapshots->Retain(1).ok());
      do {
        EXPECT_TRUE(node.storage->Release(last).ok());
      } while (node.storage->more_to_release());
      Tick();
    }
  }

  // Runs `act` once, ahead of the copy's call with the number `step`.
  void At(int step, const std::function<void()>& act) {
    disk.before = [this, step, act, calls = 0]() mutable {
      if (calls++ != step) return;
      acted = true;
      act();
    };
  }
  absl::StatusOr<PastCopy> Copy() {
    auto copy = registry::CopyPast(&disk, options);
    disk.before = nullptr;
    return copy;
  }
  PastReader Read(const std::string& dir) {
    return PastReader::OpenDirectory(&disk, dir).value();
  }
  int64_t FilesOfCopy() const {
    return std::ranges::count_if(disk.Files(), [](const std::string& path) {
      return path.starts_with("c/");
    });
  }
  // The copy has one proven range, which replays to its end.
  void ExpectWhole(Index first_max, Index last_min) {
    const PastReader reader = Read("c");
    EXPECT_EQ(reader.contents().problems, std::vector<std::string>());
    ASSERT_EQ(reader.ranges().size(), 1u);
    const registry::PastRange& range = reader.ranges().front();
    EXPECT_LE(range.first, first_max);
    EXPECT_GE(range.last, last_min);
    EXPECT_EQ(range.committed, range.last);
    EXPECT_EQ(reader.contents().marks.back().applied.index, range.last);
    registry::PastState state = reader.StateAt(range.first).value();
    EXPECT_TRUE(reader.Advance(&state, range.last).ok());
  }

  InterleavedDisk disk;
  uint64_t free = UINT64_MAX;
  std::unique_ptr<Archive> archive;
  OpenResult node;
  Index last;
  Time now;
  bool acted = false;
  registry::PastCopyOptions options = {
      .from = "d",
      .to = "c",
      .progress = [](uint64_t) { return absl::OkStatus(); },
      .pause =
          [this] {
            Append(1);
            Tick();
            return true;
          },
      .piece_bytes = 20'000};
};

TEST(PastCopyTest, FollowsRenamesAndPackingAtEveryStep) {
  for (int step = 0;; ++step) {
    SCOPED_TRACE(step);
    BusyNode busy(2, 150'000);
    const Index last = busy.last;
    busy.At(step, [&] { busy.Rounds(4), busy.Append(2); });
    ASSERT_EQ(busy.Copy().value().loss, Loss::kNone);
    if (!busy.acted) break;
    const std::string old = *busy.disk.Peek("d/wal/000000000005.wal.old");
    ASSERT_TRUE(old.starts_with("RaRegPK1"));
    busy.disk.Crash(0, sim::SimDisk::Loss::kEverything);
    busy.ExpectWhole(Index(0), last);
  }
}

TEST(PastCopyTest, BeginsLaterOrReportsAGapWhenFilesExpire) {
  for (const bool all : {false, true}) {
    std::map<Loss, int> losses;
    for (int step = 0;; step += 2) {
      SCOPED_TRACE(step);
      BusyNode busy(8, 12'000);
      const Index first = busy.Read("d").ranges().front().first;
      const Index last = busy.last;
      ASSERT_GT(first, Index(0));
      const std::string segment =
          "c/wal/" + ArchiveView(&busy.disk).List("d/wal").value()[0] + ".old";
      bool has_first = false;  // The first segment follows the first snapshot.
      busy.At(step, [&] {
        has_first = busy.disk.Peek(segment).has_value();
        if (all) busy.free = 0;
        busy.Rounds(1);
      });
      const Loss loss = busy.Copy().value().loss;
      if (!busy.acted) break;
      ++losses[loss];
      const Index later = busy.Read("d").ranges().front().first;
      if (loss != Loss::kGap) busy.ExpectWhole(later, last);
      const PastReader copy = busy.Read("c");
      EXPECT_GE(copy.ranges().back().committed, last);
      // Only expiry before the first listing may go unreported.
      const Index begins = copy.ranges().front().first;
      if (has_first || (loss == Loss::kNone && losses.size() > 1)) {
        EXPECT_EQ(begins, first);
      }
    }
    EXPECT_GT(losses[all ? Loss::kGap : Loss::kOldest], 0);
  }
}

TEST(PastCopyTest, BeginsLaterIfOnlyTheFirstSegmentExpires) {
  BusyNode busy(2, 150'000);
  ASSERT_EQ(busy.Read("d").ranges().front().first, Index(0));
  const std::string snapshot =
      ArchiveView(&busy.disk).List("d/snapshots").value()[0];
  busy.disk.before = [&] {
    if (busy.acted || !busy.disk.Peek("c/snapshots/" + snapshot + ".old")) {
      return;
    }
    busy.acted = true;
    EXPECT_TRUE(busy.disk.Remove("d/wal/000000000001.wal.old").ok());
  };
  EXPECT_EQ(busy.Copy().value().loss, Loss::kOldest);
  busy.ExpectWhole(busy.Read("d").ranges().front().first, busy.last);
}

TEST(PastCopyTest, KeepsAUsablePartThatTheNodeHasDeleted) {
  BusyNode busy(8, 12'000);
  const registry::PastRange before = busy.Read("d").ranges().front();
  const std::vector<std::string> names =
      ArchiveView(&busy.disk).List("d/wal").value();
  // The oldest part expires while its second segment is being copied.
  busy.disk.before = [&] {
    if (busy.acted || !busy.disk.Peek("c/wal/" + names[1] + ".old")) return;
    busy.acted = true;
    for (const std::string& path :
         {"d/snapshots/" + SnapshotFileName(before.first), "d/wal/" + names[0],
          "d/wal/" + names[1]}) {
      EXPECT_TRUE(busy.disk.Remove(path + ".old").ok());
    }
  };
  EXPECT_EQ(busy.Copy().value().loss, Loss::kGap);
  const PastReader copy = busy.Read("c");
  EXPECT_FALSE(busy.Read("d").StateAt(before.first + 1).ok());
  EXPECT_TRUE(copy.StateAt(before.first).ok());
  EXPECT_GT(copy.ranges().front().last, before.first);
  EXPECT_EQ(copy.ranges().back().committed, busy.last);
}

TEST(PastCopyTest, ReportsThatOnlyTheFirstSnapshotHasExpired) {
  BusyNode busy(8, 12'000);
  const Index first = busy.Read("d").ranges().front().first;
  const std::string path = "/snapshots/" + SnapshotFileName(first) + ".old";
  busy.disk.before = [&] {
    if (busy.acted || !busy.disk.Peek("c" + path)) return;
    busy.acted = true;
    EXPECT_TRUE(busy.disk.Remove("d" + path).ok());
  };
  EXPECT_EQ(busy.Copy().value().loss, Loss::kOldest);
  EXPECT_GT(busy.Read("c").ranges().front().first, first);
}

TEST(PastCopyTest, CopiesTheNewestSegmentUpToAReadError) {
  BusyNode busy(0);
  busy.Append(6);
  busy.Tick();
  busy.disk.set_hook([](const sim::FileOperation& call) {
    const bool fails = call.kind == sim::FileOperation::Kind::kRead &&
                       call.path == "d/wal/000000000001.wal" &&
                       call.offset + call.size > 20'000;
    return fails ? absl::DataLossError("EIO") : absl::OkStatus();
  });
  const PastCopy copy = busy.Copy().value();
  ASSERT_EQ(copy.unreadable.size(), 1u);
  EXPECT_TRUE(copy.unreadable[0].ends_with("first 20000 bytes of this file"));
  EXPECT_GT(copy.reader.ranges().front().last, Index(0));
}

TEST(PastCopyTest, IsUnreadableUntilItsMarksAreFinal) {
  BusyNode busy(2);
  busy.Append(1);
  busy.options.pause = [&] {
    EXPECT_FALSE(PastReader::OpenDirectory(&busy.disk, "c").ok());
    busy.Tick();
    return busy.acted = true;
  };
  ASSERT_TRUE(busy.Copy().ok());
  EXPECT_TRUE(busy.acted);
  busy.ExpectWhole(Index(0), busy.last);
}

TEST(PastCopyTest, EndsIfTheNodeIsAlwaysFaster) {
  BusyNode busy(8, 12'000);
  busy.options.progress = [&](uint64_t) {
    busy.Rounds(3);
    return absl::OkStatus();
  };
  EXPECT_TRUE(absl::IsDataLoss(busy.Copy().status()));
  EXPECT_EQ(busy.FilesOfCopy(), 0);
}

TEST(PastCopyTest, CutsOffAHalfWrittenRecordButKeepsCorruption) {
  for (int step = 0;; ++step) {
    BusyNode busy(0);
    busy.Append(3);
    busy.Tick();
    busy.Append(1);
    const std::string path = "d/wal/000000000001.wal";
    const std::string bytes = *busy.disk.Peek(path);
    const size_t at = bytes.find_last_not_of('\0');
    busy.disk.Poke(path, at, std::string(1, '\0'));
    busy.At(step, [&] { busy.disk.Poke(path, at, bytes.substr(at, 1)); });
    int reads = 0;  // of the whole segment, while its record is broken
    busy.disk.set_hook([&](const sim::FileOperation& call) {
      reads += !busy.acted && call.path == path && call.size >= bytes.size();
      return absl::OkStatus();
    });
    ASSERT_TRUE(busy.Copy().ok());
    EXPECT_EQ(busy.Read("c").contents().problems.empty(), reads < 2) << step;
    if (reads == 2) break;
    ASSERT_TRUE(busy.acted);
  }
}

TEST(PastCopyTest, KeepsTheEvidenceOfALostEnd) {
  BusyNode busy(1);
  busy.last = busy.last + 1, busy.Tick();
  busy.last = busy.last + 1, busy.Tick();
  const PastReader copy = busy.Copy().value().reader;
  EXPECT_EQ(copy.ranges().back().last + 2, busy.last);
  EXPECT_EQ(busy.Read("c").contents().marks.back().applied.index, busy.last);
}

TEST(PastCopyTest, AFailureOrACrashLeavesNothingThatLooksComplete) {
  for (const bool crash : {false, true}) {
    for (int step = 0;; ++step) {
      SCOPED_TRACE(step);
      BusyNode busy(2);
      int calls = 0;
      busy.disk.set_hook([&](const sim::FileOperation& call) {
        using enum sim::FileOperation::Kind;
        const bool reads = call.kind == kOpen || call.kind == kRead ||
                           call.kind == kSize || call.kind == kList;
        if (reads || calls++ != step) return absl::OkStatus();
        return crash ? absl::AbortedError("off")
                     : absl::ResourceExhaustedError("full");
      });
      if (busy.Copy().ok()) {
        EXPECT_LE(calls, step);
        break;
      }
      if (crash) busy.disk.Crash(step);
      if (busy.disk.Peek("c/identity")) busy.ExpectWhole(Index(0), busy.last);
      EXPECT_TRUE(crash || busy.FilesOfCopy() == 0);
    }
  }
}

TEST(PastCopyTest, LeavesTheNodeItsSpace) {
  BusyNode busy(6);
  uint64_t capacity = 0;
  const auto free = [&] { return capacity - busy.disk.bytes_used(); };
  busy.options.room = registry::NodeRoom::Of(&busy.disk, "d", free).value();
  const uint64_t reserved = busy.options.room.reserved_bytes();
  EXPECT_GT(reserved, ArchiveLimits().free_bytes + 2 * kWalSegmentBytes);
  capacity = busy.disk.bytes_used() + reserved + 5'000;
  busy.options.progress = [&](uint64_t) {
    EXPECT_GE(free() + PackedHeader(0).size() * 2, reserved);
    return absl::OkStatus();
  };
  const absl::Status status = busy.Copy().status();
  EXPECT_TRUE(absl::IsResourceExhausted(status));
  EXPECT_NE(status.message().find("another disk; nothing was saved"),
            std::string::npos);
  EXPECT_EQ(busy.FilesOfCopy(), 0);
  capacity += 100'000;
  busy.options.to = "e";
  ASSERT_TRUE(busy.disk.MakeDir("e").ok());
  EXPECT_TRUE(busy.Copy().ok());
}

TEST(PastCopyTest, ACopyIsNeitherOverwrittenNorStarted) {
  BusyNode busy(0);
  busy.Append(1);
  ASSERT_TRUE(busy.Copy().ok());
  const uint64_t digest = busy.disk.StateDigest();
  EXPECT_TRUE(absl::IsAlreadyExists(busy.Copy().status()));
  EXPECT_EQ(busy.disk.StateDigest(), digest);
  EXPECT_TRUE(absl::IsDataLoss(Open(&busy.disk, "c", {}).status()));
  EXPECT_FALSE(Format(&busy.disk, "c", {ClusterId(7), {1, 1}, {}}).ok());
}

TEST(UnpinnedViewTest, AnOpenFileFollowsTheNodeAndHoldsNoSpace) {
  BusyNode busy(0);
  busy.Append(10);
  const std::string path = "d/wal/000000000001.wal";
  const std::string original = *busy.disk.Peek(path);
  registry::UnpinnedView view(&busy.disk);
  const auto file = view.Open(path, OpenMode::kRead).value();
  const auto read = [&] {
    std::string bytes;
    const absl::Status status = file->Read(4096, SIZE_MAX / 2, &bytes);
    return status.ok() ? bytes : absl::StatusCodeToString(status.code());
  };
  ASSERT_TRUE(busy.disk.Rename(path, path + ".old").ok());
  EXPECT_TRUE(read() == original.substr(4096));
  const std::string packed =
      PackedHeader(original.size()) + PackZeros(original);
  ASSERT_TRUE(
      ReplaceFile(&busy.disk, "d/wal", "000000000001.wal.old", packed).ok());
  EXPECT_TRUE(read() == original.substr(4096));
  const uint64_t used = busy.disk.bytes_used();
  ASSERT_TRUE(busy.disk.Remove(path + ".old").ok());
  ASSERT_TRUE(busy.disk.SyncDir("d/wal").ok());
  EXPECT_EQ(busy.disk.bytes_used(), used - packed.size());
  EXPECT_TRUE(read() == "NOT_FOUND");
}

}  // namespace
}  // namespace raregistry::raft::storage
