// The rules for the warnings of `registryctl top`.
//   failures_are_diagnosed  if one kind of a program's requests has mostly
//                           failed for 15 s, and still does, there is a warning
//   warnings_have_a_cause   there is no warning before the first cause, and
//                           none whose window has passed since the last one
#ifndef RAREGISTRY_SIM_WORKLOADS_INCIDENTS_DIAGNOSIS_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_INCIDENTS_DIAGNOSIS_RULES_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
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
  // The requests that are sent during a survey, and for this long after it,
  // show whether the trouble went on.
  static constexpr int64_t kLookAheadUs = kSecond;

  DiagnosisRules(Violations* violations, std::optional<Instant> first_cause)
      : violations_(violations), first_cause_(first_cause) {}

  void Watch(const RequestResults* results) { watched_.push_back(results); }
  // A cause of trouble has existed until `at`.
  void OnCause(Instant at) { last_cause_ = std::max(last_cause_, at); }
  Instant last_cause() const { return last_cause_; }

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
  void Count(Counters* counters) const {
    AddCounter("failures_judged", failures_judged_, counters);
    AddCounter("ends_judged", !seen_.empty() && WindowsHavePassed(), counters);
    AddCounter("health_judged",
               !first_cause_.has_value() && judged_until_ > Instant(),
               counters);
    for (const registry::Condition condition : seen_) {
      AddCounter("warned_" + std::string(SpecOf(condition).kind), 1, counters);
    }
  }

 private:
  using Result = RequestResults::Result;

  // The nodes measure a window with clocks that may be 5% slow.
  static int64_t WindowUs(const registry::ConditionSpec& spec) {
    return spec.window_seconds * kSecond * 100 / 95;
  }
  Instant EndOf(registry::Condition condition) const {
    return last_cause_ + WindowUs(SpecOf(condition));
  }

  // The first span shows that the failures began at least 15 s ago.
  static bool KeepFailing(const RequestResults& results,
                          const TopSurvey& survey) {
    const auto failed_between = [&](int64_t from_s, int64_t to_s) {
      return results.MostlyFailed(
          &Result::done, Instant(survey.begun.value() - from_s * kSecond),
          Instant(survey.begun.value() - to_s * kSecond));
    };
    return failed_between(5, 0) && failed_between(10, 5) &&
           failed_between(15, 10) && failed_between(16, 15) &&
           results.MostlyFailed(&Result::sent, survey.begun,
                                survey.ended + kLookAheadUs);
  }

  void JudgeFailures(const TopSurvey& survey) {
    for (const RequestResults* results : watched_) {
      if (!KeepFailing(*results, survey)) continue;
      violations_->Judged("failures_are_diagnosed");
      failures_judged_ = true;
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
    if (early || std::ranges::any_of(seen_, [&](registry::Condition condition) {
          return survey.begun > EndOf(condition);
        })) {
      violations_->Judged("warnings_have_a_cause");
    }
    for (const registry::TopWarning& warning : survey.warnings) {
      seen_.insert(warning.condition);
      if (!early && survey.begun <= EndOf(warning.condition)) continue;
      const registry::ConditionSpec& spec = SpecOf(warning.condition);
      return violations_->Add(
          Violation::Kind::kSafety, "warnings_have_a_cause",
          absl::StrCat(early ? "nothing had been wrong"
                             : absl::StrCat("the last cause ended at ",
                                            MillisText(last_cause_),
                                            ", and the window is ",
                                            spec.window_seconds, " s"),
                       ", but top warned at ", MillisText(survey.begun), " of ",
                       std::string(spec.kind), ": ", warning.text));
    }
  }

  static std::string MillisText(Instant at) {
    return absl::StrCat(at.value() / kMillisecond, " ms");
  }

  Violations* const violations_;
  const std::optional<Instant> first_cause_;
  Instant last_cause_;
  Instant judged_until_;
  std::vector<const RequestResults*> watched_;
  std::set<registry::Condition> seen_;
  bool failures_judged_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_INCIDENTS_DIAGNOSIS_RULES_H_
