// Merges the members' reports and derives the warnings of `registryctl top` and
// /v1/top. docs/reference/troubleshooting.md explains each warning.
#ifndef RAREGISTRY_REGISTRY_TOP_SUMMARY_H_
#define RAREGISTRY_REGISTRY_TOP_SUMMARY_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "registry/protocol/protocol.h"
#include "registry/text/json.h"
#include "registry/top/figures_text.h"
#include "registry/top/findings.h"
#include "registry/top/member_report.h"

namespace raregistry::registry {

// The first alternative means that nothing was measured.
using TopCell = std::variant<std::monostate, uint64_t, std::string>;

struct TopTable {
  std::string_view name;
  // JSON field names. The suffix of a numeric column is its unit.
  std::vector<std::string_view> columns;
  std::vector<std::vector<TopCell>> rows = {};  // The worst first.
  uint64_t rows_omitted = 0;
  bool capped = false;  // A node may know further rows, but not how many.
};

// All text is valid UTF-8 without control characters.
struct TopSummary {
  TopCell leader;
  bool detailed = true;  // False if the account lacks `cluster`.
  TopCell requests_per_second;
  TopCell refused_per_second;
  TopCell commit_us;
  TopCell spare_voters;
  std::vector<TopWarning> warnings;  // Causes precede their symptoms.
  std::vector<TopWarning> notices;
  std::vector<TopTable> tables;
};

// `heard` may list every status of the survey, including those of strangers.
// `other_founding` means that their founding IDs differ, which they do not
// show.
TopSummary SummarizeTop(const std::vector<MemberReport>& members,
                        const std::vector<StatusReply>& heard = {},
                        bool other_founding = false);
void WriteTop(const TopSummary& summary, JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_SUMMARY_H_
