// Checks a property on generated scenarios, and shrinks a failure with the
// simulator's shrinker, which needs far fewer runs than RapidCheck's.
#ifndef RAREGISTRY_SIM_PROPERTY_H_
#define RAREGISTRY_SIM_PROPERTY_H_

#include <functional>

#include "gtest/gtest.h"
#include "sim/scenario/scenario_gen.h"
#include "sim/shrink.h"

namespace raregistry::sim {

// `generate` dereferences RapidCheck generators. `property` simulates its
// scenario, and returns OutcomeOf the run. While a failure is shrunk, it also
// gets scenarios with fewer nodes, clients, faults and operations, and with
// other times and numbers. A failed RC_ASSERT or an exception is a failure too.
//
// The number of cases is RapidCheck's `max_success`, divided by `cost`.
testing::AssertionResult HoldsForAll(const std::function<Scenario()>& generate,
                                     const RunScenario& property, int cost = 1);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_PROPERTY_H_
