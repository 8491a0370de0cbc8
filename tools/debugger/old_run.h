// Shows a flight recording of releases 1.2 to 1.4, which this build cannot
// replay. The inputs, roles, terms and indexes are read from the recording. The
// Raft log and the state belong to a stand-in node: a follower that is given
// each entry when the recorded member got it.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_OLD_RUN_H_
#define RAREGISTRY_TOOLS_DEBUGGER_OLD_RUN_H_

#include <memory>
#include <string_view>

#include "tools/debugger/member_run.h"
#include "tools/debugger/old_trace.h"

namespace raregistry::tools {

// `file` and `logs` must outlive the result.
absl::StatusOr<std::unique_ptr<MemberRun>> BeginOldRun(std::string_view file,
                                                       const LeaderLogs* logs);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_OLD_RUN_H_
