// The first part of the demo: three processes of examples/users.cc form a
// cluster without a separate server.
#ifndef RAREGISTRY_TOOLS_TOUR_EMBEDDED_DEMO_H_
#define RAREGISTRY_TOOLS_TOUR_EMBEDDED_DEMO_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "tools/tour/demo_output.h"

namespace raregistry::tools {

// Runs the program `application` with data directories in `directory`, and ends
// all of its processes before it returns. Returns DataLoss for a wrong reply,
// and Cancelled once `interrupted` returns true.
absl::Status RunEmbeddedDemo(const std::string& application,
                             const std::string& directory,
                             const std::function<bool()>& interrupted,
                             DemoOutput* output);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_TOUR_EMBEDDED_DEMO_H_
