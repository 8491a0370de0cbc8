#include "net/server/host_vfs.h"

#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "raft/storage/storage.h"

namespace raregistry::net {
namespace {

class HostVfsTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(dir_.data()), nullptr);
    const auto locked = PosixVfs::Locked(dir_);
    ASSERT_TRUE(locked.ok());
    vfs_.Adopt(*locked);
    ASSERT_TRUE(
        raft::storage::Format(&vfs_, dir_,
                              {.cluster = raft::ClusterId(7), .node = {1, 1}})
            .ok());
    auto opened = raft::storage::Open(&vfs_, dir_, {.segment_bytes = kSegment});
    ASSERT_TRUE(opened.ok()) << opened.status();
    storage_ = std::move(opened->storage);
    vfs_.BeginServing();
  }

  // Appends an entry that needs a new segment.
  absl::Status Roll() {
    raft::Persist persist{.token = raft::PersistToken(1),
                          .term = raft::Term(1)};
    persist.entries.push_back(
        {.index = raft::Index(++last_),
         .term = raft::Term(1),
         .payload = raft::Bytes(std::string(kSegment, 'x'))});
    return storage_->Append({persist});
  }

  // Another thread calls `then` as soon as the log waits for a descriptor.
  bool RollsWithoutDescriptors(const std::function<void()>& then) {
    getrlimit(RLIMIT_NOFILE, &limit_);
    std::thread other([&] {
      while (!vfs_.waiting()) {
        std::this_thread::yield();
      }
      then();
    });
    const rlimit none{0, limit_.rlim_max};
    setrlimit(RLIMIT_NOFILE, &none);
    const bool rolled = Roll().ok();
    other.join();
    RestoreLimit();
    return rolled;
  }
  void RestoreLimit() { setrlimit(RLIMIT_NOFILE, &limit_); }

  static constexpr uint64_t kSegment = 1 << 16;
  std::string dir_ = testing::TempDir() + "host_vfs.XXXXXX";
  HostVfs vfs_{Log()};
  std::unique_ptr<raft::storage::Storage> storage_;
  uint64_t last_ = 0;
  rlimit limit_{};
};

TEST_F(HostVfsTest, AWriteToADeletedSegmentFails) {
  const auto names = vfs_.List(dir_ + "/wal");
  for (const std::string& name : names.value()) {
    ASSERT_TRUE(vfs_.Remove(dir_ + "/wal/" + name).ok());
  }
  const raft::Persist vote{.token = raft::PersistToken(1),
                           .term = raft::Term(1)};
  EXPECT_FALSE(storage_->Append({vote}).ok());
}

TEST_F(HostVfsTest, WritesOnlyToTheLockedDirectory) {
  EXPECT_TRUE(vfs_.CheckLog().ok());
  std::filesystem::rename(dir_, dir_ + "-old");
  EXPECT_TRUE(absl::IsUnavailable(vfs_.CheckLog()));
  std::filesystem::create_directories(dir_ + "/wal");
  EXPECT_TRUE(absl::IsUnavailable(vfs_.CheckLog()));
  EXPECT_TRUE(absl::IsUnavailable(vfs_.CheckPath()));
  EXPECT_TRUE(Roll().ok());
  EXPECT_TRUE(vfs_.Identify(dir_ + "-old/wal/000000000002.wal").ok());
  EXPECT_TRUE(vfs_.RemoveTree(dir_ + "/wal").ok());
  EXPECT_FALSE(std::filesystem::exists(dir_ + "-old/wal"));
  EXPECT_TRUE(std::filesystem::is_empty(dir_ + "/wal"));
}

TEST_F(HostVfsTest, NoticesAnEmptiedDirectory) {
  std::filesystem::remove_all(dir_ + "/wal");
  std::filesystem::create_directory(dir_ + "/wal");
  EXPECT_TRUE(absl::IsUnavailable(vfs_.CheckLog()));
}

TEST_F(HostVfsTest, NeverReplacesASegment) {
  const std::string path = dir_ + "/wal/000000000002.wal";
  std::ofstream(path) << "precious";
  EXPECT_TRUE(absl::IsAlreadyExists(Roll()));
  EXPECT_EQ(std::filesystem::file_size(path), 8U);
}

TEST_F(HostVfsTest, WaitsForADescriptorUntilTheNodeStops) {
  EXPECT_TRUE(RollsWithoutDescriptors([this] { RestoreLimit(); }));
  EXPECT_FALSE(RollsWithoutDescriptors([this] { vfs_.StopWaiting(); }));
}

TEST_F(HostVfsTest, ASegmentNeverBecomesStandardOutput) {
  const int saved = dup(STDOUT_FILENO);
  close(STDOUT_FILENO);
  const absl::Status rolled = Roll();
  const ssize_t written = write(STDOUT_FILENO, "hello", 5);
  dup2(saved, STDOUT_FILENO);
  close(saved);
  EXPECT_TRUE(rolled.ok());
  EXPECT_EQ(written, -1);
}

}  // namespace
}  // namespace raregistry::net
