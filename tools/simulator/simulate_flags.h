// The command line of `simulate`.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_FLAGS_H_
#define RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_FLAGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/scenario/scenario_text.h"
#include "sim/scenario/worlds.h"
#include "tools/common/args.h"
#include "tools/debugger/show.h"
#include "tools/simulator/simulate_look.h"
#include "tools/sweep/simulate_sweep.h"

namespace raregistry::tools {

struct SimulateOptions {
  SweepOptions sweep;
  std::string world = sim::kClusterWorld;
  NumberRange seeds{1, 1};
  NumberRange shard{0, 1};  // part .first of .last
  std::string json_out;     // a campaign's file
  int64_t chunk = 1000;
  std::string digests_out;
  bool merge = false;
  std::vector<std::string> words;  // files, to be merged
  std::optional<int64_t> seed;
  std::optional<int64_t> nodes;
  int64_t jobs = 1;
  bool json = false;
  LookOptions look;
  bool require_effects = false;
  bool require_judgments = false;
  bool require_aims = false;
  ShowOptions show;
  std::string html;
  std::string history_out;
  std::string raft_steps_out;
  std::string scenario_file;
  std::optional<sim::ScenarioFile> scenario;  // what was read there
  bool shrink = false;
  std::string scenario_out;

  bool strict = false;
  bool counters = false;
  bool list_faults = false;
  bool list_rules = false;
  bool help = false;
  bool seeds_given = false;

  // Not a sweep.
  bool one() const {
    return seed.has_value() || (scenario.has_value() && !seeds_given);
  }
};

void DeclareSimulateFlags(Flags* flags, SimulateOptions* options);
void PrintSimulateHelp();

// What is wrong with the command line, or an empty string. `words` is the
// result of parsing the flags.
std::string WhyInvalidFlags(
    const absl::StatusOr<std::vector<std::string>>& words,
    const SimulateOptions& options);
// Warns of combinations that have always been accepted, although a flag has no
// effect in them.
void WarnOfIgnoredFlags(const SimulateOptions& options);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_SIMULATE_FLAGS_H_
