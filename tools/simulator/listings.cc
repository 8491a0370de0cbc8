#include "tools/simulator/listings.h"

#include <cstdio>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "sim/rules/rules.h"
#include "sim/scenario/scenario_text.h"

namespace raregistry::tools {
namespace {

constexpr char kFaultsIntroduction[] =
    R"(Each fault is shown as a line of a scenario file, followed by all of its fields.
  victim  a node (n1), or a role at the fault's start: leader, follower, follower2, ...;
          in a `when` line, `that` is the node at which the condition held
  length  how long the fault lasts; for a process that stops, `down` means the same
  way     the directions that are cut, as seen from the victim or side
  block   whether a cut link holds its messages back, or loses them
)";

constexpr std::pair<sim::Family, const char*> kFamilyHeadings[] = {
    {sim::Family::kProcess, "Processes"},
    {sim::Family::kNetwork, "Network"},
    {sim::Family::kDisk, "Disks"},
    {sim::Family::kOperator, "Operators"},
    {sim::Family::kClock, "Clocks"},
    {sim::Family::kClient, "The clients that send `op` lines"}};
static_assert(std::size(kFamilyHeadings) ==
              static_cast<size_t>(sim::Family::kCount));

// Prints `text` after `line`, in the columns from `indent` to 100.
void PrintWrapped(std::string line, size_t indent, const std::string& text) {
  constexpr size_t kColumns = 100;
  if (line.size() < indent) line.resize(indent - 1, ' ');
  for (const auto word : absl::StrSplit(text, ' ')) {
    if (line.size() + 1 + word.size() > kColumns) {
      std::puts(std::exchange(line, std::string(indent - 1, ' ')).c_str());
    }
    line += " " + std::string(word.data(), word.size());
  }
  std::puts(line.c_str());
}

}  // namespace

void ListFaults() {
  constexpr size_t kIndent = 6;
  std::fputs(kFaultsIntroduction, stdout);
  for (const auto& [family, heading] : kFamilyHeadings) {
    std::printf("\n%s:\n", heading);
    for (const sim::Fault& kind : sim::AllFaultKinds()) {
      const sim::FaultFacts& facts = FactsOf(kind);
      if (facts.family != family) continue;
      std::printf("  at 1s %s\n", facts.example);
      PrintWrapped("", kIndent, facts.description);
      PrintWrapped("", kIndent,
                   "Fields: " + absl::StrReplaceAll(
                                    absl::StrJoin(sim::FieldsOf(kind), ", "),
                                    {{"Reply|", "Reply| "}}));
    }
  }
}

void ListRules() {
  constexpr size_t kIndent = 33;
  std::puts(
      "A run ends at its first violation of a rule. sim/rules/README.md has "
      "the details.\nIn --disable_rule, `liveness` stands for all rules of "
      "progress.");
  std::string group;
  for (const sim::Rule& rule : sim::AllRules()) {
    if (std::exchange(group, rule.group) != rule.group) {
      std::printf("\n%s:\n", group.c_str());
    }
    PrintWrapped("  " + rule.name, kIndent, rule.sentence);
  }
}

}  // namespace raregistry::tools
