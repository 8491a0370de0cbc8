// The `workload` and `steps` lines of scenario_text.h.
#ifndef RAREGISTRY_SIM_SCENARIO_WORKLOAD_TEXT_H_
#define RAREGISTRY_SIM_SCENARIO_WORKLOAD_TEXT_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

template <>
struct WordForm<RecoveryMethod> : EnumForm<RecoveryMethod, kWaysBack> {};

std::string WorkloadsText(const std::vector<WorkloadSpec>& workloads,
                          const EnabledSteps& steps);
// These read the words after the first one.
absl::Status ReadWorkload(const std::vector<Word>& words, Scenario* scenario);
absl::Status ReadSteps(const std::vector<Word>& words, EnabledSteps* steps);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_WORKLOAD_TEXT_H_
