// The faults of one run of an application: how a seed draws them, and their
// text, which has the syntax of the simulator's scenario files.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_SCENARIO_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_SCENARIO_H_

#include <raregistry/simulation.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/fields.h"
#include "sim/world/random.h"

namespace raregistry::tools::app {

enum class FaultKind : uint8_t { kKill, kStop, kFreeze, kIsolate };

struct Fault {
  int64_t at_us = 0;  // counts only the time within World::RunWithFaults
  FaultKind kind = FaultKind::kKill;
  std::string program;
  int64_t length_us = 0;  // until the restart or repair
  // Waits up to a second for this many sends of the program. Faults at random
  // times would rarely hit the short moments in which a request is in flight.
  uint32_t after_sends = 0;
  RAREGISTRY_FIELDS(program, length_us, after_sends)
};

struct Scenario {
  uint64_t seed = 0;
  bool drawn = false;  // the run draws its faults from the seed
  std::vector<Fault> faults;
};

// "seed 7; at 1600000 Kill program="a" length_us=300000"
std::string ToText(const Scenario& scenario);
// Line breaks may take the place of semicolons.
absl::StatusOr<Scenario> ParseScenario(std::string_view text);

// "1.600 s"
std::string SecondsText(int64_t microseconds);
// "kill a, and restart it after 0.300 s"
std::string InWords(const Fault& fault);

// The faults of one call of RunWithFaults, with times from 0, in order.
std::vector<Fault> DrawFaults(sim::Draws draws, const simulation::Faults& kinds,
                              int64_t duration_us,
                              const std::vector<std::string>& programs,
                              const std::vector<std::string>& nodes);

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_SCENARIO_H_
