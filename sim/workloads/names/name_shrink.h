// Shrinks a failing NameScenario. It runs every pass of sim/shrink.h, and also
// simplifies the NameWorldOptions and disables steps of the actors.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SHRINK_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SHRINK_H_

#include <functional>

#include "sim/shrink.h"
#include "sim/workloads/names/name_scenario.h"

namespace raregistry::sim {

// `failing` must fail. The result fails with the same verdict.
ShrunkOf<NameScenario> ShrinkNames(
    const NameScenario& failing,
    const std::function<Outcome(const NameScenario&)>& run,
    const ShrinkOptions& options = {});

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SHRINK_H_
