// ProgramCalls collects the calls of simulated programs for the page.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_PAGE_PROGRAM_CALLS_H_
#define RAREGISTRY_TOOLS_DEBUGGER_PAGE_PROGRAM_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "raft/base/types.h"
#include "registry/text/json.h"
#include "tools/debugger/run.h"

namespace raregistry::tools {

// A page keeps this many calls: those that end last.
inline constexpr size_t kPageCallsMax = 50'000;

class ProgramCalls {
 public:
  void Add(const RunObserver::ProgramCall& call);
  // Writes fields of the page's data, with times since `begin`.
  void Write(raft::Time begin, registry::JsonWriter* json) const;

 private:
  std::deque<RunObserver::ProgramCall> calls_;
  uint64_t omitted_ = 0;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_PAGE_PROGRAM_CALLS_H_
