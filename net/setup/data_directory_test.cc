#include "net/setup/data_directory.h"

#include <linux/magic.h>

#include <cstdint>
#include <initializer_list>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

TEST(DataDirectory, WhereALockHoldsOnOneMachineOnly) {
  EXPECT_EQ(NameIfShared(NFS_SUPER_MAGIC), "NFS");
  EXPECT_EQ(NameIfShared(SMB2_SUPER_MAGIC), "SMB");
  // As statfs has it where its fields have 32 bits.
  EXPECT_EQ(NameIfShared(static_cast<int32_t>(CIFS_SUPER_MAGIC)), "SMB");
  for (const int64_t type : std::initializer_list<int64_t>{
           EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
           OVERLAYFS_SUPER_MAGIC}) {
    EXPECT_EQ(NameIfShared(type), "");
  }
  EXPECT_EQ(SharedFileSystem(testing::TempDir()), "");
}

}  // namespace
}  // namespace raregistry::net
