// The rows of the cost table for a Program.
#ifndef RAREGISTRY_TOOLS_COST_PROGRAM_ROWS_H_
#define RAREGISTRY_TOOLS_COST_PROGRAM_ROWS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cost/program_world.h"

namespace raregistry::cost {

// The measured program, and a peer. Each has a server and hosts an actor type.
struct Scene {
  Scene();
  ProgramCost Measure(const std::function<void()>& action) {
    return world.CostOf(own, action);
  }

  ProgramWorld world;
  App* const own = world.NewApp();
  App* const peer = world.NewApp();
  Client* const writer = world.NewSession();
  uint64_t own_host = 0;
  std::vector<uint64_t> pending_calls;  // of the load; they must not end
};

// Gives the measured program `size` things of one kind.
struct Load {
  std::string_view name;
  void (*add)(Scene*, int size);
};

// One operation, which can be repeated beside any load.
struct ProgramTrial {
  std::string_view name;
  ProgramCost (*run)(Scene*);
  std::string_view event = name;  // the program must get this one
  // It concerns everything that the program holds, and runs once, at the end.
  bool exits = false;
};

enum class Growth : uint8_t {
  kLogarithmic,
  kLinearWork,  // a pass over the state, but no more bytes
  kLinear,
};

// Work that needs its own state.
struct ProgramRow {
  std::string_view name;
  ProgramCost (*run)(Scene*, int size);
  Growth growth = Growth::kLogarithmic;
};

std::vector<Load> Loads();
// There is one for each alternative of registry::ProgramEvent; a missing one
// does not compile.
std::vector<ProgramTrial> ProgramTrials();
std::vector<ProgramRow> ProgramRows();

}  // namespace raregistry::cost

#endif  // RAREGISTRY_TOOLS_COST_PROGRAM_ROWS_H_
