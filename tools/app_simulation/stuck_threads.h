// The search for threads that wait for each other at the end of a run.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_STUCK_THREADS_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_STUCK_THREADS_H_

#include "tools/app_simulation/kernel/process.h"

namespace raregistry::tools::app {

// Fails the run if the process is certainly deadlocked, and warns if it may be.
// `lacks_threads` means that the test had threads before it forked the run.
void CheckForStuckThreads(const Process* process, bool lacks_threads);

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_STUCK_THREADS_H_
