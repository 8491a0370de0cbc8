#include "tools/ctl/top_screen.h"

#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

TEST(TopScreenTest, ShowsUnitsAndMissingValues) {
  registry::TopSummary summary;
  summary.tables = {
      {"nodes",
       {"node", "round_trip_us", "name_bytes", "calls_per_second"},
       {{"n1", uint64_t{81'000}, uint64_t{20'480}, {}}}}};
  const std::vector<std::string> expected = {"No warnings.", "",
                                             "NODE  ROUND-TRIP  NAMES  CALLS/S",
                                             "n1    81ms        20KiB  -"};
  EXPECT_EQ(TopScreen(summary, 80, 24), expected);
  summary.notices = {{registry::Condition::kMainClient, "One client is busy."}};
  EXPECT_EQ(TopScreen(summary, 80, 24).at(1), summary.notices[0].text);
}

TEST(TopScreenTest, WideCharactersFitEveryWindow) {
  std::string key;
  for (int i = 0; i < 60; ++i) key += "界";
  registry::TopSummary summary;
  summary.warnings = {
      {registry::Condition::kHotKey, "The key " + key + " is hot."}};
  registry::TopTable table{"keys", {"key", "caller"}};
  table.rows.assign(20, {key, "x" + key + "@h4"});
  summary.tables.assign(4, table);
  for (const size_t width : {10, 11, 40, 79, 80, 200}) {
    for (const size_t height : {0, 5, 23, 100}) {
      const auto lines = TopScreen(summary, width, height);
      EXPECT_LE(lines.size(), height);
      for (const std::string& line : lines) {
        EXPECT_TRUE(registry::IsValidUtf8(line));
        EXPECT_LE(absl::StrReplaceAll(line, {{"界", "XX"}}).size(),
                  std::min<size_t>(width, 100));
      }
    }
  }
  const auto lines = TopScreen(summary, 80, 23);
  EXPECT_EQ(
      std::ranges::count_if(
          lines, [](const auto& line) { return line.starts_with("KEY"); }),
      4);
  EXPECT_TRUE(lines.back().ends_with("@h4"));
}

}  // namespace
}  // namespace raregistry::tools::registryctl
