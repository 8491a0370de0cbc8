// Builds a simulator scenario (docs/internals/testing.md) from a recorded run,
// so that an incident can be repeated with many seeds.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_RECONSTRUCTION_H_
#define RAREGISTRY_TOOLS_DEBUGGER_RECONSTRUCTION_H_

#include <string>

#include "tools/debugger/run.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {

struct Reconstruction {
  std::string scenario;  // as simulate --scenario reads it
  std::string report;  // what is in it, what is a guess, and what is not in it
};

// `seen` is a Condition that a run of the scenario must meet. If it is empty,
// the run must have no violation. Only `from` and `until` of `options` are
// used.
Reconstruction Reconstruct(const Run& run, const ShowOptions& options,
                           const std::string& seen);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_RECONSTRUCTION_H_
