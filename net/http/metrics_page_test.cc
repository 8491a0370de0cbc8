// Keeps docs/reference/metrics.md in step with the exported metrics.
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/http/node_health.h"

namespace raregistry::net {
namespace {

// For each metric, its type and the names of its labels.
using MetricDescriptions = std::map<std::string, std::set<std::string>>;

std::vector<std::string> LinesOfFile(const char* path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return absl::StrSplit(text.str(), '\n');
}

std::vector<std::string> SplitAtAny(const std::string& text,
                                    const char* separators) {
  return absl::StrSplit(text, absl::ByAnyChar(separators), absl::SkipEmpty());
}

// The /metrics page of a node that has a peer and uses every optional feature.
std::string PageOfFullyConfiguredNode() {
  DurationHistogram times;
  NodeMetrics figures{.turns = &times, .commits = &times};
  figures.status.node = {1, 1};
  figures.status.members.push_back({.node = {2, 1}});
  figures.round_trips.emplace_back(raft::NodeId{2, 1}, raft::Millis(80));
  figures.messages["users"] = {.pending = 1};
  figures.listeners.emplace_back("client", ListenerFigures{});
  figures.tls.emplace_back("client",
                           TlsFigures{.own_ends = 1, .own_renew_by = 1});
  NodeHealth view("/", "9.9.9", &times, raft::Time());
  view.Hear(figures, raft::Time());
  return view.Metrics(raft::Time()).body;
}

MetricDescriptions ExportedMetrics() {
  MetricDescriptions metrics;
  std::string name;
  for (const std::string& line :
       SplitAtAny(PageOfFullyConfiguredNode(), "\n")) {
    if (line.starts_with("# HELP ")) continue;
    const std::vector<std::string> words = SplitAtAny(line, " {},");
    if (line.starts_with("# TYPE ")) {
      name = words[2];
      metrics[name].insert(words[3]);
    }
    for (const std::string& word : words) {
      if (word.find('=') == word.npos || word.starts_with("le=")) continue;
      metrics[name].insert(word.substr(0, word.find('=')));
    }
  }
  return metrics;
}

// Reads the rows "| `name` | type | `label`, `label` | meaning |".
MetricDescriptions DocumentedMetrics() {
  MetricDescriptions metrics;
  for (const std::string& line : LinesOfFile("docs/reference/metrics.md")) {
    if (!line.starts_with("| `raregistry_") &&
        !line.starts_with("| `process_")) {
      continue;
    }
    const std::vector<std::string> cells = SplitAtAny(line, "|");
    const std::vector<std::string> words =
        SplitAtAny(cells.at(1) + cells.at(2), " `,");
    metrics[SplitAtAny(cells[0], " `").at(0)].insert(words.begin(),
                                                     words.end());
  }
  return metrics;
}

TEST(MetricsPageTest, ListsExactlyTheExportedMetricsWithTypesAndLabels) {
  EXPECT_THAT(DocumentedMetrics(), testing::ContainerEq(ExportedMetrics()));
}

TEST(MetricsPageTest, EveryMetricHasAHelpText) {
  const std::string page = PageOfFullyConfiguredNode();
  for (const auto& metric : ExportedMetrics()) {
    EXPECT_THAT(page,
                testing::ContainsRegex("# HELP " + metric.first + " [A-Z0-9]"))
        << "add the metric to metric_help.cc";
  }
}

}  // namespace
}  // namespace raregistry::net
