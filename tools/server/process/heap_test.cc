#include "tools/server/process/heap.h"

#include <unistd.h>

#include <cstdint>
#include <fstream>
#include <string>
#include <vector>

#include "gtest/gtest.h"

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
  GTEST_SKIP() << "a sanitizer has a heap of its own";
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

}  // namespace
}  // namespace raregistry::tools
