// Tests that the traces of earlier releases still replay identically.
#include <fstream>
#include <iterator>
#include <string>

#include "gtest/gtest.h"
#include "registry/replica/replay.h"

namespace raregistry::registry {
namespace {

absl::StatusOr<ReplayReport> Replay(const std::string& name) {
  std::ifstream file("testdata/traces/" + name, std::ios::binary);
  const std::string trace{std::istreambuf_iterator<char>(file), {}};
  return ReplayTrace(trace);
}

TEST(ReleasedTraceTest, Version1) {
  const absl::StatusOr<ReplayReport> report = Replay("v1/n1.trace");
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_EQ(report->release, "1.0.0");
  EXPECT_EQ(report->steps, 65u);
  EXPECT_EQ(report->applied, raft::Index(6));
  EXPECT_FALSE(report->mismatch.has_value()) << report->mismatch->what;
}

// These traces come from a cluster of version 2.
TEST(ReleasedTraceTest, Version2) {
  for (const char* name : {"v2/n1.trace", "v2/n2.trace", "v2/n3.trace"}) {
    const absl::StatusOr<ReplayReport> report = Replay(name);
    ASSERT_TRUE(report.ok()) << report.status();
    EXPECT_EQ(report->applied, raft::Index(12)) << name;
    EXPECT_FALSE(report->mismatch.has_value()) << report->mismatch->what;
  }
}

// The trace has digests of ActFor, which has gained fields since.
TEST(ReleasedTraceTest, Version3) {
  const absl::StatusOr<ReplayReport> report = Replay("v3/n1.trace");
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_EQ(report->release, "1.2.0");
  EXPECT_GE(report->applied, raft::Index(10));
  EXPECT_FALSE(report->mismatch.has_value()) << report->mismatch->what;
}

// Release 1.4 freed names and answered watches at a pace of its own.
TEST(ReleasedTraceTest, Version5) {
  const absl::StatusOr<ReplayReport> report = Replay("v5/n1.trace");
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_EQ(report->release, "1.4.0");
  EXPECT_GE(report->applied, raft::Index(900));
  EXPECT_FALSE(report->mismatch.has_value()) << report->mismatch->what;
}

}  // namespace
}  // namespace raregistry::registry
