#include "tools/server/process/heap.h"

#include <unistd.h>

#include <cstdint>
#include <fstream>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tools/server/process/trim_policy.h"

namespace raregistry::tools {
namespace {

int64_t ResidentMib() {
  int64_t size = 0;
  int64_t resident = 0;
  std::ifstream("/proc/self/statm") >> size >> resident;
  return resident * sysconf(_SC_PAGESIZE) >> 20;
}

// As after a start: the entries of the log are freed, the names stay.
TEST(HeapTest, FreePagesBetweenUsedOnesGoBackToTheSystem) {
#ifdef RAREGISTRY_SANITIZED
  GTEST_SKIP() << "SKIPPED: a sanitizer has a heap of its own";
#endif
  std::vector<std::string> entries;
  std::vector<std::string> names;
  for (int i = 0; i < 100'000; ++i) {
    entries.emplace_back(1'000, 'e');
    if (i % 1'000 == 999) names.emplace_back(1'000, 'n');
  }
  entries.clear();
  const int64_t before = ResidentMib();
  GiveBackFreeHeap();
  EXPECT_GT(before - ResidentMib(), 80);
  EXPECT_EQ(names.back(), std::string(1'000, 'n'));
}

TEST(TrimPolicyTest, TrimsOncePerCompactionAndOnlyWhenIdle) {
  using Action = TrimPolicy::Action;
  std::mt19937 random(1);
  TrimPolicy policy;
  TrimPolicy::Sample sample;
  bool was_busy = true;
  bool trim_owed = false;
  bool resume_owed = false;
  for (int second = 0; second < 10'000; ++second) {
    const bool busy = random() % 3 == 0;
    sample.requests += busy ? 10'000 : random() % 100;
    sample.freeing = random() % 4 == 0;
    if (random() % 10 == 0) {
      ++sample.log_base;
      trim_owed = true;
    }
    const Action action = policy.OnSample(sample);
    ASSERT_EQ(action == Action::kTrim,
              trim_owed && !busy && !was_busy && !sample.freeing);
    ASSERT_EQ(action == Action::kResume, resume_owed && busy);
    if (action == Action::kTrim) trim_owed = false;
    if (action != Action::kNone) resume_owed = action == Action::kTrim;
    was_busy = busy;
  }
}

}  // namespace
}  // namespace raregistry::tools
