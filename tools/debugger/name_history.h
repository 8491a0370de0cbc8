// The changes of one name in a recording, as `registryctl history` lists them
// for a live cluster.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_NAME_HISTORY_H_
#define RAREGISTRY_TOOLS_DEBUGGER_NAME_HISTORY_H_

#include <string>

#include "tools/debugger/recording.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {

// Returns one line for each change of REGISTRY/KEY, oldest first. Uses `json`,
// `from` and `until` of `options`.
std::string NameHistory(const Recording& recording, const std::string& name,
                        const ShowOptions& options);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_NAME_HISTORY_H_
