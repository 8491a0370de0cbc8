#include "sim/scenario/trigger_text.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "registry/conditions/condition_words.h"
#include "sim/scenario/time_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kLongestDelayUs = 3'600'000'000;

bool IsStepWord(const std::string& text) {
  const std::string name = text.substr(0, text.find_first_of("<>"));
  return std::ranges::any_of(registry::StepWords(),
                             [&name](const registry::ConditionWord& word) {
                               return name == word.name;
                             });
}

bool NamesThat(const Fault& fault) {
  return std::ranges::count(VictimsOf(fault), Victim{Victim::kThat}) > 0;
}

bool HasThat(const std::vector<TimedFault>& faults, size_t fault) {
  while (fault > 0 && faults[fault].follows() &&
         faults[fault].wait->condition.empty()) {
    --fault;
  }
  const std::optional<FaultWait>& wait = faults[fault].wait;
  return wait.has_value() && !wait->condition.empty();
}

std::string WhyInvalidCondition(const std::string& text, uint32_t nodes) {
  const auto parts = registry::ParseCondition(text);
  if (parts.ok()) {
    return WhyNeverMet(*parts, nodes);
  }
  std::string why(parts.status().message());
  if (absl::IsNotFound(parts.status())) {
    why += "; `when` accepts only some of the words of `expect`:";
    for (const registry::ConditionWord& word : registry::StepWords()) {
      absl::StrAppend(&why, " ", word.name);
    }
  }
  return why;
}

}  // namespace

std::string TriggerText(const TimedFault& timed) {
  if (!timed.wait.has_value()) {
    return "at " + TimeText(timed.at_us);
  }
  const auto& [follows, condition, after_us, same_node] = *timed.wait;
  std::string text = follows ? "and" : "when";
  if (!condition.empty()) {
    absl::StrAppend(&text, follows ? " when " : " ", condition,
                    same_node ? " member=that" : "");
  }
  if (!follows && timed.at_us != 0) {
    text += " from=" + TimeText(timed.at_us);
  }
  return after_us == 0 ? text : text + " after=" + TimeText(after_us);
}

// The words of a condition are in lower case, and a fault's name usually is
// not.
size_t FindFaultName(const std::vector<Word>& words) {
  size_t name = words.size();
  for (size_t i = 1; i < words.size(); ++i) {
    const auto& [field, text] = words[i];
    if (!field.empty() || text.empty() || IsStepWord(text) ||
        absl::EqualsIgnoreCase(text, "when")) {
      continue;
    }
    name = i;
    if (absl::ascii_isupper(text[0])) {
      break;
    }
  }
  return name;
}

absl::Status ReadWait(std::vector<Word>* words, const TimedFault* previous,
                      TimedFault* timed) {
  FaultWait& wait = timed->wait.emplace();
  wait.follows = words->front().text == "and";
  if (wait.follows && previous == nullptr) {
    return absl::InvalidArgumentError(
        "`and` must follow an `at` or `when` line");
  }
  timed->at_us = wait.follows ? previous->at_us : 0;
  const size_t name = FindFaultName(*words);
  const bool and_when = wait.follows && name > 1 &&
                        absl::EqualsIgnoreCase((*words)[1].text, "when");
  std::vector<Word> condition;
  std::vector<std::string> set;
  for (size_t i = and_when ? 2 : 1; i < name; ++i) {
    const auto& [field, text] = (*words)[i];
    if (field != "after" && (field != "from" || wait.follows)) {
      condition.push_back((*words)[i]);
    } else if (std::ranges::count(set, set.emplace_back(field)) > 1) {
      return absl::InvalidArgumentError("`" + field + "` is set twice");
    } else if (!ReadTime(text,
                         field == "from" ? &timed->at_us : &wait.after_us) ||
               (text != "0" && !HasTimeUnit(text))) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", text, "\" is not ", kTimeForms));
    }
  }
  wait.same_node = std::erase(condition, Word{"member", "that"}) > 0;
  if (wait.same_node && condition.empty()) {
    return absl::InvalidArgumentError(
        "`member=that` needs another word, such as `started`");
  }
  if (std::ranges::count(words->begin() + static_cast<ptrdiff_t>(name),
                         words->end(), "after", &Word::name) > 0) {
    return absl::InvalidArgumentError("write `after=` before the fault's name");
  }
  if (condition.empty() == (and_when || !wait.follows) ||
      std::ranges::count(condition, "from", &Word::name) > 0) {
    return absl::InvalidArgumentError(
        "expected `when CONDITION [from=TIME] [after=TIME] FAULT` or `and "
        "[when CONDITION] [after=TIME] FAULT`");
  }
  wait.condition = JoinWords(condition);
  words->erase(words->begin(), words->begin() + static_cast<ptrdiff_t>(name));
  return absl::OkStatus();
}

std::string WhyInvalidWait(const Scenario& scenario, size_t fault) {
  const std::vector<TimedFault>& faults = scenario.plan.faults;
  if (NamesThat(faults[fault].fault) && !HasThat(faults, fault)) {
    return "`that` needs a `when`";
  }
  const std::optional<FaultWait>& wait = faults[fault].wait;
  if (!wait.has_value()) {
    return "";
  }
  if (wait->same_node && (!wait->follows || wait->condition.empty() ||
                          fault == 0 || !HasThat(faults, fault - 1))) {
    return "`member=that` needs `and when`, and a `when` in the line above";
  }
  if (HasTrait<kMayFollowHeal>(faults[fault].fault)) {
    return std::string(NameOf(faults[fault].fault)) + " needs an `at` line";
  }
  for (const WorkloadSpec& spec : scenario.workloads) {
    if (KindOf(spec).allows_faults) {
      return "workload " + spec.name + " allows only `at` lines";
    }
  }
  if (wait->after_us < 0 || wait->after_us > kLongestDelayUs) {
    return "`after` must be between 0 and an hour";
  }
  return WhyInvalidCondition(wait->condition, scenario.config.nodes);
}

}  // namespace raregistry::sim
