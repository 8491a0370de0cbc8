// Upgrades from each release in testdata/released to the current code.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "raft/base/version.h"
#include "raft/testing/skip.h"
#include "tools/load/rolling_upgrade.h"

namespace raregistry::tools {
namespace {

void ExpectUpgrade(const std::string& release, raft::Version version) {
  constexpr uint64_t kEntries = 5000;
  const std::string old =
      absl::StrCat("testdata/released/", release, "/registryd");
  TEST_NEEDS_RELEASE(old);
  const auto report = RunRollingUpgrade({.old_registryd = old,
                                         .new_registryd = "tools/registryd",
                                         .entries = kEntries,
                                         .verbose = true});
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_GE(report->mixed_entries, kEntries);
  EXPECT_GE(report->states_compared, 5u);  // after each replacement
  EXPECT_EQ(report->before, version);
  EXPECT_EQ(report->after, raft::kNewestVersion);
}

TEST(ReleasedUpgrade, FromBc9533e) {
  ExpectUpgrade("bc9533e", raft::Version(1));
}

TEST(ReleasedUpgrade, FromFc3cf09) {
  ExpectUpgrade("fc3cf09", raft::Version(2));
}

TEST(ReleasedUpgrade, From7cd5b43) {
  ExpectUpgrade("7cd5b43", raft::Version(3));
}

TEST(ReleasedUpgrade, FromCa17524) {
  ExpectUpgrade("ca17524", raft::Version(4));
}

TEST(ReleasedUpgrade, From121344c) {
  ExpectUpgrade("121344c", raft::Version(5));
}

TEST(ReleasedUpgrade, FromB94d789) {
  ExpectUpgrade("b94d789", raft::Version(6));
}

TEST(ReleasedUpgrade, From67b43a0) {
  ExpectUpgrade("67b43a0", raft::Version(6));
}

TEST(ReleasedUpgrade, FromC58d52c) {
  ExpectUpgrade("c58d52c", raft::Version(6));
}

}  // namespace
}  // namespace raregistry::tools
