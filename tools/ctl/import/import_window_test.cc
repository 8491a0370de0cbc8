#include "tools/ctl/import/import_window.h"

#include <deque>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

// The cluster serves `quota` lines at the start of each second.
TEST(ImportWindowTest, NoLineTimesOutUnderAQuota) {
  for (const int quota : {10, 20, 34, 100, 300, 2000}) {
    ImportWindow window(raft::Millis(30'000));
    std::deque<int64_t> started;
    for (int64_t second = 0; second < 100; ++second) {
      for (int i = 0; i < quota; ++i) {
        while (started.size() < window.size()) started.push_back(second);
        ASSERT_LT(second - started.front(), 30) << quota;
        window.OnResponse(true,
                          raft::Millis(1000 * (second - started.front())));
        started.pop_front();
      }
    }
  }
}

TEST(ImportWindowTest, GrowsOnlyWithFastSmallRegistrations) {
  ImportWindow window(raft::Millis(30'000));
  for (int i = 0; i < 2000; ++i) window.OnResponse(true, raft::Millis(10));
  EXPECT_EQ(window.size(), ImportWindow::kMax);
  window.OnResponse(false, raft::Millis(10));
  EXPECT_EQ(window.size(), ImportWindow::kMin);
  window.KeepSmall();
  window.OnResponse(true, raft::Millis(10));
  EXPECT_EQ(window.size(), ImportWindow::kMin);
}

}  // namespace

}  // namespace raregistry::tools::registryctl
