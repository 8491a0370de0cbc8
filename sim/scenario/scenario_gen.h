// Scenarios made by RapidCheck: any configuration, any list of typed faults of
// a profile, any list of operations. What they are made of are plain numbers,
// so that RapidCheck shrinks them: fewer faults and operations, smaller values.
#ifndef RAREGISTRY_SIM_SCENARIO_SCENARIO_GEN_H_
#define RAREGISTRY_SIM_SCENARIO_SCENARIO_GEN_H_

#include <limits>
#include <numeric>
#include <ostream>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "sim/scenario/fault_maker.h"
#include "sim/scenario/scenario.h"
// After gtest.h, which it needs.
#include "rapidcheck.h"

namespace raregistry::sim {

// Any number from `low` to `high`, inclusive. rc::gen::inRange alone offers
// only the start of its range until RapidCheck's size has grown.
template <typename T>
rc::Gen<T> AnyBetween(T low, T high) {
  if (high < std::numeric_limits<T>::max()) {
    return rc::gen::resize(rc::kNominalSize,
                           rc::gen::inRange<T>(low, high + 1));
  }
  if (low == high) return rc::gen::just(high);
  const T middle = std::midpoint(low, high);
  return rc::gen::oneOf(AnyBetween<T>(low, middle),
                        rc::gen::map(AnyBetween<T>(middle, high - 1),
                                     [](T below) -> T { return below + 1; }));
}

// Four simulated seconds, healed after two. Every type of fault is in kAll by
// itself; the narrower profiles name theirs.
rc::Gen<Scenario> AnyScenario(Profile profile);
// A scenario of mixed.h with this workload, or with any if the name is empty.
// Its upgrades, lost disks and disasters stay, and its other faults are
// generated.
rc::Gen<Scenario> AnyScenarioWith(const std::string& workload);

// As a file of testdata/scenarios: what RapidCheck prints of a failure can be
// run alone, shrunk further and kept.
void showValue(const Scenario& scenario, std::ostream& os);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_SCENARIO_GEN_H_
