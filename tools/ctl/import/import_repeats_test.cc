#include "tools/ctl/import/import_repeats.h"

#include <set>
#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

// With any memory limit, Repeats gives the same results as a set.
TEST(RepeatsTest, FindsWhatStoodBefore) {
  for (const size_t in_memory : {1, 7, 1000, 100'000}) {
    Repeats repeats(in_memory);
    std::set<std::pair<int, int>> seen;
    std::set<size_t> expected;
    for (size_t i = 0; i < 5000; ++i) {
      const int key = static_cast<int>(i * i % 3001);
      const int value = static_cast<int>(i % 2);
      if (!seen.emplace(key, value).second) expected.insert(i);
      ASSERT_TRUE(repeats
                      .Add(i,
                           {.number = i + 1,
                            .entry = {.registry = "r",
                                      .key = std::to_string(key),
                                      .value = int64_t{value}}},
                           0)
                      .ok());
    }
    std::set<size_t> found;
    std::set<size_t> differs;
    ASSERT_TRUE(repeats
                    .ForEach([&](const auto& before, const auto& again) {
                      if (before.value == again.value) {
                        EXPECT_LT(before.entry, again.entry);
                        found.insert(again.entry);
                      } else {
                        differs.insert(again.entry);
                      }
                    })
                    .ok());
    EXPECT_EQ(found, expected) << in_memory;
    size_t both = 0;
    for (const auto& [key, value] : seen) {
      both += value == 1 && seen.contains({key, 0}) ? 1 : 0;
    }
    EXPECT_EQ(differs.size(), both);
  }
}

}  // namespace
}  // namespace raregistry::tools::registryctl
