// Ties the table of conditions to the alert rules and to the manual.
#include "registry/top/conditions.h"

#include <algorithm>
#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

std::set<std::string> ShippedAlerts() {
  const std::string prefix = "- alert: ";
  std::set<std::string> alerts;
  std::ifstream file("tools/package/debian/alerts.yml");
  for (std::string line; std::getline(file, line);) {
    if (const size_t at = line.find(prefix); at != std::string::npos) {
      alerts.insert(line.substr(at + prefix.size()));
    }
  }
  return alerts;
}

// Turns "[text](target)" into "text".
std::string WithoutLinks(std::string text) {
  for (size_t at = text.find("]("); at != std::string::npos;
       at = text.find("](")) {
    text.erase(at, text.find(')', at) + 1 - at);
    text.erase(text.rfind('[', at), 1);
  }
  return text;
}

// The cells of the tables in the section "Warnings of top".
std::vector<std::vector<std::string>> DocumentedConditions() {
  std::vector<std::vector<std::string>> rows;
  std::ifstream file("docs/reference/troubleshooting.md");
  bool inside = false;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("## ")) inside = line == "## Warnings of top";
    if (!inside || !line.starts_with("| `")) continue;
    const std::string cells = WithoutLinks(line.substr(2, line.size() - 4));
    rows.push_back(absl::StrSplit(cells, " | "));
  }
  return rows;
}

TEST(ConditionsTest, EachConditionHasAnAlertOrAReasonAndEachAlertACondition) {
  const std::set<std::string> shipped = ShippedAlerts();
  ASSERT_FALSE(shipped.empty());
  std::set<std::string> unexplained = shipped;
  for (const ConditionSpec& spec : AllConditions()) {
    EXPECT_NE(spec.alerts.empty(), spec.no_alert.empty()) << spec.kind;
    const std::vector<std::string> alerts =
        absl::StrSplit(std::string(spec.alerts), ' ', absl::SkipEmpty());
    for (const std::string& alert : alerts) {
      EXPECT_TRUE(shipped.contains(alert)) << spec.kind << " names " << alert;
      EXPECT_NE(spec.severity, Severity::kNotice) << spec.kind;
      unexplained.erase(alert);
    }
  }
  EXPECT_EQ(unexplained, std::set<std::string>())
      << "top must warn of whatever an alert reports";
}

TEST(ConditionsTest, TheManualHasTheSameTable) {
  const auto rows = DocumentedConditions();
  EXPECT_EQ(rows.size(), AllConditions().size());
  for (size_t i = 0; i < std::min(rows.size(), AllConditions().size()); ++i) {
    const ConditionSpec& spec = AllConditions()[i];
    const std::vector<std::string>& row = rows[i];
    SCOPED_TRACE(std::string(spec.kind));
    ASSERT_EQ(row[0], "`" + std::string(spec.kind) + "`");
    ASSERT_EQ(row.size(), 5U);
    EXPECT_EQ(row[1], SeverityName(spec.severity));
    EXPECT_EQ(row[2], std::to_string(spec.window_seconds) + " s");
    EXPECT_FALSE(spec.remedy.empty());
    EXPECT_EQ(row[4].substr(0, spec.remedy.size()), spec.remedy);
  }
}

TEST(ConditionsTest, KindsAreUniqueAndTheReleasedKindsRemainWarnings) {
  std::set<std::string_view> all;
  std::set<std::string_view> warnings;
  for (const ConditionSpec& spec : AllConditions()) {
    EXPECT_TRUE(all.insert(spec.kind).second) << spec.kind;
    if (spec.severity != Severity::kNotice) warnings.insert(spec.kind);
  }
  for (const char* kind :
       {"unreachable", "no_leader", "slow_disk", "slow_link", "memory",
        "disk_full", "no_host", "hung_handler", "slow_handler", "hot_key",
        "host_full", "flood", "overloaded"}) {
    EXPECT_TRUE(warnings.contains(kind)) << kind;
  }
}

}  // namespace
}  // namespace raregistry::registry
