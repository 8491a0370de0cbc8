#include "tools/simulator/fault_report.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "sim/scenario/scenario_edit.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/time_text.h"
#include "sim/scenario/trigger_text.h"
#include "tools/simulator/fault_words.h"

namespace raregistry::tools {
namespace {

constexpr size_t kFaultsListedMax = 7;
constexpr size_t kKindsPerLine = 5;
constexpr size_t kKindsListedMax = 2 * kKindsPerLine - 1;

std::string KindsText(const std::map<std::string, int>& counts) {
  std::vector<std::pair<std::string, int>> kinds(counts.begin(), counts.end());
  std::ranges::stable_sort(kinds, std::greater(),
                           [](const auto& kind) { return kind.second; });
  std::string text = "    ";
  for (size_t i = 0; i < std::min(kinds.size(), kKindsListedMax); ++i) {
    if (i > 0) text += i == kKindsPerLine ? ",\n    " : ", ";
    absl::StrAppend(&text, kinds[i].second, " ", kinds[i].first);
  }
  return text + (kinds.size() > kKindsListedMax ? ", and others\n" : "\n");
}

}  // namespace

void KeepStrikesOf(const std::vector<size_t>& numbers,
                   std::vector<sim::Strike>* strikes) {
  for (sim::Strike& strike : *strikes) {
    strike.fault = std::ranges::find(numbers, strike.fault) - numbers.begin();
  }
  std::erase_if(*strikes, [&numbers](const sim::Strike& strike) {
    return strike.fault == numbers.size();
  });
}

std::string RandomText(const sim::ScenarioFile& file) {
  uint64_t count = 0;
  for (const sim::RandomFaults& line : file.random) {
    count += line.count;
  }
  return count == 0 ? ""
                    : absl::StrCat(
                          "  Random:  ",
                          sim::FaultWords::Counted(count, "further fault"),
                          " drawn for each run; --story shows which struck\n");
}

void FaultReport::Add(uint64_t seed, const sim::Strike& strike) {
  Entry& entry = entries_[strike.fault];
  const bool missed = !strike.problem.empty();
  if (entry.missed == 0 || (missed && seed < entry.seed)) {
    entry.strike = strike;
    entry.seed = seed;
  }
  ++entry.runs;
  entry.missed += missed ? 1 : 0;
}

size_t FaultReport::missed() const {
  return std::ranges::count_if(
      entries_, [](const auto& entry) { return entry.second.missed > 0; });
}

std::string FaultReport::Struck(bool one_run) const {
  const size_t planned = sim::FaultsOf(scenario_);
  if (planned == 0) return "  Faults:  none were planned for the cluster\n";
  std::string text =
      absl::StrCat("  Faults:  ", entries_.size() - missed(), " of ", planned,
                   " struck as planned", one_run ? "\n" : " in every run\n");
  std::map<std::string, int> kinds;
  std::vector<std::pair<size_t, Entry>> by_time(entries_.begin(),
                                                entries_.end());
  std::ranges::stable_sort(
      by_time, {}, [](const auto& one) { return one.second.strike.at_us; });
  for (const auto& [number, entry] : by_time) {
    if (entry.missed > 0) continue;
    const sim::Fault fault =
        BindThat(scenario_.plan.at(number), entry.strike.that);
    if (!one_run || planned > kFaultsListedMax) {
      ++kinds[std::string(NameOf(fault))];
      continue;
    }
    const sim::Observers::Note note{sim::Instant(entry.strike.at_us), "fault",
                                    "", &fault, entry.strike};
    absl::StrAppendFormat(&text, "  %7s  %s\n",
                          sim::TimeText(entry.strike.at_us),
                          NoteInWords(note, scenario_).text);
  }
  return kinds.empty() ? text : text + KindsText(kinds);
}

std::string FaultReport::Missed(bool one_run, size_t most) const {
  std::string text;
  if (!unissued_.empty()) {
    const auto& [position, seed] = *unissued_.begin();
    const sim::TimedOperation& first = scenario_.operations[position];
    absl::StrAppend(&text, "not sent: `op ", sim::TimeText(first.at_us),
                    " client=", first.client, "`",
                    unissued_.size() > 1
                        ? absl::StrCat(" and ", unissued_.size() - 1, " more")
                        : "",
                    ": the client was not running",
                    one_run ? "\n" : absl::StrCat(" (--seed=", seed, ")\n"));
  }
  size_t listed = 0;
  for (const auto& [number, entry] : entries_) {
    if (entry.missed == 0) continue;
    if (listed++ == most) {
      return absl::StrCat(text, "and ", missed() - most,
                          " more; --strict lists them all\n");
    }
    absl::StrAppend(
        &text, entry.strike.withheld ? "withheld" : "redirected", ": `",
        number < scenario_.plan.faults.size()
            ? TriggerText(scenario_.plan.faults[number])
            : "then",
        " ", ToText(scenario_.plan.at(number), scenario_.config.nodes),
        "`: ", entry.strike.problem);
    if (!one_run) {
      absl::StrAppend(&text, " (in ", entry.missed, " of ", entry.runs,
                      " runs, first with --seed=", entry.seed, ")");
    }
    text += '\n';
  }
  return text;
}

}  // namespace raregistry::tools
