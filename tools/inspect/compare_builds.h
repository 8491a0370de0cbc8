// Replays a recording with two builds, and finds the first event-loop iteration
// in which they behave differently.
#ifndef RAREGISTRY_TOOLS_INSPECT_COMPARE_BUILDS_H_
#define RAREGISTRY_TOOLS_INSPECT_COMPARE_BUILDS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/debugger/run.h"

namespace raregistry::tools {

// `program` is the other build's replay; `paths` are the traces of `run`.
// Prints the turn, if there is one. True: there is none.
absl::StatusOr<bool> BehaveAlike(const Run& run, const std::string& program,
                                 const std::vector<std::string>& paths);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_INSPECT_COMPARE_BUILDS_H_
