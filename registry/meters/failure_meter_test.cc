#include "registry/meters/failure_meter.h"

#include <string>

#include "gtest/gtest.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {
namespace {

TEST(FailureCauseTest, NamesEachLimit) {
  using top::FailingRequests;
  const auto cause = [](Error error, std::string_view detail) {
    return CauseOfFailure(error, std::string(detail) + "7",
                          RequestClass::kWrite);
  };
  EXPECT_EQ(cause(Error::kNoSpace, kTooManyMessages),
            FailingRequests::MESSAGES);
  EXPECT_EQ(cause(Error::kNoSpace, kTooManySessions),
            FailingRequests::SESSION_QUOTA);
  EXPECT_EQ(cause(Error::kNoSpace, kDiskFull), FailingRequests::STORAGE);
  EXPECT_EQ(cause(Error::kNoSpace, "queue"), FailingRequests::OTHER_LIMIT);
  EXPECT_EQ(cause(Error::kUnavailable, kTooManyWatches),
            FailingRequests::WATCHES);
  EXPECT_EQ(cause(Error::kOutcomeUnknown, ""), FailingRequests::WRITES);
}

TEST(FailureMeterTest, ASlowClientFailsThreeTimesWithoutASuccess) {
  FailureMeter meter;
  const FailureMeter::Sender curl{"curl", ""};
  for (int64_t second = 1; second <= 60; ++second) {
    meter.Advance(raft::Time(second * 1'000'000));
    EXPECT_EQ(meter.Sustained().size(), second > 30 && second <= 50 ? 1U : 0U)
        << second;
    if (second % 10 != 0) continue;
    if (second < 50) meter.OnFailure(top::FailingRequests::WRITES, curl);
    meter.OnFailure(top::FailingRequests::OVERLOAD, curl);
    meter.OnRequests(curl, 1, 0);
  }
}

TEST(FailureMeterTest, RandomErrorsAndUnrelatedRefusalsAreHealthy) {
  using top::FailingRequests;
  for (const uint64_t per_second : {1, 2, 5, 20}) {
    FailureMeter meter;
    const FailureMeter::Sender app{"app", ""};
    size_t warnings = 0;
    for (int64_t second = 1; second <= 2'000; ++second) {
      meter.Advance(raft::Time(second * 1'000'000));
      warnings += meter.Sustained().size();
      for (uint64_t i = 0; i < per_second; ++i) {
        if (raft::Mix(per_second, second, i) % 20 != 0) continue;
        meter.OnFailure(FailingRequests::WRITES, app);
      }
      if (second % 10 == 0) {
        meter.OnFailure(FailingRequests::DENIED, app);
        meter.OnFailure(FailingRequests::MESSAGES, app);
        meter.OnFailure(FailingRequests::TOO_LARGE,
                        {std::to_string(second), ""});
      }
      meter.OnRequests(app, per_second, 0);
    }
    EXPECT_EQ(warnings, 0U) << per_second;
  }
}

TEST(FailureMeterTest, FollowsTheCommonestErrorAndBoundsItsRows) {
  FailureMeter meter;
  for (int64_t second = 1; second <= 20; ++second) {
    meter.Advance(raft::Time(second * 1'000'000));
    for (int client = 0; client < 1'000; ++client) {
      meter.OnFailure(top::FailingRequests::DENIED,
                      {std::to_string(client), ""}, Error::kPermissionDenied,
                      second < 17 ? "old" : "new");
    }
  }
  const std::vector<top::FailingRequests> rows = meter.Sustained();
  ASSERT_EQ(rows.size(), 5U);
  EXPECT_EQ(rows[0].detail(), "new");
  meter.Advance(raft::Time(46'000'000));
  EXPECT_TRUE(meter.idle());
}

}  // namespace
}  // namespace raregistry::registry
