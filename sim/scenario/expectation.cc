#include "sim/scenario/expectation.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "sim/scenario/time_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

constexpr std::string_view kWriteGap = "write_gap";

// A bare number would mean microseconds, which nobody intends here.
absl::Status ReadExpectedTime(const std::string& text, int64_t* us) {
  if (ReadTime(text, us) && *us >= 0 && (*us == 0 || HasTimeUnit(text))) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("\"", text, "\" is not ", kTimeForms));
}

// Removes the words of the time window.
absl::Status TakeWindow(std::vector<std::string>* words,
                        Expectation* expectation) {
  std::vector<std::string> others;
  for (const std::string& word : *words) {
    const std::string name = word.substr(0, word.find('='));
    for (const char* similar : {"after", "before", "between", "within", "to",
                                "at", "by", "for", "during", "since"}) {
      if (name != similar) continue;
      return absl::InvalidArgumentError(absl::StrCat(
          "write a time window as in from=2s until=5s, without `", name, "`"));
    }
    if (name != "from" && name != "until") {
      others.push_back(word);
      continue;
    }
    std::optional<int64_t>& time =
        name == "from" ? expectation->from_us : expectation->until_us;
    if (time.has_value()) {
      return absl::InvalidArgumentError("`" + name + "` is set twice");
    }
    absl::Status status = ReadExpectedTime(
        word.substr(std::min(word.size(), name.size() + 1)), &time.emplace());
    if (!status.ok()) return status;
  }
  *words = std::move(others);
  return absl::OkStatus();
}

absl::Status ReadGap(const std::vector<std::string>& words,
                     Expectation* expectation) {
  std::string bound = absl::StrJoin(words, "").substr(kWriteGap.size());
  if (!bound.starts_with('<') && !bound.starts_with('>')) {
    return absl::InvalidArgumentError(
        "write a bound as in write_gap<=1s, or an outage as in write_gap>=5s");
  }
  expectation->kind = bound[0] == '<' ? Expectation::Kind::kGapAtMost
                                      : Expectation::Kind::kGapAtLeast;
  bound.erase(0, bound[1] == '=' ? 2 : 1);
  return ReadExpectedTime(bound, &expectation->gap_us);
}

std::string WhyGapNotJudged(const Scenario& scenario,
                            const Expectation& expectation, int64_t window_us) {
  if (FindWorkload(scenario, "writer") == nullptr) {
    return "write_gap needs a program that writes all the time; add "
           "`workload writer`";
  }
  if (scenario.config.client_faults) {
    return "write_gap would also count the time in which the seed pauses or "
           "kills the writer; add `config client_faults=no`";
  }
  if (expectation.gap_us == 0) return "the bound must be longer than 0";
  if (expectation.gap_us < window_us) return "";
  return absl::StrCat("the bound must be shorter than the ",
                      TimeText(window_us),
                      " that it covers; widen the window or `config length`");
}

}  // namespace

bool ExpectsResults(const Scenario& scenario) {
  return std::ranges::any_of(scenario.operations, [](const auto& operation) {
    return operation.result.has_value();
  });
}

bool IsExpectation(std::string_view text) {
  const std::string_view first = text.substr(0, text.find(' '));
  return first == "seen" || first == "never" || first.starts_with(kWriteGap);
}

absl::StatusOr<Expectation> ParseExpectation(const std::string& text) {
  std::vector<std::string> words = absl::StrSplit(
      absl::StrReplaceAll(text, {{" from ", " from="}, {" until ", " until="}}),
      ' ', absl::SkipEmpty());
  Expectation expectation;
  absl::Status status = TakeWindow(&words, &expectation);
  if (!status.ok()) return status;
  if (words[0].starts_with(kWriteGap)) {
    status = ReadGap(words, &expectation);
    if (!status.ok()) return status;
    return expectation;
  }
  if (words[0] == "never") expectation.kind = Expectation::Kind::kNever;
  if (words.size() == 1) {
    return absl::InvalidArgumentError("expected a condition");
  }
  if (words[1].starts_with(kWriteGap)) {
    return absl::InvalidArgumentError(
        "write_gap is no condition; write it as in `expect write_gap<=1s`");
  }
  expectation.condition = absl::StrJoin(words.begin() + 1, words.end(), " ");
  return expectation;
}

std::string ToText(const Expectation& expectation) {
  using Kind = Expectation::Kind;
  const auto& [kind, condition, gap_us, from_us, until_us] = expectation;
  std::string text =
      expectation.is_gap()
          ? absl::StrCat("write_gap", kind == Kind::kGapAtMost ? "<=" : ">=",
                         TimeText(gap_us))
          : absl::StrCat(kind == Kind::kSeen ? "seen " : "never ", condition);
  if (from_us.has_value()) text += " from=" + TimeText(*from_us);
  if (until_us.has_value()) text += " until=" + TimeText(*until_us);
  return text;
}

std::string WhyNotJudged(const Scenario& scenario,
                         const Expectation& expectation) {
  const int64_t end_us =
      expectation.is_gap() ? WritesEndUs(scenario) : scenario.EndUs();
  const int64_t from_us = expectation.from_us.value_or(0);
  const int64_t until_us = expectation.until_us.value_or(end_us);
  if (expectation.is_gap() && FindWorkload(scenario, "writer") == nullptr) {
    return WhyGapNotJudged(scenario, expectation, 0);
  }
  if (from_us >= end_us || until_us > end_us) {
    return absl::StrCat("the window must end by ", TimeText(end_us),
                        "; raise or remove `config length`");
  }
  if (from_us >= until_us) return "`from` must come before `until`";
  if (!expectation.is_gap()) return "";
  return WhyGapNotJudged(scenario, expectation, until_us - from_us);
}

}  // namespace raregistry::sim
