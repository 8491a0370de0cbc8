#include "net/server/posix_vfs.h"

#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <string>

#include "gtest/gtest.h"
#include "raft/storage/storage.h"
#include "raft/storage/vfs_conformance.h"
#include "raft/storage/vfs_crash_contract.h"

namespace raregistry::raft::storage {
namespace {

VfsUnderTest MakePosixVfsUnderTest() {
  static int count = 0;
  const char* root = std::getenv("TEST_TMPDIR");
  std::string folder = std::string(root == nullptr ? "/tmp" : root) +
                       "/posix_vfs_test." + std::to_string(getpid()) + "." +
                       std::to_string(++count);
  EXPECT_EQ(mkdir(folder.c_str(), 0700), 0);
  return {std::make_unique<net::PosixVfs>(), folder};
}

INSTANTIATE_TEST_SUITE_P(PosixVfs, VfsConformance,
                         ::testing::Values(MakePosixVfsUnderTest));
INSTANTIATE_TEST_SUITE_P(PosixVfs, StorageConformance,
                         ::testing::Values(MakePosixVfsUnderTest));

// A file system of its own in memory, of 1 MiB, for which this process goes
// into a name space where it may mount.
VfsUnderTest MakeSmallPosixVfs() {
  static const bool may_mount = [] {
    const std::string uid = "0 " + std::to_string(getuid()) + " 1";
    const std::string gid = "0 " + std::to_string(getgid()) + " 1";
    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0) return false;
    std::ofstream("/proc/self/setgroups") << "deny";
    return bool(std::ofstream("/proc/self/uid_map") << uid << std::flush) &&
           bool(std::ofstream("/proc/self/gid_map") << gid << std::flush);
  }();
  VfsUnderTest test = MakePosixVfsUnderTest();
  if (!may_mount ||
      mount("small", test.root.c_str(), "tmpfs", 0, "size=1m") != 0) {
    test.root.clear();
  }
  return test;
}

INSTANTIATE_TEST_SUITE_P(PosixVfs, SmallDiskConformance,
                         ::testing::Values(MakeSmallPosixVfs));

// XFS wants room for all of it once more, and a full disk has none. A file that
// may only be read takes no request at all.
TEST(PosixVfs, AsksOnceForTheRoomOfAFile) {
  constexpr uint64_t kSize = 1 << 20;
  const VfsUnderTest test = MakePosixVfsUnderTest();
  const std::string path = test.root + "/spare";
  const auto file = test.vfs->Open(path, OpenMode::kCreate);
  ASSERT_TRUE(file.ok());
  ASSERT_TRUE((*file)->Preallocate(kSize).ok());
  const auto again = test.vfs->Open(path, OpenMode::kRead);
  ASSERT_TRUE(again.ok());
  EXPECT_TRUE((*again)->Preallocate(kSize).ok());
  EXPECT_FALSE((*again)->Preallocate(kSize + 1).ok());
  // A copy may have its size without its blocks.
  const auto sparse = test.vfs->Open(test.root + "/copy", OpenMode::kCreate);
  ASSERT_TRUE(sparse.ok());
  ASSERT_TRUE((*sparse)->Truncate(kSize).ok());
  const auto copy = test.vfs->Open(test.root + "/copy", OpenMode::kRead);
  EXPECT_FALSE((*copy)->Preallocate(kSize).ok());
}

// A node may lack the right to open the folder that its directory is in, or
// that may be of a file system which cannot be synced.
TEST(PosixVfs, ADirectoryNeedsNoRightsOutsideOfIt) {
  class Strict : public net::PosixVfs {
   public:
    absl::Status SyncDir(const std::string& path) override {
      return path == forbidden ? answer : PosixVfs::SyncDir(path);
    }
    std::string forbidden;
    absl::Status answer;
  };
  const VfsUnderTest test = MakePosixVfsUnderTest();
  const std::string dir = test.root + "/node";
  const Identity identity = {.cluster = ClusterId(7), .node = {1, 1}};
  Strict vfs;
  ASSERT_TRUE(Format(&vfs, dir, identity).ok());
  for (const absl::Status& answer :
       {absl::PermissionDeniedError(""), absl::UnimplementedError("")}) {
    vfs.answer = answer;
    vfs.forbidden = test.root;
    const std::string other =
        dir + std::to_string(static_cast<int>(answer.code()));
    EXPECT_TRUE(Format(&vfs, other, identity).ok());
    EXPECT_TRUE(Open(&vfs, dir, {}).ok());
    vfs.forbidden = dir;
    EXPECT_EQ(Open(&vfs, dir, {}).status(), answer);
  }
  vfs.forbidden = test.root;
  vfs.answer = absl::DataLossError("EIO");
  EXPECT_EQ(Open(&vfs, dir, {}).status(), vfs.answer);
  EXPECT_EQ(Format(&vfs, test.root + "/another", identity), vfs.answer);
}

TEST(PosixVfs, AFullDiskIsResourceExhausted) {
  struct stat info;
  TEST_NEEDS(stat("/dev/full", &info) == 0, "/dev/full");
  net::PosixVfs vfs;
  auto file = vfs.Open("/dev/full", OpenMode::kReadWrite);
  ASSERT_TRUE(file.ok()) << file.status();
  const absl::Status status = (*file)->Write(0, "x");
  EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
  EXPECT_EQ(status.message(), "write /dev/full: No space left on device");
}

// Runs `what` in a process of its own that then is killed, as by SIGKILL in the
// middle of its life: no destructor, no close.
void DieAfter(const std::function<void()>& what) {
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    what();
    raise(SIGKILL);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  ASSERT_TRUE(WIFSIGNALED(status)) << status;
}

// What was done before a process dies is there: not one outcome of several.
TEST(PosixVfs, TheDeathOfAProcessForgetsNothing) {
  for (const CrashCase& crash : CrashCases()) {
    const VfsUnderTest test = MakePosixVfsUnderTest();
    ASSERT_TRUE(MakeDurably(crash, test.vfs.get(), test.root).ok())
        << crash.name;
    DieAfter([&] {
      net::PosixVfs vfs;
      if (!crash.act(&vfs, test.root).ok()) _exit(1);
    });
    EXPECT_EQ(ShowFolder(test.vfs.get(), test.root), crash.allowed.front())
        << crash.name;
  }
}

TEST(PosixVfs, ALockHoldsAgainstOthersUntilItsProcessDies) {
  const VfsUnderTest test = MakePosixVfsUnderTest();
  net::PosixVfs other;
  {
    auto lock = test.vfs->LockDir(test.root);
    ASSERT_TRUE(lock.ok());
    EXPECT_TRUE(absl::IsFailedPrecondition(other.LockDir(test.root).status()));
    DieAfter([&] {  // another process: exits by itself if it got the lock
      if (other.LockDir(test.root).ok()) _exit(1);
    });
  }
  // A process that holds it is killed: it is free.
  DieAfter([&] {
    static const auto lock = other.LockDir(test.root);
    if (!lock.ok()) _exit(1);
  });
  EXPECT_TRUE(other.LockDir(test.root).ok());
}

// A lock must not outlive its process in a child that it started.
TEST(PosixVfs, DescriptorsAreNotInherited) {
  VfsUnderTest test = MakePosixVfsUnderTest();
  auto lock = test.vfs->LockDir(test.root);
  ASSERT_TRUE(lock.ok());
  auto file = test.vfs->Open(test.root + "/f", OpenMode::kCreate);
  ASSERT_TRUE(file.ok());
  const std::string count =
      "test $(ls -l /proc/self/fd | grep -c '" + test.root + "') = 0";
  EXPECT_EQ(std::system(count.c_str()), 0);
}

}  // namespace
}  // namespace raregistry::raft::storage
