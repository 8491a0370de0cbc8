#include "sim/workloads/names/name_scenario_text.h"

#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "registry/protocol/backup.h"
#include "sim/scenario/field_text.h"

namespace raregistry::sim {

template <>
struct WordForm<RecoveryMethod> : EnumForm<RecoveryMethod, kWaysBack> {};

namespace {

using StepKindForm = EnumForm<StepKind, kStepKinds>;

constexpr uint32_t kProgramsMax = 1'000;

std::string StepsText(const std::vector<StepRange>& ranges) {
  if (ranges.empty()) return "steps none\n";
  std::string text;
  const StepRange* before = nullptr;
  for (const StepRange& range : ranges) {
    if (before != nullptr && before->process == range.process &&
        before->kind == range.kind) {
      text.back() = ',';
    } else {
      absl::StrAppend(&text, "steps ", range.process, " ",
                      StepKindForm::Write(range.kind), " ");
    }
    absl::StrAppend(&text, range.first);
    if (range.last != range.first) absl::StrAppend(&text, "..", range.last);
    text += '\n';
    before = &range;
  }
  return text;
}

// Reads the words that follow `steps`.
absl::Status ReadSteps(const std::vector<Word>& words, EnabledSteps* steps) {
  if (!steps->has_value()) steps->emplace();
  const std::vector<std::string> parts = absl::StrSplit(JoinWords(words), ' ');
  if (parts.size() == 1 && parts[0] == "none") return absl::OkStatus();
  absl::Status malformed = absl::InvalidArgumentError(
      "expected \"steps none\", or a process, a kind (" +
      StepKindForm::Wants() + ") and numbers, as in \"steps 4 action 3,7..9\"");
  StepRange range;
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &range.process) ||
      !StepKindForm::Read(parts[1], &range.kind)) {
    return malformed;
  }
  const std::vector<std::string> items = absl::StrSplit(parts[2], ',');
  for (const std::string& item : items) {
    const std::vector<std::string> ends = absl::StrSplit(item, "..");
    if (ends.size() > 2 || !absl::SimpleAtoi(ends.front(), &range.first) ||
        !absl::SimpleAtoi(ends.back(), &range.last)) {
      return malformed;
    }
    (*steps)->push_back(range);
  }
  return absl::OkStatus();
}

std::vector<std::string> LinesOf(std::string_view text) {
  return absl::StrSplit(std::string(text), '\n');
}

// Returns the words after `verb`, if the line begins with it.
std::optional<std::vector<Word>> WordsAfter(const std::string& verb,
                                            const std::string& line) {
  const absl::StatusOr<std::vector<Word>> words = SplitWords(line);
  if (!words.ok() || words->empty() || words->front() != Word{"", verb}) {
    return std::nullopt;
  }
  return std::vector<Word>(words->begin() + 1, words->end());
}

// Returns why the scenario is refused, or an empty text.
std::string WhyInvalid(const NameScenario& scenario) {
  const WorldConfig& config = scenario.config;
  if (scenario.names.programs > kProgramsMax) {
    return absl::StrCat("there are at most ", kProgramsMax, " programs");
  }
  if (scenario.names.http_clients > kProgramsMax) {
    return absl::StrCat("there are at most ", kProgramsMax, " HTTP clients");
  }
  if (scenario.names.backup_clients > registry::kBackupsMax) {
    return absl::StrCat("there are at most ", registry::kBackupsMax,
                        " backup clients");
  }
  if (scenario.names.long_lease_ms > kLongLeaseMsMax) {
    return absl::StrCat("long_lease_ms is at most ", kLongLeaseMsMax);
  }
  if (scenario.names.http_clients > 0 &&
      scenario.names.way_back != RecoveryMethod::kNotNeeded) {
    return "a world with HTTP clients has no way_back";
  }
  if (scenario.names.updates &&
      scenario.names.way_back != RecoveryMethod::kNotNeeded) {
    return "a world with updates has no way_back";
  }
  const NameWorldOptions& names = scenario.names;
  if (names.actors && (names.way_back != RecoveryMethod::kNotNeeded ||
                       names.http_clients > 0 || names.race || names.updates ||
                       names.busy_program || names.embedded_members)) {
    return "a world with actors has no way_back, http_clients, race, updates, "
           "busy_program or embedded_members";
  }
  if (names.broken_leases && !names.actors) return "broken_leases needs actors";
  if (!scenario.plan.lingering.empty() || config.answer_us != 0 ||
      config.lease_us != 0 || config.watch_us != 0 || config.watches ||
      config.still_from_us != 0 || config.caught_up_us != 0 ||
      config.degraded_sync_us != 0) {
    return "a world of names has no `then` lines, answer_us, lease_us, "
           "watch_us, watches, degraded_sync_us, still_from_us or caught_up_us";
  }
  const int64_t heal_us = scenario.plan.heal_at_us;
  const int64_t recovery_us = RecoveryUs(scenario.names.way_back);
  if (heal_us < 1 || scenario.rest_at_us() - heal_us < recovery_us) {
    return absl::StrCat("the heal must be after the start, and at least ",
                        recovery_us, " us before length_us");
  }
  const uint64_t quota = config.bounds.node.sessions_per_account;
  if (quota != 0 && quota < SessionsNeeded(scenario)) {
    return absl::StrCat("sessions_per_account is ", quota, ", but ",
                        SessionsNeeded(scenario), " sessions may stay open");
  }
  if (!scenario.steps.has_value()) return "";
  for (const StepRange& range : *scenario.steps) {
    if (!ProcessLayout(scenario).IsActor(range.process)) {
      return absl::StrCat("process ", range.process, " is not an actor");
    }
    if (range.first < 1 || range.last < range.first) {
      return "steps count from 1, and a range does not end before it begins";
    }
  }
  return "";
}

}  // namespace

std::string ToText(const NameScenario& scenario) {
  std::vector<Word> words = WordsOf(scenario.names);
  words.insert(words.begin(), Word{"", "names"});
  return ToText(static_cast<const Scenario&>(scenario)) + JoinWords(words) +
         "\n" + (scenario.steps.has_value() ? StepsText(*scenario.steps) : "");
}

bool IsNameScenario(std::string_view text) {
  for (const std::string& line : LinesOf(text)) {
    if (WordsAfter("names", line).has_value()) return true;
  }
  return false;
}

absl::StatusOr<NameScenarioFile> ParseNameScenario(std::string_view text) {
  if (!IsNameScenario(text)) {
    return absl::InvalidArgumentError("the scenario has no `names` line");
  }
  NameScenarioFile file;
  std::string rest;  // The lines keep their numbers, for error messages.
  size_t number = 0;
  for (const std::string& line : LinesOf(text)) {
    ++number;
    absl::Status status;
    if (const auto options = WordsAfter("names", line)) {
      FieldReader reader(*options);
      reader.Read(&file.scenario.names);
      status = reader.Finish();
    } else if (const auto steps = WordsAfter("steps", line)) {
      status = ReadSteps(*steps, &file.scenario.steps);
    } else {
      rest += line;
    }
    rest += '\n';
    if (!status.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", number, ": ", status.message()));
    }
  }
  absl::StatusOr<ScenarioFile> base = ParseScenario(rest);
  if (!base.ok()) return base.status();
  static_cast<Scenario&>(file.scenario) = std::move(base->scenario);
  file.expect = std::move(base->expect);
  const absl::Status valid = Validate(file.scenario);
  if (!valid.ok()) return valid;
  return file;
}

absl::Status Validate(const NameScenario& scenario) {
  absl::Status status = Validate(static_cast<const Scenario&>(scenario));
  if (!status.ok()) return status;
  const std::string why = WhyInvalid(scenario);
  return why.empty() ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

}  // namespace raregistry::sim
