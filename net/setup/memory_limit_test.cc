#include "net/setup/memory_limit.h"

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

constexpr uint64_t kMib = 1 << 20;

class MemoryLimitTest : public testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text;
  }

  const std::string root_ =
      testing::TempDir() +
      testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(MemoryLimitTest, WithoutGroupsTheMachineIsTheLimit) {
  EXPECT_GT(MemoryLimit(root_), 64 * kMib);
  EXPECT_LT(MemoryLimit(root_), UINT64_MAX);
}

TEST_F(MemoryLimitTest, TheLeastOfAllGroupsAbove) {
  Write("/proc/self/cgroup", "0::/system.slice/registry.service\n");
  Write("/sys/fs/cgroup/system.slice/registry.service/memory.max", "max\n");
  Write("/sys/fs/cgroup/system.slice/memory.max", "50331648\n");
  EXPECT_EQ(MemoryLimit(root_), 48 * kMib);
  Write("/sys/fs/cgroup/system.slice/memory.high", "33554432\n");
  EXPECT_EQ(MemoryLimit(root_), 32 * kMib);
}

TEST_F(MemoryLimitTest, AContainerSeesItsGroupAsTheTop) {
  Write("/proc/self/cgroup", "4:cpu,memory:/docker/0123\n0::/\n");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "33554432\n");
  EXPECT_EQ(MemoryLimit(root_), 32 * kMib);
}

TEST(TakeMemoryLimit, MuchChangesNothingElse) {
  registry::ReplicaOptions options;
  const registry::Limits before = options.limits;
  TakeMemoryLimit(uint64_t{16} << 30, 16 * kMib, &options);
  EXPECT_EQ(options.limits, before);
  EXPECT_EQ(options.raft_limits, raft::Limits());
  EXPECT_EQ(options.peer_queue_bytes_max, registry::kPeerQueueBytesMax);
  EXPECT_EQ(options.client_queue_bytes_max, registry::kClientQueueBytesMax);
  EXPECT_GT(options.memory, uint64_t{12} << 30);
}

TEST(TakeMemoryLimit, LittleBringsSnapshotsSooner) {
  registry::ReplicaOptions options;
  TakeMemoryLimit(64 * kMib, 16 * kMib, &options);
  EXPECT_EQ(options.limits.snapshot_bytes, 2 * kMib);
  EXPECT_EQ(options.memory, 40 * kMib / 6 * 5);
  EXPECT_TRUE(options.limits.valid());
  TakeMemoryLimit(kMib, 16 * kMib, &options);
  EXPECT_EQ(options.memory, 1u);
  EXPECT_TRUE(options.limits.valid());
  EXPECT_TRUE(options.raft_limits.valid());
}

TEST(TakeMemoryLimit, ReportsWhatDoesNotFit) {
  registry::ReplicaOptions options;
  // The buffers' half has 48 MiB, and their minimums add up to 17 MiB.
  EXPECT_EQ(TakeMemoryLimit(128 * kMib, 64 * kMib, &options), 32 * kMib);
  EXPECT_EQ(options.memory, 96 * kMib / 6 * 5);
}

TEST(TakeMemoryLimit, TheBuffersPayForHttpClients) {
  constexpr uint64_t kFeatures = 30 * kMib;
  EXPECT_EQ(HttpShareOf(256 * kMib, kFeatures, {}), 74 * kMib / 3);
  EXPECT_EQ(HttpShareOf(64 * kMib, kFeatures, {}), 8 * kMib);
  for (uint64_t limit = 192 * kMib; limit < 20'000 * kMib; limit += limit / 8) {
    registry::ReplicaOptions with;
    with.members.resize(5);
    registry::ReplicaOptions without = with;
    const uint64_t http = HttpShareOf(limit, kFeatures, with);
    EXPECT_EQ(TakeMemoryLimit(limit, kFeatures + http, &with), 0U) << limit;
    TakeMemoryLimit(limit, kFeatures, &without);
    EXPECT_EQ(with.memory, without.memory);
  }
}

TEST(TakeMemoryLimit, AllBoundsTogetherFitBesideAFullState) {
  constexpr uint64_t kFeatures = 30 * kMib;
  constexpr uint64_t kFollowers = 4;
  for (uint64_t limit = 256 * kMib; limit < 20'000 * kMib; limit += limit / 8) {
    registry::ReplicaOptions options;
    options.members.resize(kFollowers + 1);
    EXPECT_EQ(TakeMemoryLimit(limit, kFeatures, &options), 0U);
    const registry::Limits& limits = options.limits;
    const uint64_t process_and_log = 16 * kMib + 4 * limits.snapshot_bytes;
    // The state has as much room as in release 1.2.
    EXPECT_EQ(options.memory, (limit - process_and_log) / 6 * 5);
    const uint64_t state = options.memory / 2 / 5 * 6;
    EXPECT_LE(
        process_and_log + state + kFeatures + limits.history_bytes +
            limits.snapshot_copy_bytes +
            (2 + registry::kWatchBytesPerRequestByte) * limits.request_bytes +
            options.raft_limits.uncommitted_bytes +
            options.all_client_queues_bytes_max +
            kFollowers * options.peer_queue_bytes_max,
        limit);
  }
}

}  // namespace
}  // namespace raregistry::net
