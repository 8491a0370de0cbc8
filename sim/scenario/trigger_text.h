// Converts the part of a fault's line that says when the fault begins:
//   at TIME
//   when CONDITION [from=TIME] [after=TIME]
//   and [when CONDITION] [after=TIME]
#ifndef RAREGISTRY_SIM_SCENARIO_TRIGGER_TEXT_H_
#define RAREGISTRY_SIM_SCENARIO_TRIGGER_TEXT_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

std::string TriggerText(const TimedFault& timed);

// Reads a line that begins with `when` or `and`, and leaves in `words` the
// fault's name and fields. `previous` is the last fault so far, or null.
absl::Status ReadWait(std::vector<Word>* words, const TimedFault* previous,
                      TimedFault* timed);
// The position of the fault's name in such a line, or its size if it has none.
size_t FindFaultName(const std::vector<Word>& words);

// Why the plan's fault with this number cannot wait as it says, or nothing.
std::string WhyInvalidWait(const Scenario& scenario, size_t fault);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_TRIGGER_TEXT_H_
