#include "sim/rules/rules.h"

#include <algorithm>

#include "absl/strings/str_split.h"

namespace raregistry::sim {
namespace {

constexpr char kRulesPage[] =
#include "sim/rules/page.inc"
    ;

std::vector<Rule> ReadRules() {
  std::vector<Rule> rules;
  std::string group;
  for (const auto line : absl::StrSplit(kRulesPage, '\n')) {
    const std::vector<std::string> cells = absl::StrSplit(line, "| ");
    if (cells.size() < 3) continue;
    const std::string& text = cells[1];
    if (text.starts_with("**")) group = text.substr(2, text.rfind("**") - 2);
    if (!cells[2].starts_with('`')) continue;
    const std::vector<std::string> names =
        absl::StrSplit(cells[2], absl::ByAnyChar("`, "), absl::SkipEmpty());
    for (const std::string& name : names) {
      if (std::ranges::count(rules, name, &Rule::name) > 0) continue;
      rules.push_back({name, group, text.substr(0, text.find(". ") + 1)});
    }
  }
  return rules;
}

}  // namespace

const std::vector<Rule>& AllRules() {
  static const auto* const kRules = new std::vector<Rule>(ReadRules());
  return *kRules;
}

const Rule* FindRule(std::string_view name) {
  const auto found = std::ranges::find(AllRules(), name, &Rule::name);
  return found == AllRules().end() ? nullptr : &*found;
}

std::string WhyNotDisabled(const std::string& name) {
  if (FindRule(name) == nullptr && name != "liveness") {
    return "there is no rule \"" + name + "\"; see simulate --list_rules";
  }
  for (const char* needed : {"event_storm", "worker", "digest", "seal"}) {
    if (name != needed) continue;
    return name + " protects the simulator itself, and cannot be disabled";
  }
  return "";
}

}  // namespace raregistry::sim
