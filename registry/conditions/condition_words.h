// Parses conditions such as "role=leader term>=2", and judges the words that
// StepFacts decide.
#ifndef RAREGISTRY_REGISTRY_CONDITIONS_CONDITION_WORDS_H_
#define RAREGISTRY_REGISTRY_CONDITIONS_CONDITION_WORDS_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "registry/conditions/step_facts.h"

namespace raregistry::registry {

struct ConditionPart;

struct ConditionWord {
  enum class Takes : uint8_t { kNothing, kText, kNumber, kTime };
  // A state lasts until the node's next turn. An event holds in one turn.
  enum class Kind : uint8_t { kEvent, kState };

  const char* name;
  Takes takes;
  Kind kind;
  const char* help;
  // It is null if the facts of one node do not decide the word.
  bool (*holds)(const ConditionPart&, const StepFacts&) = nullptr;
  // If not null, it returns all values that the word can have.
  std::vector<std::string> (*choices)() = nullptr;
};

// One word of a condition, with its value.
struct ConditionPart {
  enum class Compare : uint8_t { kIs, kAtLeast, kAtMost };

  bool Admits(uint64_t actual) const;

  const ConditionWord* definition = nullptr;
  std::string word;
  Compare compare = Compare::kIs;
  bool exclusive = false;  // as in term>2
  std::string value;
  int64_t number = 0;   // or microseconds, or the position among the choices
  raft::NodeId member;  // Its incarnation is 0 if any incarnation matches.
};

std::span<const ConditionWord> StepWords();

// Accepts StepWords and `more`, which must outlive the result. The error
// is NotFound for an unknown word, and suggests a similar word or value.
absl::StatusOr<std::vector<ConditionPart>> ParseCondition(
    std::string_view text, std::span<const ConditionWord> more = {});

// Whether the facts meet all parts that are StepWords. A node that is down
// meets only a condition with the word `down`.
bool MeetsCondition(const StepFacts& facts,
                    std::span<const ConditionPart> parts);

// Why no node of so many can meet the condition, or an empty string.
std::string WhyNeverMet(std::span<const ConditionPart> parts, uint32_t nodes);

// The names of a variant's alternatives, in their order.
template <typename Variant>
std::vector<std::string> AlternativeNames() {
  return []<typename... Ts>(const std::variant<Ts...>* /*unused*/) {
    return std::vector<std::string>{std::string(Ts::kName)...};
  }(static_cast<const Variant*>(nullptr));
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CONDITIONS_CONDITION_WORDS_H_
