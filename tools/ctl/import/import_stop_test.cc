#include "tools/ctl/import/import_stop.h"

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/protocol/protocol.h"
#include "tools/ctl/import/import_window.h"

namespace raregistry::tools::registryctl {
namespace {

raft::Time AtSecond(int64_t second) { return raft::Time(second * 1'000'000); }

std::string QuotaDetail() {
  return std::string(registry::kTooManyRequests) + "300";
}

// Each second, the cluster serves `quota` of the waiting lines, in any order.
TEST(ImportStopTest, ContinuesUnderAQuotaUntilNoLineFinishes) {
  constexpr int64_t kLastServed = 30;
  const raft::Duration timeout = raft::Millis(2000);
  const std::string detail = QuotaDetail();
  std::mt19937 random(1);
  for (const int quota : {1, 20, 100, 300, 2000}) {
    ImportWindow window(timeout);
    ImportStop stop;
    std::vector<raft::Time> waiting;
    int64_t second = 0;
    while (!stop.stopped() && second < 2 * kLastServed) {
      const raft::Time now = AtSecond(++second);
      for (raft::Time& begun : waiting) {
        if (now - begun >= timeout && stop.OnTimeout({begun, detail})) {
          begun = now;
        }
      }
      for (int i = 0; i < quota && second <= kLastServed; ++i) {
        waiting.resize(std::max(waiting.size(), window.size()), now);
        std::swap(waiting[random() % waiting.size()], waiting.back());
        window.OnResponse(true, now - waiting.back());
        stop.OnProgress(now);
        waiting.pop_back();
      }
    }
    EXPECT_GT(second, kLastServed) << quota;
    EXPECT_LE(second, kLastServed + 4) << quota;
    EXPECT_TRUE(stop.Summary(1).starts_with(
        "the account has exceeded its request quota"));
  }
}

TEST(ImportStopTest, AQuotaNeverCausesADuplicate) {
  ImportStop stop;
  stop.OnProgress(AtSecond(1));
  EXPECT_FALSE(
      stop.OnTimeout({.detail = QuotaDetail(), .may_duplicate = true}));
}

TEST(ImportStopTest, DoesNotBlameAQuotaForAnOutage) {
  ImportStop stop;
  stop.OnProgress(AtSecond(1));
  EXPECT_FALSE(stop.OnTimeout(
      {.detail = "no connection; before that: " + QuotaDetail()}));
  EXPECT_FALSE(stop.OnTimeout({.detail = "no connection"}));
  EXPECT_EQ(stop.Summary(7),
            "2 lines were sent but got no response, and 7 lines were not sent; "
            "run the import again\n");
}

TEST(ImportStopTest, ASignalEndsRetriesAndIsNamed) {
  ImportStop stop;
  stop.OnProgress(AtSecond(1));
  EXPECT_TRUE(stop.OnTimeout({.suspended = true}));
  EXPECT_EQ(stop.Summary(0), "");
  stop.OnSignal();
  EXPECT_EQ(stop.Summary(7),
            "the import was interrupted; 7 lines were not sent; run the import "
            "again\n");
  EXPECT_FALSE(stop.OnTimeout({.detail = QuotaDetail(), .suspended = true}));
}

}  // namespace

}  // namespace raregistry::tools::registryctl
