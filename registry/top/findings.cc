#include "registry/top/findings.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {

void Findings::Add(TopWarning finding) {
  found_.insert(finding.condition);
  all_.push_back(std::move(finding));
}

bool Findings::HasWarnings() const {
  return std::ranges::any_of(found_, [](Condition condition) {
    return SpecOf(condition).severity != Severity::kNotice;
  });
}

std::vector<TopWarning> Findings::Sorted(bool notices) const {
  std::vector<TopWarning> sorted;
  for (const TopWarning& one : all_) {
    if ((one.severity() == Severity::kNotice) == notices) sorted.push_back(one);
  }
  std::ranges::stable_sort(sorted, {}, &TopWarning::condition);
  return sorted;
}

void WriteFindings(std::string_view key,
                   const std::vector<TopWarning>& findings, JsonWriter* json) {
  json->Key(key).BeginArray();
  for (const TopWarning& one : findings) {
    // Scripts match `kind` and `text` as neighbors, so new fields go last.
    json->BeginObject().Key("kind").Text(one.kind());
    json->Key("text").Text(one.text);
    json->Key("severity").Text(SeverityName(one.severity()));
    json->Key("remedy").Text(SpecOf(one.condition).remedy).EndObject();
  }
  json->EndArray();
}

}  // namespace raregistry::registry
