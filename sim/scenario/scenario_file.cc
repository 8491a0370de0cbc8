// ParseScenario splits a file into statements, supplies what its author may
// omit, and finds the line that keeps the scenario from running as written.
#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "sim/rules/rules.h"
#include "sim/scenario/scenario_checks.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/statement.h"
#include "sim/scenario/time_text.h"
#include "sim/scenario/trigger_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

// Follows the last fault, which may wait for an event such as the next sync.
constexpr int64_t kImpliedMarginUs = 1'000'000;
// By this time, the nodes have started and elected a leader.
constexpr int64_t kClusterReadyUs = 2'000'000;
// A condition gets this long to hold, after the faults above its line have
// ended.
constexpr int64_t kImpliedWaitUs = 3'000'000;
// Bounds the times that are not written down.
constexpr int64_t kImpliedMaxUs = 3'600'000'000;
// The search for the line behind an error reads the file once for each try.
constexpr int kBlameTriesMax = 20;

constexpr char kCrashHasNoOutcome[] =
    "a run that is expected to crash has no other outcome";

struct Statement {
  size_t line = 0;
  std::vector<Word> words;

  bool is(std::string_view verb) const { return words[0].text == verb; }
  bool waits() const { return is("when") || is("and"); }
};

struct Source {
  std::vector<Statement> statements;
  bool has_units = false;
  // Releases up to 1.5 wrote lines that cannot run as written: faults after the
  // heal, and in a scenario from a recording, the real nodes' numbers. Such
  // files keep their meaning, and the run reports these faults.
  bool generated = false;
  bool from_recording = false;
};

struct Refusal {
  std::string why;  // empty if the scenario is accepted
  size_t line = 0;  // 0 if no single line is known to be the cause
};

// Returns the position of the first semicolon outside quotes and comments.
size_t StatementEnd(std::string_view line) {
  bool quoted = false;
  for (size_t i = 0; i < line.size() && (quoted || line[i] != '#'); ++i) {
    quoted ^= line[i] == '"';
    if (!quoted && line[i] == ';') return i;
  }
  return line.size();
}

// A condition may have spaces around a comparison, as in `term >= 2`.
std::string JoinComparisons(std::string_view statement) {
  std::string text(statement);
  if (std::ranges::none_of(std::array{"expect", "when", "and"},
                           [&text](const char* verb) {
                             return absl::StartsWithIgnoreCase(
                                 absl::StripLeadingAsciiWhitespace(text), verb);
                           })) {
    return text;
  }
  while (absl::StrReplaceAll({{" <", "<"},
                              {" >", ">"},
                              {" =", "="},
                              {"< ", "<"},
                              {"> ", ">"},
                              {"= ", "="}},
                             &text) > 0) {
  }
  return text;
}

// A fault with several victims or peers stands for one fault for each of them.
// The leader comes last, because the other roles depend on it.
void AddStatement(Statement statement, std::vector<Statement>* statements,
                  bool peers = false) {
  constexpr size_t kListedMax = 9;
  const auto add = [&] {
    peers ? statements->push_back(statement)
          : AddStatement(statement, statements, true);
  };
  const auto list =
      std::ranges::find_if(statement.words, [&](const Word& word) {
        return peers ? word.name == "peer"
                     : word.name == "victim" || word.name == "program";
      });
  if (!(statement.is("at") || statement.is("then") || statement.waits()) ||
      list == statement.words.end()) {
    return add();
  }
  std::vector<std::string> names =
      absl::StrSplit(list->text, absl::ByAnyChar(",\""), absl::SkipEmpty());
  if (names.size() < 2 || names.size() > kListedMax) return add();
  std::stable_partition(
      names.begin(), names.end(),
      [](const std::string& name) { return name != "leader"; });
  const ptrdiff_t from_end = statement.words.end() - list;
  for (const std::string& name : names) {
    std::vector<Word>& words = statement.words;
    (words.end() - from_end)->text = name;
    add();
    const auto fault = static_cast<ptrdiff_t>(FindFaultName(words));
    if (!statement.waits() || std::ssize(words) - fault < from_end) continue;
    // The others begin at the same moment as the first.
    words.erase(words.begin() + 1, words.begin() + fault);
    words[0].text = "and";
  }
}

Refusal Split(std::string_view text, std::vector<Statement>* statements) {
  if (text.find('\0') != text.npos) {
    return {"the file is not UTF-8 text (it may be UTF-16); save it as UTF-8"};
  }
  // Editors and web pages add byte order marks and non-breaking spaces.
  const std::string plain = absl::StrReplaceAll(
      std::string(text),
      {{"\r\n", "\n"}, {"\r", "\n"}, {"\xef\xbb\xbf", ""}, {"\xc2\xa0", " "}});
  size_t number = 0;
  for (const auto whole : absl::StrSplit(plain, '\n')) {
    ++number;
    for (std::string_view line(whole.data(), whole.size()); !line.empty();) {
      const size_t end = StatementEnd(line);
      absl::StatusOr<std::vector<Word>> words =
          SplitWords(JoinComparisons(line.substr(0, end)));
      if (!words.ok()) return {absl::StrCat(words.status().message()), number};
      line.remove_prefix(std::min(end + 1, line.size()));
      if (words->empty()) continue;
      absl::AsciiStrToLower(&words->front().text);
      if (words->front().text == "expect" && words->size() > 1) {
        absl::AsciiStrToLower(&(*words)[1].text);
      }
      AddStatement({number, *std::move(words)}, statements);
    }
  }
  return {statements->empty()
              ? "the scenario is empty, or contains only comments"
              : ""};
}

void Classify(Source* source) {
  bool healed = false;
  bool ordered = source->statements.front().is("seed");
  for (const Statement& one : source->statements) {
    ordered &= !(healed && one.is("at"));
    healed |= one.is("heal");
    source->has_units |= (one.is("at") || one.is("heal") || one.is("op")) &&
                         one.words.size() > 1 && HasTimeUnit(one.words[1].text);
  }
  source->generated = ordered && healed && !source->has_units;
  source->has_units |=
      !source->generated &&
      std::ranges::any_of(source->statements, [](const Statement& one) {
        return one.waits() || one.is("random");
      });
}

// Returns when the fault is over, or a time beyond kImpliedMaxUs.
int64_t FaultEndUs(const TimedFault& timed, uint32_t nodes) {
  int64_t length_us =
      std::clamp<int64_t>(PlannedLengthUs(timed.fault), 0, kImpliedMaxUs + 1);
  if (std::holds_alternative<PowerCut>(timed.fault)) {
    length_us += length_us * (nodes - 1) / 4;  // The nodes return one by one.
  }
  return std::clamp<int64_t>(timed.at_us, 0, kImpliedMaxUs + 1) + length_us;
}

// Builds the scenario of one Source.
class ScenarioBuilder {
 public:
  ScenarioBuilder(const Source& source, const CheckCondition& check_condition)
      : source_(source), reading_{source.has_units, check_condition} {}

  // Ignores the statement `omitted`, which may be null.
  Refusal Build(const Statement* omitted) {
    Refusal refusal = Read(/*config=*/true, omitted);
    if (refusal.why.empty()) refusal = {WhyInvalid(scenario_.config)};
    if (refusal.why.empty()) refusal = Read(/*config=*/false, omitted);
    if (refusal.why.empty() && !has_heal_) refusal = ImplyHeal();
    if (refusal.why.empty()) refusal = ImplyWorkloads();
    if (refusal.why.empty()) refusal = CheckLines(/*as_written=*/false);
    if (!refusal.why.empty()) return refusal;
    if (!has_length_ && !source_.generated) ImplyLength();
    refusal = {absl::StrCat(Validate(scenario_).message())};
    return refusal.why.empty() ? CheckLines(/*as_written=*/true) : refusal;
  }

  ScenarioFile Take() {
    SortByTime(&scenario_);
    ScenarioFile& file = reading_.file;
    if (!file.expect && (!file.outcomes.empty() || ExpectsResults(scenario_))) {
      file.expect.emplace();
    }
    return std::move(file);
  }

 private:
  Refusal Read(bool config, const Statement* omitted) {
    for (const Statement& one : source_.statements) {
      if (&one == omitted || one.is("config") != config) continue;
      const int64_t earlier_heal_us = plan_.heal_at_us;
      const absl::Status status = ReadStatement(one.words, &reading_);
      if (!status.ok()) return {absl::StrCat(status.message()), one.line};
      if (one.is("heal") && std::exchange(has_heal_, true) &&
          plan_.heal_at_us != earlier_heal_us) {
        return {"a run heals only once; a fault ends after its `length`",
                one.line};
      }
      for (const Word& word : one.words) {
        has_length_ |=
            config && (word.name == "length" || word.name == "length_us");
        lingers_with_unit_ |=
            one.is("then") && (word.name == "length" || word.name == "down");
      }
      if (one.is("random")) random_lines_.push_back(one.line);
      if (one.is("at") || one.waits()) fault_lines_.push_back(one.line);
      if (one.is("then")) lingering_lines_.push_back(one.line);
      if (one.is("op")) operation_lines_.push_back(one.line);
      outcome_lines_.resize(reading_.file.outcomes.size(), one.line);
    }
    return {};
  }

  Refusal ImplyHeal() {
    const WorldConfig& config = scenario_.config;
    // A scenario with workloads cannot heal at 0.
    if (!scenario_.workloads.empty() || reading_.names) plan_.heal_at_us = 1;
    if (lingers_with_unit_) plan_.heal_at_us = kClusterReadyUs;
    int64_t begin_us = 0;  // of the previous fault
    int64_t all_end_us = 0;
    for (size_t i = 0; i < plan_.faults.size(); ++i) {
      const TimedFault& timed = plan_.faults[i];
      if (HasTrait<kMayFollowHeal>(timed.fault)) continue;
      if (!timed.follows()) begin_us = timed.at_us;
      begin_us = std::clamp<int64_t>(begin_us, 0, kImpliedMaxUs + 1);
      if (timed.wait.has_value()) {
        if (!timed.wait->condition.empty()) {
          begin_us = std::max(begin_us, all_end_us) + kImpliedWaitUs;
        }
        begin_us += std::clamp<int64_t>(timed.wait->after_us, 0, kImpliedMaxUs);
      }
      const int64_t end_us = FaultEndUs({begin_us, timed.fault}, config.nodes);
      all_end_us = std::max(all_end_us, end_us);
      if (end_us > kImpliedMaxUs) {
        return {"the fault ends after more than an hour; add a `heal` line",
                fault_lines_[i]};
      }
      int64_t heal_us = end_us + kImpliedMarginUs;
      if (has_length_ && (end_us <= config.length_us || timed.wait) &&
          timed.at_us < config.length_us) {
        heal_us = std::min(heal_us, config.length_us);
      }
      plan_.heal_at_us = std::max(plan_.heal_at_us, heal_us);
    }
    for (const RandomFaults& random : reading_.file.random) {
      plan_.heal_at_us = std::max(
          plan_.heal_at_us,
          ImpliedHealUs(random, has_length_ ? config.length_us : INT64_MAX));
    }
    return {};
  }

  Refusal ImplyWorkloads() {
    if (const std::optional<NamesLine>& names = reading_.names) {
      if (names->actors ? names->race || names->updates
                        : names->broken_leases) {
        return {"broken_leases needs actors; race and updates exclude them"};
      }
      // It may add a LoseCluster among the faults, whose lines BlameLine finds.
      Expand(*names, &scenario_);
      if (fault_lines_.size() != plan_.faults.size()) {
        fault_lines_.assign(plan_.faults.size(), 0);
      }
    }
    if (std::ranges::any_of(plan_.faults, HasTrait<kNeedsRejoin>,
                            &TimedFault::fault) &&
        FindWorkload(scenario_, "rejoin") == nullptr &&
        WorkloadKinds().contains("rejoin")) {
      scenario_.workloads.push_back({"rejoin"});
    }
    return {};
  }

  // Lengthens the run only if a line does not fit into the default length.
  void ImplyLength() {
    if (plan_.heal_at_us > kImpliedMaxUs + kImpliedMarginUs) return;
    int64_t& length_us = scenario_.config.length_us;
    const auto include = [&length_us](int64_t us) {
      if (us > length_us && us <= kImpliedMaxUs) {
        length_us = us + kImpliedMarginUs;
      }
    };
    for (const TimedOperation& operation : scenario_.operations) {
      if (operation.at_us > scenario_.EndUs()) include(operation.at_us);
    }
    for (const Expectation& outcome : reading_.file.outcomes) {
      include(outcome.until_us.value_or(
          std::min(outcome.from_us.value_or(0), kImpliedMaxUs) +
          std::min(outcome.gap_us, kImpliedMaxUs) + 1));
    }
    for (const Fault& fault : plan_.lingering) {
      if (lingers_with_unit_) {
        include(plan_.heal_at_us + PlannedLengthUs(fault));
      }
    }
    if (scenario_.workloads.empty()) return;
    include(plan_.lingering.empty() ? plan_.heal_at_us
                                    : scenario_.ProgressDueUs());
    for (const auto& [at_us, fault, wait] : plan_.faults) {
      if (const auto* loss = std::get_if<LoseCluster>(&fault)) {
        include(at_us + 1);
        include(plan_.heal_at_us + RecoveryUs(loss->way_back));
      }
    }
  }

  Refusal CheckLines(bool as_written) const {
    Refusal first;
    const auto check = [&](size_t line, const auto&... what) {
      if (!first.why.empty() || (as_written && IsTolerated(what...))) return;
      first = {as_written ? WhyNotAsWritten(scenario_, what...)
                          : WhyInvalid(scenario_, what...),
               line};
    };
    for (size_t i = 0; i < plan_.faults.size(); ++i) {
      if (first.why.empty()) {
        first = {WhyInvalidWait(scenario_, i), fault_lines_[i]};
      }
      check(fault_lines_[i], plan_.faults[i].fault, plan_.faults[i].at_us);
    }
    for (size_t i = 0; i < plan_.lingering.size(); ++i) {
      check(lingering_lines_[i], plan_.lingering[i], std::nullopt);
    }
    for (size_t i = 0; i < operation_lines_.size(); ++i) {
      check(operation_lines_[i], scenario_.operations[i]);
    }
    for (size_t i = 0; as_written && i < random_lines_.size(); ++i) {
      if (!first.why.empty()) break;
      first = {WhyNoRandomFaults(scenario_, reading_.file.random[i]),
               random_lines_[i]};
    }
    for (size_t i = 0; as_written && i < outcome_lines_.size(); ++i) {
      if (!first.why.empty()) break;
      first = {WhyNotJudged(scenario_, reading_.file.outcomes[i]),
               outcome_lines_[i]};
      if (reading_.file.outcomes[i].kind != Expectation::Kind::kSeen &&
          ExpectsCrash()) {
        first.why = kCrashHasNoOutcome;
      }
    }
    if (first.why.empty() && ExpectsResults(scenario_) && ExpectsCrash()) {
      first = {kCrashHasNoOutcome};
    }
    return first;
  }

  // Such a crash would also end the process that judges the outcomes.
  bool ExpectsCrash() const {
    const std::optional<Verdict>& end = reading_.file.expect;
    return end.has_value() && end->kind == "crash" &&
           (end->checker == "worker" || FindRule(end->checker) == nullptr);
  }

  bool IsTolerated(const TimedOperation&) const { return source_.generated; }
  bool IsTolerated(const Fault& fault, std::optional<int64_t>) const {
    const auto exists = [this](Victim victim) {
      return victim.is_role() || victim.node < scenario_.config.nodes;
    };
    return source_.generated && (source_.from_recording ||
                                 std::ranges::all_of(VictimsOf(fault), exists));
  }

  const Source& source_;
  Reading reading_;
  Scenario& scenario_ = reading_.file.scenario;
  FaultPlan& plan_ = scenario_.plan;
  bool has_heal_ = false;
  bool has_length_ = false;
  bool lingers_with_unit_ = false;  // which release 1.5 did not accept
  std::vector<size_t> fault_lines_;
  std::vector<size_t> random_lines_;
  std::vector<size_t> lingering_lines_;
  std::vector<size_t> operation_lines_;
  std::vector<size_t> outcome_lines_;
};

// Several lines can conflict. Returns the last line without which the scenario
// is accepted, or else without which `why` no longer applies.
size_t BlameLine(const Source& source, const std::string& why) {
  std::vector<const Statement*> suspects;
  for (const Statement& one : source.statements) {
    if (!one.is("op")) suspects.push_back(&one);
  }
  std::ranges::reverse(suspects);
  if (std::ssize(suspects) > kBlameTriesMax) {
    std::stable_partition(suspects.begin(), suspects.end(),
                          [](const Statement* one) { return !one->is("at"); });
    suspects.resize(kBlameTriesMax);
  }
  size_t line = 0;
  for (const Statement* one : suspects) {
    const Refusal without = ScenarioBuilder(source, nullptr).Build(one);
    if (without.why.empty()) return one->line;
    if (line == 0 && without.why != why) line = one->line;
  }
  return line;
}

// The reason can quote the file, which may contain a terminal's escapes.
absl::Status ToStatus(const Refusal& refusal) {
  constexpr size_t kReasonBytesMax = 3'000;
  std::string text =
      refusal.line == 0 ? "" : absl::StrCat("line ", refusal.line, ": ");
  for (const char c : refusal.why.substr(0, kReasonBytesMax)) {
    const std::string byte(1, c);
    text += absl::ascii_isprint(c) ? byte : absl::CHexEscape(byte);
  }
  return absl::InvalidArgumentError(text);
}

}  // namespace

absl::StatusOr<ScenarioFile> ParseScenario(
    std::string_view text, const CheckCondition& check_condition) {
  Source source{.from_recording =
                    text.find("# Made from a recording.") != text.npos};
  Refusal refusal = Split(text, &source.statements);
  if (!refusal.why.empty()) return ToStatus(refusal);
  Classify(&source);
  ScenarioBuilder builder(source, check_condition);
  refusal = builder.Build(nullptr);
  if (refusal.why.empty()) return builder.Take();
  if (refusal.line == 0) refusal.line = BlameLine(source, refusal.why);
  return ToStatus(refusal);
}

}  // namespace raregistry::sim
