#include "tools/app_simulation/scenario.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/scenario/field_text.h"

namespace raregistry::tools::app {
namespace {

constexpr std::array<std::string_view, 4> kFaultNames = {"Kill", "Stop",
                                                         "Freeze", "Isolate"};
// A year, far from any overflow.
constexpr int64_t kScenarioTimeMax = int64_t{365} * 86'400'000'000;

// In milliseconds: shorter than an election timeout, longer than the lease of
// an actor, and longer than the default lease.
constexpr std::array<std::pair<int64_t, int64_t>, 3> kFaultLengths = {
    {{10, 600}, {3'500, 6'000}, {11'500, 14'000}}};

template <typename T>
bool ReadNumber(const sim::Word& word, T* number) {
  return word.name.empty() &&
         sim::field_text_internal::ReadWord(word.text, number);
}

absl::Status ParseLine(std::vector<sim::Word> words, Scenario* scenario) {
  if (words.size() == 2 && words[0].text == "seed" &&
      ReadNumber(words[1], &scenario->seed)) {
    return absl::OkStatus();
  }
  Fault fault;
  const auto* name = words.size() < 3
                         ? kFaultNames.end()
                         : std::ranges::find(kFaultNames, words[2].text);
  if (name == kFaultNames.end() || words[0].text != "at" ||
      !ReadNumber(words[1], &fault.at_us)) {
    return absl::InvalidArgumentError(
        "expected `seed N`, or `at MICROSECONDS` and Kill, Stop, Freeze or "
        "Isolate");
  }
  fault.kind = static_cast<FaultKind>(name - kFaultNames.begin());
  words.erase(words.begin(), words.begin() + 3);
  for (sim::Word& word : words) {  // A shell easily removes the quotes.
    if (word.name == "program" && !word.text.starts_with('"')) {
      word.text = sim::Quoted(word.text);
    }
  }
  sim::FieldReader reader(std::move(words));
  reader.Read(&fault);
  if (std::min(fault.at_us, fault.length_us) < 0 ||
      std::max(fault.at_us, fault.length_us) > kScenarioTimeMax) {
    return absl::InvalidArgumentError("a time is negative or exceeds a year");
  }
  scenario->faults.push_back(std::move(fault));
  return reader.Finish();
}

// A random subset that is not empty, unless `all` is.
template <typename T>
std::vector<T> SomeOf(const std::vector<T>& all, sim::Draws* draws) {
  std::vector<T> some;
  while (some.empty() && !all.empty()) {
    std::ranges::copy_if(all, std::back_inserter(some),
                         [draws](const T&) { return draws->Chance(500'000); });
  }
  return some;
}

template <typename T>
const T& OneOf(const std::vector<T>& all, sim::Draws* draws) {
  return all[draws->Below(all.size())];
}

}  // namespace

std::string ToText(const Scenario& scenario) {
  std::string text = "seed " + std::to_string(scenario.seed);
  for (const Fault& fault : scenario.faults) {
    text += "; at " + std::to_string(fault.at_us) + " " +
            std::string(kFaultNames[static_cast<size_t>(fault.kind)]) + " " +
            sim::JoinWords(sim::WordsOf(fault));
  }
  return text;
}

absl::StatusOr<Scenario> ParseScenario(std::string_view text) {
  Scenario scenario;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find_first_of(";\n"));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    absl::StatusOr<std::vector<sim::Word>> words = sim::SplitWords(line);
    const absl::Status status = !words.ok() || words->empty()
                                    ? words.status()
                                    : ParseLine(*std::move(words), &scenario);
    if (!status.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("`", std::string(line), "`: ", status.message()));
    }
  }
  std::ranges::stable_sort(scenario.faults, {}, &Fault::at_us);
  return scenario;
}

std::string SecondsText(int64_t microseconds) {
  char text[32];
  std::snprintf(text, sizeof text, "%.3f s",
                static_cast<double>(microseconds) / 1e6);
  return text;
}

std::string InWords(const Fault& fault) {
  const std::string length = SecondsText(fault.length_us);
  const std::string& who = fault.program;
  switch (fault.kind) {
    case FaultKind::kKill:
      return "kill " + who + ", and restart it after " + length;
    case FaultKind::kStop:
      return "send SIGTERM to " + who + ", and restart it after " + length;
    case FaultKind::kFreeze:
      return "freeze " + who + " for " + length;
    case FaultKind::kIsolate:
      break;
  }
  return "cut " + who + " off from the network for " + length;
}

// Dense faults mask each other. Each seed therefore chooses its own kinds,
// lengths, victims and density.
std::vector<Fault> DrawFaults(sim::Draws draws, const simulation::Faults& kinds,
                              int64_t duration_us,
                              const std::vector<std::string>& programs,
                              const std::vector<std::string>& nodes) {
  std::vector<FaultKind> allowed;
  const bool wanted[] = {kinds.kills, kinds.stops, kinds.freezes,
                         kinds.partitions};
  for (size_t i = 0; i < kFaultNames.size(); ++i) {
    if (wanted[i]) {
      allowed.push_back(static_cast<FaultKind>(i));
    }
  }
  allowed = SomeOf(allowed, &draws);
  const std::vector<size_t> lengths = SomeOf<size_t>({0, 1, 2}, &draws);
  std::vector<std::string> victims = programs;
  if (victims.empty() || draws.Chance(500'000)) {
    victims.insert(victims.end(), nodes.begin(), nodes.end());
  }
  const int64_t duration_ms = duration_us / 1'000;
  const int64_t gap_ms = 1'250 << draws.Below(4);
  std::vector<Fault> faults;
  for (int64_t left = duration_ms; left > 0 && !allowed.empty();
       left -= gap_ms) {
    const auto [shortest, longest] = kFaultLengths[OneOf(lengths, &draws)];
    const int64_t length_ms =
        std::min(draws.Between(shortest, longest), duration_ms * 3 / 4);
    Fault& fault = faults.emplace_back();
    fault.length_us = length_ms * 1'000;
    fault.at_us = draws.Between(0, duration_ms - length_ms - 1) * 1'000;
    fault.kind = OneOf(allowed, &draws);
    fault.program = OneOf(victims, &draws);
    fault.after_sends = draws.Chance(600'000) ? draws.Between(1, 8) : 0;
  }
  std::ranges::stable_sort(faults, {}, &Fault::at_us);
  return faults;
}

}  // namespace raregistry::tools::app
