// Finds the failures that a run has only printed.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_FAILURE_IN_OUTPUT_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_FAILURE_IN_OUTPUT_H_

#include <istream>
#include <string>
#include <utility>

namespace raregistry::tools::app {

// Returns the place and text of a sanitizer's first report, or two empty
// strings. `assertions` adds the messages of test frameworks, which the test's
// helpers may use without its own file showing it.
std::pair<std::string, std::string> FindFailureInOutput(std::istream& output,
                                                        bool assertions);

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_FAILURE_IN_OUTPUT_H_
