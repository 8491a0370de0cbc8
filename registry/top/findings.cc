#include "registry/top/findings.h"

#include <algorithm>

namespace raregistry::registry {

bool Findings::Has(Condition condition) const {
  return std::ranges::count(all_, condition, &TopWarning::condition) > 0;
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
