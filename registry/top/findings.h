// Collects the warnings and notices that the checks of a cluster find.
#ifndef RAREGISTRY_REGISTRY_TOP_FINDINGS_H_
#define RAREGISTRY_REGISTRY_TOP_FINDINGS_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "raft/base/types.h"
#include "registry/text/json.h"
#include "registry/top/conditions.h"

namespace raregistry::registry {

// A warning or a notice.
struct TopWarning {
  Condition condition;
  std::string text;
  raft::NodeId node = {};  // Set if the finding is about one member's health.

  std::string_view kind() const { return SpecOf(condition).kind; }
  Severity severity() const { return SpecOf(condition).severity; }
};

class Findings {
 public:
  // Joins `parts` to a sentence.
  template <typename... Parts>
  void Add(Condition condition, const Parts&... parts) {
    Add({condition, absl::StrCat(parts..., ".")});
  }
  void Add(TopWarning finding) { all_.push_back(std::move(finding)); }

  bool Has(Condition condition) const;
  // In the order in which they were added.
  const std::vector<TopWarning>& all() const { return all_; }
  // In the order of the table of conditions.
  std::vector<TopWarning> Warnings() const { return Sorted(false); }
  std::vector<TopWarning> Notices() const { return Sorted(true); }

 private:
  std::vector<TopWarning> Sorted(bool notices) const;

  std::vector<TopWarning> all_;
};

// Writes an array into an object that the caller has opened.
void WriteFindings(std::string_view key,
                   const std::vector<TopWarning>& findings, JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_FINDINGS_H_
