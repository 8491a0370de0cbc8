// Converts the crashes and silences of a recorded run into a scenario for an
// application's fault test (docs/simulation.md).
#ifndef RAREGISTRY_TOOLS_DEBUGGER_INCIDENT_H_
#define RAREGISTRY_TOOLS_DEBUGGER_INCIDENT_H_

#include <string>

#include "absl/status/statusor.h"
#include "tools/debugger/reconstruction.h"
#include "tools/debugger/run.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {

// `names` has items RECORDED=TESTED with commas between. RECORDED is a node, a
// program, or PROGRAM@MACHINE. If it has items, other programs are left out.
// Only `from` and `until` of `options` are used.
absl::StatusOr<Reconstruction> ConvertIncident(const Run& run,
                                               const ShowOptions& options,
                                               const std::string& names);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_INCIDENT_H_
