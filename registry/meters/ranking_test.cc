#include "registry/meters/ranking.h"

#include <map>
#include <random>
#include <string>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

TEST(RankingTest, FindsALateHotKeyAmongAMillionOthers) {
  Ranking ranking;
  for (uint64_t i = 0; i < 1'000'000; ++i) {
    ranking.Add(std::to_string(i), 1, "Get", i);
    if (i >= 500'000 && i % 20 == 0) ranking.Add("hot", 1, "Put", 7);
  }
  const auto rows = ranking.Top(SIZE_MAX);
  EXPECT_EQ(rows.size(), 128U);
  EXPECT_EQ(rows[0].key, "hot");
  EXPECT_EQ(rows[0].label, "Put");
  EXPECT_EQ(rows[0].caller, 7U);
  EXPECT_NEAR(rows[0].count, 24'990, 10);
  EXPECT_EQ(rows[1].count, 1U);
}

TEST(RankingTest, WeightsAreCloseLowerBounds) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    std::mt19937_64 random(seed);
    Ranking ranking;
    std::map<std::string, uint64_t> exact;
    uint64_t total = 0;
    for (int i = 0; i < 10'000; ++i) {
      const uint64_t range = uint64_t{2} << random() % 14;
      const auto key =
          std::string(seed, 'k') + std::to_string(random() % range);
      const uint64_t weight = 1 + random() % (seed + 1);
      ranking.Add(key, weight);
      exact[key] += weight;
      total += weight;
    }
    std::map<std::string, uint64_t> found;
    for (const auto& row : ranking.Top(SIZE_MAX)) {
      EXPECT_TRUE(found.emplace(row.key, row.weight).second);
      EXPECT_LE(row.weight, exact.at(row.key));
    }
    for (const auto& [key, weight] : exact) {
      if (weight < total / 33) continue;
      EXPECT_GE(found[key], weight * 9 / 10) << key;
    }
  }
}

TEST(RankingTest, NamesOnlyACallerThatStandsOut) {
  Ranking ranking;
  for (uint64_t i = 0; i < 100; ++i) {
    ranking.Add("led", 2, i % 3 == 0 ? "Get" : "Put", i % 3 == 0 ? i : 7);
    ranking.Add("shared", 1, "Get", 1 + i % 3);
  }
  const auto rows = ranking.Top(2);
  EXPECT_EQ(rows.at(0).caller, 7U);
  EXPECT_EQ(rows.at(0).label, "Put");
  EXPECT_EQ(rows.at(1).caller, 0U);
  ranking.Clear();
  EXPECT_TRUE(ranking.Top(2).empty());
}

TEST(RankingTest, LongKeysStayDistinctAndAreCutBetweenCharacters) {
  const std::string prefix(95, 'x');
  Ranking ranking;
  ranking.Add(prefix + "y", 4);
  ranking.Add(prefix + "\u20ac1", 3);
  ranking.Add(prefix + "\u20ac2", 2);
  ranking.Add("");
  const auto rows = ranking.Top(9);
  ASSERT_EQ(rows.size(), 4U);
  EXPECT_EQ(rows[0].key, prefix + "y");
  EXPECT_EQ(rows[1].key, prefix + "...");
  EXPECT_EQ(rows[2].key, prefix + "...");
  EXPECT_EQ(rows[3].key, "");
}

}  // namespace
}  // namespace raregistry::registry
