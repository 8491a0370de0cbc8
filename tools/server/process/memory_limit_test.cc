#include "tools/server/process/memory_limit.h"

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

#include "gtest/gtest.h"

namespace raregistry::tools {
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
}

TEST_F(MemoryLimitTest, AContainerSeesItsGroupAsTheTop) {
  Write("/proc/self/cgroup", "4:cpu,memory:/docker/0123\n0::/\n");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "33554432\n");
  EXPECT_EQ(MemoryLimit(root_), 32 * kMib);
}

TEST(TakeMemoryLimit, MuchChangesNothingElse) {
  registry::ReplicaOptions options;
  const registry::Limits before = options.limits;
  TakeMemoryLimit(uint64_t{8} << 30, &options);
  EXPECT_EQ(options.limits, before);
  EXPECT_GT(options.memory, uint64_t{6} << 30);
}

TEST(TakeMemoryLimit, LittleBringsSnapshotsSooner) {
  registry::ReplicaOptions options;
  TakeMemoryLimit(64 * kMib, &options);
  EXPECT_EQ(options.limits.snapshot_bytes, 2 * kMib);
  EXPECT_EQ(options.memory, 40 * kMib / 6 * 5);
  EXPECT_TRUE(options.limits.valid());
  TakeMemoryLimit(kMib, &options);
  EXPECT_EQ(options.memory, 1u);
}

}  // namespace
}  // namespace raregistry::tools
