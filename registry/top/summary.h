// Merges the members' reports and derives the warnings of `registryctl top` and
// /v1/top. docs/reference/troubleshooting.md explains each warning.
#ifndef RAREGISTRY_REGISTRY_TOP_SUMMARY_H_
#define RAREGISTRY_REGISTRY_TOP_SUMMARY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "registry/protocol/protocol.h"
#include "registry/text/json.h"

namespace raregistry::registry {

struct MemberReport {
  MemberStatus member;
  std::optional<StatusReply> status = std::nullopt;
  bool denied = false;  // The member refused to give its status.
};

struct TopWarning {
  std::string_view kind;
  std::string text;
};

// The first alternative means that nothing was measured.
using TopCell = std::variant<std::monostate, uint64_t, std::string>;

struct TopTable {
  std::string_view name;
  // JSON field names. The suffix of a numeric column is its unit.
  std::vector<std::string_view> columns;
  std::vector<std::vector<TopCell>> rows = {};  // The worst first.
};

// All text is valid UTF-8 without control characters.
struct TopSummary {
  TopCell leader;
  bool detailed = true;  // False if the account lacks `cluster`.
  TopCell requests_per_second;
  TopCell refused_per_second;
  TopCell commit_us;
  std::vector<TopWarning> warnings;  // Causes precede their symptoms.
  uint64_t warnings_omitted = 0;
  // Without warnings, a sentence about a client that causes most of the load.
  std::string note;
  std::vector<TopTable> tables;
};

TopSummary SummarizeTop(const std::vector<MemberReport>& members);
void WriteTop(const TopSummary& summary, JsonWriter* json);

std::string TopTimeText(uint64_t micros);
std::string TopSizeText(uint64_t bytes);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_SUMMARY_H_
