// Everything that a node does with its disk, cut at every file operation, and
// with a bit flipped in every block of every file. Here each operation dies in
// one way, and two bytes of a block are tried; all of it, which takes a
// quarter of an hour:
//   ./bazelw run //tools:simulate -- --disk_life=1 --jobs=2
#include "sim/disk_life.h"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

constexpr uint64_t kSeed = 1;

// The places are dealt out to so many tests, which Bazel's shards share.
// Only the long suite runs more than one.
constexpr uint64_t kParts = 8;

const DiskLife& Life() {
  static const auto* const life = new DiskLife(kSeed);
  return *life;
}

using LifeSums = std::map<std::string, uint64_t, std::less<>>;

// Runs it, and says what is wrong with it. What has happened is added to *sums.
void RunPlace(uint64_t place, LifeSums* sums) {
  const SimulationResult result = Simulate(Life().At(place));
  for (const auto* list : {&result.faults, &result.counts}) {
    for (const auto& [name, value] : *list) (*sums)[name] += value;
  }
  for (const Violation& violation : result.violations) {
    ADD_FAILURE() << Life().Describe(place) << ": " << ToString(violation.kind)
                  << ", " << violation.checker << ": " << violation.text
                  << "\nreproduce: ./bazelw run //tools:simulate -- "
                     "--disk_life="
                  << kSeed << " --seed=" << place;
  }
}

uint64_t OperationCount(FileOperation::Kind kind, std::string_view name) {
  uint64_t count = 0;
  for (const auto& operation : Life().operations(DiskLife::kNode)) {
    count += operation.what.kind == kind &&
             operation.what.path.find(name) != std::string::npos;
  }
  return count;
}

TEST(DiskLifeTest, HasEverythingInIt) {
  using Kind = FileOperation::Kind;
  EXPECT_EQ(OperationCount(Kind::kLockDir, "data"), 2u) << "boots";
  EXPECT_GT(OperationCount(Kind::kWrite, "/wal/"), 50u) << "appends";
  EXPECT_GT(OperationCount(Kind::kRename, "/wal/"), 10u) << "rolls";
  EXPECT_GT(OperationCount(Kind::kRemove, ".wal"), 5u) << "log released";
  EXPECT_GT(OperationCount(Kind::kWrite, "local.tmp"), 20u) << "in slices";
  EXPECT_GT(OperationCount(Kind::kRename, "local.tmp"), 4u) << "own snapshots";
  EXPECT_GT(OperationCount(Kind::kWrite, "received.part"), 4u) << "in pieces";
  EXPECT_EQ(OperationCount(Kind::kRename, "received.part"), 1u) << "installed";
  EXPECT_GT(OperationCount(Kind::kRemove, "snapshots/snapshot-"), 3u)
      << "retained";
  EXPECT_EQ(Life().moments().size(), 3u);
  const SimulationResult result = Simulate(Life().undisturbed());
  EXPECT_TRUE(result.violations.empty());
}

class DiskLifePart : public testing::TestWithParam<uint64_t> {};

TEST_P(DiskLifePart, PowerCutAtEveryFileOperation) {
  const uint64_t operations = Life().cuts() / DiskLife::kWays;
  LifeSums sums;
  uint64_t runs = 0;
  for (uint64_t i = GetParam(); i < operations; i += kParts) {
    RunPlace(DiskLife::kWays * i + runs++ % DiskLife::kWays, &sums);
  }
  EXPECT_GE(sums["crashes_in_disk_jobs"] + sums["crashes_in_boot"], runs);
}

// Harmless, refused with a clear message, or the last batch is cut.
TEST_P(DiskLifePart, ABitInEveryBlock) {
  constexpr uint64_t kBytesApart = 251;  // two to a block
  LifeSums sums;
  uint64_t runs = 0;
  for (uint64_t i = GetParam() * kBytesApart; i < Life().flips();
       i += kParts * kBytesApart) {
    RunPlace(Life().cuts() + i, &sums);
    ++runs;
  }
  EXPECT_EQ(sums["sectors_rotted"] + sums["damage_withheld"], runs);
  EXPECT_GT(sums["damage_harmless"], 0u);
  EXPECT_GT(sums["copies_refused"], 0u);
  EXPECT_EQ(sums["copies_refused"], sums["damage_plain"]);
}

INSTANTIATE_TEST_SUITE_P(All, DiskLifePart,
                         testing::Range<uint64_t>(0, raft::Shortened(kParts,
                                                                     kParts)));

}  // namespace
}  // namespace raregistry::sim
