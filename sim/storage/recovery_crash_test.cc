// `registryd recover` is killed, or the power goes, at each of its file
// operations. The directory still tells all that it knew, the recovery can be
// repeated, and what is left opens.
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "gtest/gtest.h"
#include "raft/storage/storage.h"
#include "registry/recovery/survivor.h"
#include "registry/wire/command_codec.h"
#include "sim/disk/sim_disk.h"

namespace raregistry::sim {
namespace {

constexpr char kDir[] = "n1";
constexpr uint64_t kNames = 40;

raft::storage::Identity Member() {
  return {.cluster = raft::ClusterId(0xc1),
          .node = {.slot = 1, .incarnation = 1},
          .initial_voters = {{1, 1}, {2, 1}, {3, 1}}};
}

// A member that has committed some names, and was stopped.
SimDisk DiskOfMember(bool corrupt_end) {
  SimDisk disk;
  EXPECT_TRUE(disk.MakeDir(kDir).ok());
  const raft::DiskRecord record =
      raft::FoundedBy({{Member().node, raft::DiskId(9)}}, Member().node);
  EXPECT_TRUE(raft::storage::Format(&disk, kDir, Member(), record).ok());
  auto opened =
      raft::storage::Open(&disk, kDir, raft::storage::StorageOptions::Tiny());
  EXPECT_TRUE(opened.ok()) << opened.status();
  raft::Index index;
  const auto append = [&](const registry::Command& command) {
    ++index;
    const raft::Persist persist{
        .token = raft::PersistToken(index.value()),
        .term = raft::Term(3),
        .entries = {{.index = index,
                     .term = raft::Term(3),
                     .payload = raft::Bytes(EncodeCommand(command))}}};
    EXPECT_TRUE(opened->storage->Append({persist}).ok());
  };
  append({.operation = registry::OpenSession{"permanent", raft::Duration(0)}});
  const registry::SessionId session(index.value());
  uint64_t sequence = 0;
  const auto act = [&](registry::Operation operation) {
    append({.session = session,
            .sequence = registry::Sequence(++sequence),
            .operation = std::move(operation)});
  };
  act(registry::CreateRegistry{.registry = "r"});
  for (uint64_t n = 0; n < kNames; ++n) {
    act(registry::Register{.registry = "r", .key = std::to_string(n)});
  }
  if (corrupt_end) {
    act(registry::Register{.registry = "r", .key = "dropped"});
    disk.Crash(0);
    EXPECT_NE(disk.FlipNewestBit(1), "");
  }
  opened->storage.reset();
  return disk;
}

absl::Status Recover(SimDisk* disk, uint64_t seconds) {
  absl::StatusOr<registry::Survivor> survivor =
      registry::ReadSurvivor(disk, kDir);
  if (!survivor.ok()) return survivor.status();
  EXPECT_EQ(survivor->state.registration_count(), kNames);
  return registry::BeginAnew(disk, kDir, *std::move(survivor),
                             {.disk = raft::DiskId(seconds),
                              .unix_seconds = seconds,
                              .contact = "a/b"});
}

bool StartsInOldCluster(SimDisk disk) {
  const auto opened =
      raft::storage::Open(&disk, kDir, raft::storage::StorageOptions::Tiny());
  return opened.ok() && !raft::IsRecovered(opened->recovered.disk.cluster);
}

using RecoveryCrash = testing::TestWithParam<bool>;
INSTANTIATE_TEST_SUITE_P(IntactAndCorruptEnd, RecoveryCrash, testing::Bool());

TEST_P(RecoveryCrash, AtEveryOperation) {
  const SimDisk before = DiskOfMember(GetParam());
  uint64_t operations = 0;
  SimDisk whole = before;
  whole.set_hook([&](const FileOperation&) {
    ++operations;
    return absl::OkStatus();
  });
  ASSERT_TRUE(Recover(&whole, 1).ok());
  ASSERT_GT(operations, 10u);
  for (uint64_t fatal = 1; fatal <= operations; ++fatal) {
    for (uint64_t draw = 0; draw < 20; ++draw) {
      SCOPED_TRACE("at operation " + std::to_string(fatal) + ", draw " +
                   std::to_string(draw));
      SimDisk disk = before;
      uint64_t done = 0;
      disk.set_hook([&](const FileOperation&) {
        return ++done == fatal ? absl::AbortedError("power cut")
                               : absl::OkStatus();
      });
      EXPECT_FALSE(Recover(&disk, 1).ok());
      disk.set_hook(nullptr);
      draw == 0 ? disk.Kill() : disk.Crash(draw);
      EXPECT_FALSE(GetParam() && StartsInOldCluster(disk));
      ASSERT_TRUE(Recover(&disk, 2).ok());
      disk.Crash(draw, SimDisk::Loss::kEverything);
      const auto opened = raft::storage::Open(
          &disk, kDir, raft::storage::StorageOptions::Tiny());
      ASSERT_TRUE(opened.ok()) << opened.status();
      EXPECT_TRUE(raft::IsRecovered(opened->recovered.disk.cluster));
      EXPECT_EQ(opened->recovered.base.index,
                opened->recovered.snapshot->id.last.index);
      EXPECT_GT(opened->recovered.base.index.value(), uint64_t{1} << 40);
    }
  }
}

}  // namespace
}  // namespace raregistry::sim
