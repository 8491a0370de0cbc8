#include "registry/client/backoff.h"

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

TEST(BackoffTest, DoublesUpToItsLimitWithoutOverflow) {
  constexpr Backoff kBackoff{raft::Millis(16), raft::Millis(1'000)};
  EXPECT_EQ(kBackoff.Doubled(0), raft::Millis(16));
  EXPECT_EQ(kBackoff.Doubled(5), raft::Millis(512));
  for (const uint64_t times : {6UL, 50UL, 63UL, 64UL, UINT64_MAX}) {
    EXPECT_EQ(kBackoff.Doubled(times), raft::Millis(1'000));
  }
}

TEST(BackoffTest, AFreeRetryPostponesTheFirstDelay) {
  constexpr Backoff kBackoff{raft::Millis(2), raft::Millis(200)};
  EXPECT_EQ(kBackoff.AfterFreeRetry(0), raft::Millis(0));
  EXPECT_EQ(kBackoff.AfterFreeRetry(1), raft::Millis(0));
  EXPECT_EQ(kBackoff.AfterFreeRetry(2), raft::Millis(2));
  EXPECT_EQ(kBackoff.AfterFreeRetry(3), raft::Millis(4));
}

}  // namespace
}  // namespace raregistry::registry
