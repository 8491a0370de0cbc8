// Describes the simulator's faults in words, for --story and --html.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_FAULT_WORDS_H_
#define RAREGISTRY_TOOLS_SIMULATOR_FAULT_WORDS_H_

#include "sim/scenario/scenario.h"
#include "sim/simulation.h"
#include "tools/debugger/run.h"

namespace raregistry::tools {

// For a fault, the result names the affected nodes and the duration, as in
// "n1 cannot send to n3 for 2.6 s". Any other note keeps its text.
RunObserver::Note NoteInWords(const sim::Observers::Note& note,
                              const sim::Scenario& scenario);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_FAULT_WORDS_H_
