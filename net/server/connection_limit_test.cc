#include "net/server/connection_limit.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

TEST(ConnectionLimitTest, TheLowestLimitDecidesAndIsNamed) {
  constexpr uint64_t kGib = 1 << 30;
  const auto expect = [](ConnectionResources given, size_t programs,
                         const char* cause) {
    const ConnectionLimit limit = ChooseConnectionLimit(given);
    EXPECT_EQ(limit.programs, programs) << cause;
    EXPECT_THAT(limit.text, testing::HasSubstr(cause));
    EXPECT_LT(limit.programs + limit.reserve, given.descriptors);
  };
  expect({0, 524'288, 16 * kGib}, 65'536, "memory_mib");
  expect({0, 524'288, kGib / 4}, 10'000, "memory_mib");
  expect({0, 20'000, 16 * kGib}, 19'488, "ulimit -n");
  expect({0, 1'024, 16 * kGib}, 512, "ulimit -n");
  expect({0, 1'024, 16 * kGib, /*embedded=*/true}, 256, "ulimit -n");
  expect({100'000, 524'288, kGib}, 100'000, "max_connections is 100000");
  expect({100'000, 20'000, kGib}, 19'488, "20000 file descriptors");
}

}  // namespace
}  // namespace raregistry::net
