// The rules for the warnings of `registryctl top`.
//   failures_are_diagnosed  if one kind of a program's requests has mostly
//                           failed for 15 s, and still does, there is a warning
//   warnings_have_a_cause   there is no warning before the first cause
//   warnings_end            there is no warning whose window has passed since
//                           the last cause
#ifndef RAREGISTRY_SIM_WORKLOADS_INCIDENTS_DIAGNOSIS_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_INCIDENTS_DIAGNOSIS_RULES_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/top/conditions.h"
#include "registry/top/summary.h"
#include "sim/clients/simulated_client.h"
#include "sim/world/durations.h"

namespace raregistry::sim {

// What one program has seen of one kind of its requests.
struct RequestResults {
  struct Result {
    Instant sent;
    Instant done;
    bool failed = false;
  };

  // Of the requests whose `time` is in [from, to).
  bool MostlyFailed(Instant Result::*time, Instant from, Instant to) const {
    int64_t lead = 0;
    for (auto one = all.rbegin(); one != all.rend() && one->done >= from;
         ++one) {
      if ((*one).*time < from || (*one).*time >= to) continue;
      lead += one->failed ? 1 : -1;
    }
    return lead > 0;
  }

  std::string name;
  std::vector<Result> all = {};  // by `done`
  std::string last_error = {};
};

struct TopSurvey {
  Instant begun;
  Instant ended;
  std::vector<registry::TopWarning> warnings;
};

class DiagnosisRules {
 public:
  // What an injected cause leaves behind after the heal. Each of these prolongs
  // only the warnings that it concerns.
  enum Remains : uint8_t {
    kOutage,         // A node is down, or none leads. This concerns all.
    kFailures,       // Requests fail, or a host has not restarted.
    kEndedSessions,  // A node learns of a death only when the sessions end.
    kData,           // The victim's large values are still stored.
    kRemainsEnd
  };
  // The requests that are sent during a survey, and for this long after it,
  // show whether the trouble went on.
  static constexpr int64_t kLookAheadUs = kSecond;

  // With `wrong_clock`, a wall clock may be wrong from the start.
  DiagnosisRules(Violations* violations, std::optional<Instant> first_cause,
                 bool wrong_clock)
      : violations_(violations),
        first_cause_(first_cause),
        wrong_clock_(wrong_clock) {}

  void Watch(const RequestResults* results) { watched_.push_back(results); }
  void NoteRemains(Remains what, Instant at) {
    until_[what] = std::max(until_[what], at);
  }
  void NoteNodes(bool any_runs, Instant at) {
    if (std::exchange(any_runs_, any_runs) && !any_runs) {
      all_down_.emplace_back(at, at);
    }
    if (!any_runs) all_down_.back().second = at;
  }
  Instant last_remains() const { return std::ranges::max(until_); }

  // Call this once the requests of the look-ahead have their results.
  void Judge(const TopSurvey& survey) {
    JudgeFailures(survey);
    JudgeWarnings(survey);
    judged_until_ = survey.begun;
  }
  // Whether a survey has been judged after the window of each warning so far.
  bool WindowsHavePassed() const {
    return std::ranges::all_of(seen_, [this](registry::Condition condition) {
      return judged_until_ > EndOf(condition);
    });
  }
  static int64_t LongestWindowUs() {
    int64_t longest_us = 0;
    for (const registry::ConditionSpec& spec : registry::AllConditions()) {
      longest_us = std::max(longest_us, WindowUs(spec));
    }
    return longest_us;
  }

  bool failures_judged() const { return failures_judged_; }
  bool ends_judged() const { return !seen_.empty() && WindowsHavePassed(); }
  void Count(Counters* counters) const {
    AddCounter("failures_judged", failures_judged_, counters);
    AddCounter("failures_shown_only_by_symptoms", only_symptoms_, counters);
    AddCounter("health_judged",
               !first_cause_.has_value() && judged_until_ > Instant(),
               counters);
    for (const Condition condition : seen_) {
      AddCounter("warned_" + std::string(SpecOf(condition).kind), 1, counters);
    }
  }

 private:
  using Condition = registry::Condition;
  using Result = RequestResults::Result;

  static constexpr int64_t kFailingUs = 15 * kSecond;

  static bool IsOfClocks(Condition condition) {
    return condition == Condition::kClockSkew ||
           condition == Condition::kTimersLate;
  }
  static bool IsSymptom(const registry::TopWarning& warning) {
    using enum registry::Condition;
    return std::set{kNodeRestarts, kRepeatedElections, kProgramRestarts,
                    kLostLeases,   kCallsFailing,      kRefusals,
                    kDenied,       kRequestsFailing,   kUnanswered}
        .contains(warning.condition);
  }

  // The nodes measure a window with clocks that may be 5% slow.
  static int64_t WindowUs(const registry::ConditionSpec& spec) {
    return spec.window_seconds * kSecond * 100 / 95;
  }
  Instant LastCauseOf(Condition condition) const {
    using enum registry::Condition;
    switch (condition) {
      case kUnreachable:
      case kNoLeader:
      case kSlowDisk:
      case kSlowLink:
      case kDiskFull:
      case kStalled:
      case kClockSkew:
      case kNodeRestarts:
      case kRepeatedElections:
        return until_[kOutage];
      case kProgramRestarts:
      case kLostLeases:
      case kHostCrashes:
        return std::max(until_[kOutage], until_[kEndedSessions]);
      case kMemory:
        return std::max(until_[kOutage], until_[kData]);
      default:
        return std::max(until_[kOutage], until_[kFailures]);
    }
  }
  Instant EndOf(Condition condition) const {
    return LastCauseOf(condition) + WindowUs(SpecOf(condition));
  }

  // A failure while the programs start does not begin the 15 s.
  bool KeepFailing(const RequestResults& results,
                   const TopSurvey& survey) const {
    const Instant since(survey.begun.value() - kFailingUs);
    // Nothing can know of requests that found every node down.
    int64_t all_down_us = 0;
    for (const auto& [from, until] : all_down_) {
      all_down_us +=
          std::max<int64_t>(0, std::min(until, survey.begun).value() -
                                   std::max(from, since).value());
    }
    if (2 * all_down_us > kFailingUs) return false;
    const auto began_in_time = [&](const Result& one) {
      return one.failed && one.done >= first_cause_ && one.done <= since;
    };
    return results.MostlyFailed(&Result::done, since, survey.begun) &&
           results.MostlyFailed(&Result::sent, survey.begun,
                                survey.ended + kLookAheadUs) &&
           std::ranges::any_of(results.all, began_in_time);
  }

  void JudgeFailures(TopSurvey survey) {
    // A wrong clock fails no request, and would hide every miss in its run.
    std::erase_if(survey.warnings,
                  [](const auto& one) { return IsOfClocks(one.condition); });
    for (const RequestResults* results : watched_) {
      if (!KeepFailing(*results, survey)) continue;
      violations_->Judged("failures_are_diagnosed");
      failures_judged_ = true;
      only_symptoms_ |= std::ranges::all_of(survey.warnings, IsSymptom);
      if (!survey.warnings.empty()) return;
      return violations_->Add(
          Violation::Kind::kLiveness, "failures_are_diagnosed",
          absl::StrCat("top had no warning at ", MillisText(survey.begun),
                       ", although the ", results->name,
                       " had mostly failed for 15 s. The last error was ",
                       results->last_error));
    }
  }

  void JudgeWarnings(const TopSurvey& survey) {
    const bool early = !first_cause_.has_value() || survey.ended < first_cause_;
    if (early) violations_->Judged("warnings_have_a_cause");
    for (const Condition condition : seen_) {
      if (survey.begun > EndOf(condition)) violations_->Judged("warnings_end");
    }
    for (const registry::TopWarning& warning : survey.warnings) {
      const Condition condition = warning.condition;
      seen_.insert(condition);
      const std::string text =
          absl::StrCat(", but top warned at ", MillisText(survey.begun), " of ",
                       std::string(warning.kind()), ": ", warning.text);
      if (early && !(wrong_clock_ && IsOfClocks(condition))) {
        return violations_->Add(Violation::Kind::kSafety,
                                "warnings_have_a_cause",
                                "nothing had been wrong" + text);
      }
      if (survey.begun <= EndOf(condition)) continue;
      return violations_->Add(
          Violation::Kind::kLiveness, "warnings_end",
          absl::StrCat("the last cause ended at ",
                       MillisText(LastCauseOf(condition)),
                       ", and the window is ", SpecOf(condition).window_seconds,
                       " s", text));
    }
  }

  static std::string MillisText(Instant at) {
    return absl::StrCat(at.value() / kMillisecond, " ms");
  }

  Violations* const violations_;
  const std::optional<Instant> first_cause_;
  const bool wrong_clock_;
  std::array<Instant, kRemainsEnd> until_ = {};
  Instant judged_until_;
  bool any_runs_ = true;
  // The periods without any running node.
  std::vector<std::pair<Instant, Instant>> all_down_;
  std::vector<const RequestResults*> watched_;
  std::set<registry::Condition> seen_;
  bool failures_judged_ = false;
  bool only_symptoms_ = false;  // No known cause accompanied some failures.
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_INCIDENTS_DIAGNOSIS_RULES_H_
