// Turns a failed run into a simulation::Report.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_REPORT_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_REPORT_H_

#include <raregistry/simulation.h>

#include <string>

#include "tools/app_simulation/run.h"

namespace raregistry::tools::app {

// Fills in everything about the failure, and draws the page.
void DescribeFailure(Run* run, simulation::Report* report);

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_REPORT_H_
