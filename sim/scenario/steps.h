// The random steps of clients, and which of them a scenario enables.
//
// The time and the content of a step are drawn from the seed, the process and
// the number of the step. A scenario therefore does not describe steps: it only
// lists their numbers, and the shrinker removes numbers from that list.
#ifndef RAREGISTRY_SIM_SCENARIO_STEPS_H_
#define RAREGISTRY_SIM_SCENARIO_STEPS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "sim/world/scheduler.h"

namespace raregistry::sim {

enum class StepKind : uint8_t {
  kAction,  // The client does something.
  kFault,   // Something is done to the client.
};
inline constexpr StepKind kStepKinds[] = {StepKind::kAction, StepKind::kFault};
std::string_view ToString(StepKind kind);

// The steps `first` to `last` of one kind. Steps count from 1.
struct StepRange {
  Process process = 0;
  StepKind kind = StepKind::kAction;
  uint64_t first = 1;
  uint64_t last = 1;
  bool operator==(const StepRange&) const = default;
};

// Without a list, every step is enabled.
using EnabledSteps = std::optional<std::vector<StepRange>>;

bool IsEnabled(const EnabledSteps& steps, Process process, StepKind kind,
               uint64_t number);

size_t CountSteps(const std::vector<StepRange>& ranges);
// Removes the steps at the positions [begin, end) of the whole list.
void RemoveSteps(std::vector<StepRange>* ranges, size_t begin, size_t end);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_STEPS_H_
