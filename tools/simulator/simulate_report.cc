#include "tools/simulator/simulate_report.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "sim/rules/rules.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {
namespace {

// Prints a line for each workload, with its number of runs under each fault.
void PrintPairs(const SweepResult& result) {
  std::map<std::string, std::string> lines;
  for (const auto* counts : {&result.faults, &result.counts}) {
    for (const auto& [name, runs] : *counts) {
      const size_t plus = name.find('+');
      // The counters of rules have a prefix with a colon.
      if (plus == name.npos || runs == 0 || name.find(':') < plus) continue;
      std::string& line = lines[name.substr(0, plus)];
      line += (line.empty() ? "" : ", ") + name.substr(plus + 1) + " " +
              std::to_string(runs);
    }
  }
  for (const auto& [workload, line] : lines) {
    std::printf("  %s under: %s\n", workload.c_str(), line.c_str());
  }
}

// The counter `name`, followed by the singular or the plural of its noun.
std::string Amount(const SweepResult& result, std::string_view name,
                   const char* singular, const char* plural) {
  const uint64_t sum = result.CountOf(name);
  return Grouped(sum) + " " + (sum == 1 ? singular : plural);
}

void PrintClientFaults(const SweepResult& result) {
  std::vector<std::string> parts;
  for (const auto& [name, words] : {std::pair("actors_crashed", "killed"),
                                    {"actors_paused", "frozen"},
                                    {"actors_cut_off", "cut off"},
                                    {"actors_reset", "reset"},
                                    {"actors_separated", "separated"}}) {
    const uint64_t count = result.CountOf(name);
    if (count > 0) parts.push_back(Grouped(count) + " " + words);
  }
  if (parts.empty()) return;
  std::printf("  Clients: %s (`config client_faults=no` spares them)\n",
              absl::StrJoin(parts, ", ").c_str());
}

void PrintLostNodes(const SweepResult& result) {
  const uint64_t lost =
      result.CountOf("copies_refused") + result.CountOf("copies_found_lost");
  if (lost == 0) return;
  std::printf("  Nodes:   %s refused to run on corrupt data; %s says why\n",
              Grouped(lost).c_str(),
              result.runs == 1 ? "--story" : "--story with one --seed");
}

void PrintChecked(const SweepRecord& record) {
  const SweepResult& result = record.result;
  std::printf(
      "  Effects: %s, %s, %s\n"
      "  Checked: safety after every step, over %s and all responses\n",
      Amount(result, "leaders", "leader elected", "leaders elected").c_str(),
      Amount(result, "sessions_expired", "session expired", "sessions expired")
          .c_str(),
      Amount(result, "unsynced_bytes_lost", "unsynced byte lost",
             "unsynced bytes lost")
          .c_str(),
      Amount(result, "committed", "committed entry", "committed entries")
          .c_str());
  std::string progress = "progress after the heal";
  for (const char* excuse : {"unrecoverable", "stalled", "sick_is_needed"}) {
    if (Amount(result, excuse, "", "").starts_with('0')) continue;
    progress = absl::StrCat(
        result.runs == 1 ? "NOT progress and the final checks, because"
                         : "progress after the heal, except where",
        excuse == std::string_view("stalled") ? " the programs could not settle"
                                              : " no healthy majority was left");
  }
  if (absl::StrContains(record.options, "--disable_rule=liveness")) {
    progress.clear();
  }
  if (result.runs_unknown > 0) {
    absl::StrAppend(&progress, progress.empty() ? "" : "; ",
                    "`search` gave up in ", result.runs_unknown,
                    " of the runs");
  }
  if (!progress.empty()) std::printf("           %s\n", progress.c_str());
}

void PrintDisabledRules(const std::string& flags) {
  const std::vector<std::string> parts =
      absl::StrSplit(" " + flags, " --disable_rule=");
  if (parts.size() < 2) return;
  std::printf("  NOT checked, because disabled: %s\n",
              absl::StrJoin(parts.begin() + 1, parts.end(), ", ").c_str());
}

}  // namespace

std::string OutcomeText(uint64_t elections, const sim::WriteGap& gap) {
  std::string text =
      Grouped(elections) + (elections == 1 ? " election" : " elections");
  if (gap.length_us == 0) return text;
  return absl::StrCat(
      text, "; longest time without a write: ", gap.at_least ? "at least " : "",
      Seconds(raft::Duration(gap.length_us)), ", from ",
      Seconds(raft::Duration(gap.from_us)));
}

void PrintSummary(const SweepRecord& record, const std::string& faults) {
  const SweepResult& result = record.result;
  std::printf(
      "%llu runs, %llu failed; %llu events in %lld simulated and %lld CPU "
      "seconds; %llu runs lost a leader or unsynced bytes; digest %016llx\n",
      static_cast<unsigned long long>(result.runs),
      static_cast<unsigned long long>(FailedRuns(result.failures)),
      static_cast<unsigned long long>(result.events),
      static_cast<long long>(result.simulated_us / 1'000'000),
      static_cast<long long>((result.cpu_us + 999'999) / 1'000'000),
      static_cast<unsigned long long>(result.runs_hurt),
      static_cast<unsigned long long>(result.digest));
  if (!result.unsealed.empty()) {
    std::printf("  not sealed: %s\n", result.unsealed.c_str());
  }
  const bool rules_hold = std::ranges::all_of(
      result.failures,
      [](const SweepFailure& one) { return one.kind == kExpectationKind; });
  if (rules_hold) std::fputs(faults.c_str(), stdout);
  if (rules_hold) PrintClientFaults(result);
  if (rules_hold) PrintLostNodes(result);
  const bool names_seed = result.runs > 1 && result.write_gap.length_us > 0;
  std::printf(
      "  Outcome: %s%s\n",
      OutcomeText(result.elections(), result.write_gap).c_str(),
      names_seed ? absl::StrCat(" (--seed=", result.write_gap_seed, ")").c_str()
                 : "");
  if (rules_hold) PrintChecked(record);
  PrintDisabledRules(record.options);
}

void PrintCounters(const SweepResult& result) {
  for (const auto* counts : {&result.faults, &result.counts}) {
    for (const auto& [name, value] : *counts) {
      std::printf("  %-32s %llu\n", name.c_str(),
                  static_cast<unsigned long long>(value));
    }
  }
}

void PrintCoverage(const SweepResult& result) {
  PrintPairs(result);
  for (const std::string& name : FaultsWithoutEffect(result)) {
    std::printf("  never happened: %s\n", name.c_str());
  }
  for (const std::string& name : ProbesNeverFired(result)) {
    std::printf("  never seen: %s\n", name.c_str());
  }
}

std::string RefusedText(const SweepResult& result) {
  std::vector<std::string> parts;
  for (const auto& [name, value] : result.counts) {
    const std::optional<registry::Error> error =
        registry::ErrorFromString(name.substr(name.find('.') + 1));
    if (name.find('.') == name.npos || !error.has_value() ||
        *error == registry::Error::kOk) {
      continue;
    }
    parts.push_back(absl::StrCat(value, " ", name));
  }
  std::ranges::stable_partition(parts, [](const std::string& part) {
    return part.ends_with(".invalid") || part.ends_with(".not_found");
  });
  if (parts.empty()) return "";
  if (parts.size() > 3) {
    parts.resize(3);
    parts.emplace_back("...");
  }
  return "  Errors:  " + absl::StrJoin(parts, ", ") + "\n";
}

std::string MissedLeaderText(const SweepResult& result) {
  const uint64_t runs = result.CountOf("first_leader_missed");
  if (runs == 0) return "";
  return absl::StrCat("redirected: `config leader`: another node led first in ",
                      runs, " of ", result.runs,
                      " runs; let the faults begin after the first election\n");
}

std::string ScenarioCommand(const std::string& file) {
  const bool plain = std::ranges::all_of(file, [](char c) {
    return absl::ascii_isalnum(c) || c == '/' || c == '.' || c == '_' ||
           c == '-';
  });
  return "./bazelw run //tools:simulate -- --scenario=" +
         (plain ? file
                : "'" + absl::StrReplaceAll(file, {{"'", "'\\''"}}) + "'");
}

void FailurePrinter::Print(const SweepFailure& failure) {
  const std::string reproduce =
      ReproduceLine(failure.seed, flags_,
                    scenario_.empty() ? "" : ScenarioCommand(scenario_));
  std::string text = absl::StrCat("seed ", failure.seed, ": ", failure.kind,
                                  ", ", failure.checker, ": ", failure.text);
  const bool first = explained_.insert(failure.checker).second;
  if (const sim::Rule* rule = sim::FindRule(failure.checker); rule && first) {
    text += "\nthe rule:  " + rule->sentence;
  }
  text += "\n" + reproduce;
  if (first && advise_ && failure.kind == kExpectationKind) {
    text += "\nread it:  " + reproduce.substr(reproduce.find(' ')) +
            " --story --html=run.html";
  }
  if (first && advise_ && failure.checker != "seen" &&
      !absl::StrContains(failure.text, "it cannot be judged")) {
    text += "\nshrink it:" + reproduce.substr(reproduce.find(' ')) +
            " --shrink --scenario_out=shrunk.scenario";
  }
  std::fprintf(stderr, "%s\n", text.c_str());
}

}  // namespace raregistry::tools
