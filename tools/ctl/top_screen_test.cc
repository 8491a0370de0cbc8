#include "tools/ctl/top_screen.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Condition;
using ScreenLines = std::vector<std::string>;

int64_t CountStarting(const ScreenLines& lines, std::string_view start) {
  return std::ranges::count_if(
      lines, [&](const std::string& line) { return line.starts_with(start); });
}

TEST(TopScreenTest, ShowsUnitsAndMissingValues) {
  registry::TopSummary summary;
  summary.tables = {
      {"nodes",
       {"node", "round_trip_us", "name_bytes", "calls_per_second", "age_us"},
       {{"n1",
         uint64_t{81'000},
         uint64_t{20'480},
         {},
         uint64_t{10'800'000'000}}}}};
  EXPECT_EQ(
      TopScreen(summary, {}),
      (ScreenLines{"No warnings.", "", "NODE  ROUND-TRIP  NAMES  CALLS/S  AGE",
                   "n1    81ms        20KiB  -        3h"}));
  // A narrow screen gives up the empty column, the gaps, and the last column.
  EXPECT_EQ(
      TopScreen(summary, {.width = 22, .title = "Cluster", .time = "9:41"}),
      (ScreenLines{"Cluster           9:41", "No warnings.", "",
                   "NODE ROUND-TRIP NAMES", "n1   81ms       20KiB",
                   "Not shown: column AGE."}));
  summary.notices = {{Condition::kMainClient, "One client is busy."}};
  EXPECT_EQ(TopScreen(summary, {}).at(1), "One client is busy.");
}

TEST(TopScreenTest, FillsTheWindowAndCountsTheRest) {
  const std::string key(150, 'k');
  registry::TopSummary summary;
  summary.tables = {{"hosts", {"host"}}, {"lock_queues", {"key"}}};
  summary.tables[0].rows.assign(3, {"host"});
  summary.tables[1].rows.assign(20, {key});
  summary.tables[1].rows_omitted = 5;
  ScreenLines lines = TopScreen(summary, {.width = 200, .height = 49});
  EXPECT_EQ(CountStarting(lines, key), 20);
  EXPECT_EQ(lines.back(), "Not shown: 5 of 25 lock queues.");
  summary.tables[1].capped = true;
  lines = TopScreen(summary, {.width = 80, .height = 23});
  EXPECT_EQ(lines.size(), 23U);
  EXPECT_EQ(CountStarting(lines, "host"), 3);
  EXPECT_EQ(CountStarting(lines, "kk"), 14);
  EXPECT_EQ(lines.back(), "Not shown: 11 of 25+ lock queues.");
}

TEST(TopScreenTest, EachKindGetsALineBeforeRepetitionsAndRemedies) {
  registry::TopSummary summary;
  summary.warnings.assign(100, {Condition::kHungHandler, "It hangs."});
  summary.warnings.push_back({Condition::kFlood, "It floods."});
  EXPECT_EQ(TopScreen(summary, {.width = 80, .height = 3}),
            (ScreenLines{"! hung_handler: It hangs.", "! flood: It floods.",
                         "Not shown: 99 of 101 warnings, 2 remedies."}));
  EXPECT_EQ(CountStarting(TopScreen(summary, {.height = 23}), "  Remedy: "), 2);
  EXPECT_EQ(CountStarting(TopScreen(summary, {}), "! "), 101);
}

TEST(TopScreenTest, SeveritiesDifferWithAndWithoutColor) {
  registry::TopSummary summary;
  summary.warnings = {{Condition::kNoLeader, "A."}, {Condition::kHotKey, "B."}};
  summary.notices = {{Condition::kMainClient, "C."}};
  ScreenLines lines = TopScreen(summary, {.color = true});
  EXPECT_EQ(CountStarting(lines, "\x1b[1;31m! no_leader: A.\x1b[0m"), 1);
  EXPECT_EQ(CountStarting(lines, "\x1b[33m! hot_key: B.\x1b[0m"), 1);
  EXPECT_EQ(CountStarting(lines, "\x1b[36mC.\x1b[0m"), 1);
  lines = TopScreen(summary, {.title = "Cluster"});
  EXPECT_EQ(CountStarting(lines, "!! no_leader"), 1);
  EXPECT_EQ(CountStarting(lines, "! hot_key"), 1);
  EXPECT_EQ(absl::StrJoin(lines, "").find('\x1b'), std::string::npos);
}

TEST(TopScreenTest, WideCharactersFitEveryWindow) {
  std::string key;
  for (int i = 0; i < 60; ++i) key += "界";
  registry::TopSummary summary;
  summary.warnings = {{Condition::kHotKey, "The key " + key + " is hot."}};
  registry::TopTable table{"keys", {"key", "caller"}};
  table.rows.assign(20, {key, "x" + key + "@h4"});
  summary.tables.assign(4, table);
  for (const size_t width : {10, 11, 14, 40, 79, 80, 200}) {
    for (const size_t height : {0, 1, 5, 23, 100}) {
      const auto lines =
          TopScreen(summary, {width, height, false, key, "9:41"});
      EXPECT_LE(lines.size(), height);
      for (const std::string& line : lines) {
        EXPECT_TRUE(registry::IsValidUtf8(line));
        EXPECT_LE(absl::StrReplaceAll(line, {{"界", "XX"}}).size(), width);
      }
    }
  }
  const auto lines = TopScreen(summary, {.width = 80, .height = 23});
  EXPECT_EQ(CountStarting(lines, "KEY"), 4);
  EXPECT_TRUE(lines.at(lines.size() - 2).ends_with("@h4"));
}

}  // namespace
}  // namespace raregistry::tools::registryctl
