// An interactive debugger for runs. It reads commands from a terminal or a
// pipe, and uses the command names and abbreviations of gdb.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_DEBUGGER_H_
#define RAREGISTRY_TOOLS_DEBUGGER_DEBUGGER_H_

#include "tools/debugger/run.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {

// Reads commands until `quit` or the end of standard input. The conditions of
// `options` are set already.
void Debug(const Run& run, const ShowOptions& options);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_DEBUGGER_H_
