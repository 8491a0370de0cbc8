#include "raft/storage/format/disk_record.h"

#include <string>

#include "gtest/gtest.h"

namespace raregistry::raft::storage {
namespace {

const Founders kFounders = {{{1, 1}, DiskId(UINT64_MAX)}, {{2, 5}, DiskId(3)}};

TEST(DiskRecordTest, ComesBackAsItWas) {
  for (const DiskRecord& record :
       {DiskRecord(), DiskRecord{.disk = DiskId(9), .cluster = FoundingId(4)},
        FoundedBy(kFounders, {2, 5})}) {
    const auto decoded = DecodeDiskRecord(EncodeDiskRecord(record));
    ASSERT_TRUE(decoded.ok()) << decoded.status();
    EXPECT_EQ(*decoded, record);
  }
}

// A node that used a corrupt disk ID would be refused by its cluster.
TEST(DiskRecordTest, CorruptionIsDetected) {
  const std::string good = EncodeDiskRecord(FoundedBy(kFounders, {1, 1}));
  for (size_t at = 0; at < good.size(); ++at) {
    EXPECT_FALSE(DecodeDiskRecord(good.substr(0, at)).ok()) << at;
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ 1);
    EXPECT_FALSE(DecodeDiskRecord(bad).ok()) << at;
  }
  EXPECT_FALSE(DecodeDiskRecord(good + "more").ok());
}

TEST(DiskRecordTest, TheFoundingIsNamedByItsDisks) {
  Founders other = kFounders;
  EXPECT_EQ(IdOf(other), IdOf(kFounders));
  other[1].disk = DiskId(4);
  EXPECT_NE(IdOf(other), IdOf(kFounders));
  EXPECT_EQ(IdOf({}), FoundingId(0));
}

}  // namespace
}  // namespace raregistry::raft::storage
