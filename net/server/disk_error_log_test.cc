#include "net/server/disk_error_log.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/server/trace_file.h"

namespace raregistry::net {
namespace {

class DiskErrors : public testing::Test {
 protected:
  std::vector<std::string> lines_;
  const Log log_{
      [this](Severity, const std::string& line) { lines_.push_back(line); }};
};

TEST_F(DiskErrors, ARepeatedErrorNeitherFloodsTheLogNorHidesAnother) {
  DiskErrorLog errors(log_);
  for (int64_t second = 0; second < 100; ++second) {
    const raft::Time now = raft::Time() + raft::Millis(1000 * second);
    errors.Add("open", absl::NotFoundError("missing"), now);
    errors.Add("write", absl::ResourceExhaustedError("full"), now);
    if (second == 1) errors.Add("write", absl::DataLossError("broken"), now);
  }
  const std::vector<std::string> expected = {
      "a disk operation failed: full", "a disk operation failed: broken",
      "a disk operation failed: full (similar failures since the last report: "
      "59)"};
  EXPECT_EQ(lines_, expected);
}

TEST_F(DiskErrors, TheEndOfATraceIsLoggedOnce) {
  PosixVfs vfs;
  const auto trace = TraceFile::Create(&vfs, "/dev/full", 0600, log_);
  ASSERT_TRUE(trace.ok()) << trace.status();
  for (int i = 0; i < 3; ++i) {
    (*trace)->Append("record");
    (*trace)->Flush();
  }
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_TRUE(lines_[0].ends_with("No space left on device")) << lines_[0];
}

}  // namespace
}  // namespace raregistry::net
