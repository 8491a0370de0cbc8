#include "sim/scenario/random_faults.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "registry/text/parse.h"
#include "sim/scenario/fault_maker.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/spelling.h"
#include "sim/scenario/time_text.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr uint32_t kRandomFaultsMax = 1'000;
constexpr int64_t kRandomTimeMaxUs = 3'600 * kSecond;
constexpr int64_t kUsualRandomPeriodUs = 4 * kSecond;
constexpr std::array kFamilyNames = {"process",  "network", "disk",
                                     "operator", "clock",   "client"};
static_assert(kFamilyNames.size() == static_cast<size_t>(Family::kCount));

// A crash counts as the two kinds Kill and Power.
std::vector<Fault> DrawableKinds() {
  std::vector<Fault> kinds = GeneratedFaultKinds(Profile::kAll);
  kinds.insert(kinds.end(), {Crash{.power = true}, TransferLeader(),
                             Reconfigure(), CompactLog()});
  return kinds;
}

bool HasOwnName(const Fault& kind, const std::string& name) {
  std::string usual = name;
  std::vector<Word> fields;
  const auto* crash = std::get_if<Crash>(&kind);
  return ExpandFaultName(&usual, &fields).ok() &&
         absl::EqualsIgnoreCase(usual, std::string(NameOf(kind))) &&
         (crash == nullptr || usual == name || crash->power == !fields.empty());
}

bool IsListed(const Fault& kind, const std::vector<std::string>& names) {
  const char* family = kFamilyNames[static_cast<size_t>(FactsOf(kind).family)];
  return std::ranges::any_of(names, [&](const std::string& name) {
    return HasOwnName(kind, name) || absl::EqualsIgnoreCase(name, "all") ||
           absl::EqualsIgnoreCase(name, family);
  });
}

// `all` and the families omit the faults that could violate a rule of this
// scenario although the product is correct.
std::vector<Fault> KindsOf(const RandomFaults& random,
                           const Scenario& scenario) {
  std::vector<Fault> kinds = DrawableKinds();
  std::erase_if(kinds, [&](const Fault& kind) {
    Scenario tried = scenario;
    tried.plan.faults.push_back({random.from_us, kind});
    const bool named = std::ranges::any_of(
        random.kinds,
        [&kind](const std::string& name) { return HasOwnName(kind, name); });
    return !IsListed(kind, random.kinds) || IsListed(kind, random.except) ||
           (!named && !IsAllowed(tried));
  });
  return kinds;
}

absl::Status ReadKindNames(const std::string& text,
                           std::vector<std::string>* names) {
  const std::vector<Fault> kinds = DrawableKinds();
  for (const auto part : absl::StrSplit(text, ',', absl::SkipEmpty())) {
    const std::string& name = names->emplace_back(part);
    std::vector<std::string> known = {"all", "Kill", "Power"};
    known.insert(known.end(), kFamilyNames.begin(), kFamilyNames.end());
    bool found = false;
    for (const Fault& kind : kinds) {
      known.emplace_back(NameOf(kind));
      found |= IsListed(kind, {name});
    }
    if (found) {
      continue;
    }
    const std::optional<std::string> similar = registry::Closest(name, known);
    return absl::InvalidArgumentError(absl::StrCat(
        "`random` cannot draw \"", name, "\"; ",
        similar.has_value() ? "did you mean " + *similar + "?"
                            : "it knows " + absl::StrJoin(known, ", ")));
  }
  return absl::OkStatus();
}

absl::Status ReadRandomField(const Word& word, RandomFaults* random) {
  const auto& [name, text] = word;
  if (name == "except") {
    return ReadKindNames(text, &random->except);
  }
  if (name == "count") {
    return field_text_internal::ReadWord(text, &random->count) &&
                   random->count > 0 && random->count <= kRandomFaultsMax
               ? absl::OkStatus()
               : absl::InvalidArgumentError(
                     absl::StrCat("`count` is 1 to ", kRandomFaultsMax));
  }
  if (name != "from" && name != "until") {
    return absl::InvalidArgumentError(
        "`random` has no field \"" + name +
        "\"; it has except, count, from and until");
  }
  int64_t& us = name == "from" ? random->from_us : random->until_us.emplace();
  return ReadTime(text, &us) && (us == 0 || HasTimeUnit(text)) && us >= 0 &&
                 us <= kRandomTimeMaxUs
             ? absl::OkStatus()
             : absl::InvalidArgumentError(absl::StrCat(
                   "`", name, "` is ", kTimeForms, ", of at most an hour"));
}

}  // namespace

absl::Status ReadRandomFaults(const std::vector<Word>& words,
                              RandomFaults* random) {
  absl::Status status;
  std::vector<std::string>* list = &random->kinds;  // It may have spaces.
  for (const Word& word : words) {
    if (word.name.empty()) {
      status.Update(ReadKindNames(word.text, list));
    } else if (std::ranges::count(words, word.name, &Word::name) > 1) {
      status.Update(
          absl::InvalidArgumentError("`" + word.name + "` is set twice"));
    } else {
      status.Update(ReadRandomField(word, random));
      list = word.name == "except" ? &random->except : &random->kinds;
    }
  }
  if (random->kinds.empty()) {
    random->kinds = {"all"};
  }
  return status;
}

std::string ToText(const RandomFaults& random) {
  const auto& [kinds, except, count, from_us, until_us] = random;
  return absl::StrCat(
      "random ", absl::StrJoin(kinds, ","),
      except.empty() ? "" : " except=" + absl::StrJoin(except, ","),
      " count=", count, " from=", TimeText(from_us),
      until_us.has_value() ? " until=" + TimeText(*until_us) : "");
}

int64_t ImpliedHealUs(const RandomFaults& random, int64_t length_us) {
  return std::min(length_us, random.until_us.has_value()
                                 ? *random.until_us + kDrawnFaultUsMax
                                 : random.from_us + kUsualRandomPeriodUs);
}

std::string WhyNoRandomFaults(const Scenario& scenario,
                              const RandomFaults& random) {
  const int64_t heal_us = scenario.plan.heal_at_us;
  if (random.from_us >= heal_us || random.until_us > heal_us) {
    return "the random faults must begin before `heal " + TimeText(heal_us) +
           "`";
  }
  if (random.from_us >= random.until_us.value_or(heal_us)) {
    return "`from` must come before `until`";
  }
  const std::vector<Fault> kinds = KindsOf(random, scenario);
  Scenario tried = scenario;
  Draws draws(0, ShapeKey::kRandomFaults);
  for (const Fault& kind : kinds) {
    tried.plan.faults.push_back(
        {random.from_us, DrawFaultOfKind(kind, scenario.config, &draws)});
  }
  return kinds.empty() ? "no kind of fault remains that this scenario allows"
                       : absl::StrCat(Validate(tried).message());
}

std::vector<size_t> AddRandomFaults(const std::vector<RandomFaults>& lines,
                                    Scenario* scenario) {
  FaultPlan& plan = scenario->plan;
  std::vector<size_t> numbers(plan.faults.size() + plan.lingering.size());
  std::iota(numbers.begin(), numbers.end(), 0);
  for (size_t line = 0; line < lines.size(); ++line) {
    const RandomFaults& random = lines[line];
    const std::vector<Fault> kinds = KindsOf(random, *scenario);
    for (uint32_t i = 0; i < random.count && !kinds.empty(); ++i) {
      Draws draws(scenario->seed, ShapeKey::kRandomFaults, line, i);
      const Fault& kind = kinds[draws.Below(kinds.size())];
      TimedFault timed{
          draws.Between(random.from_us,
                        random.until_us.value_or(plan.heal_at_us) - 1),
          DrawFaultOfKind(kind, scenario->config, &draws)};
      if (auto* crash = std::get_if<Crash>(&timed.fault)) {
        crash->power = std::get<Crash>(kind).power;
      }
      const auto place = std::ranges::upper_bound(plan.faults, timed.at_us, {},
                                                  &TimedFault::at_us);
      for (size_t& number : numbers) {
        number +=
            std::cmp_greater_equal(number, place - plan.faults.begin()) ? 1 : 0;
      }
      plan.faults.insert(place, std::move(timed));
    }
  }
  return numbers;
}

}  // namespace raregistry::sim
