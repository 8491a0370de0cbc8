// Renders a run as one self-contained HTML file. Its rows show faults, leaders,
// the log, each member, each program and names. Next to them are the selected
// turn, its causes and the notable events. page.js draws the page.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_PAGE_PAGE_H_
#define RAREGISTRY_TOOLS_DEBUGGER_PAGE_PAGE_H_

#include <cstddef>
#include <string>

#include "absl/status/status.h"
#include "tools/debugger/run.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {

// A longer run is cut to this many of its last turns.
inline constexpr size_t kPageTurnsMax = 200'000;

// `rule` is the violated rule, if the run does not report it itself. Only
// `from`, `until` and `only` of `options` are used.
std::string MakePage(const Run& run, const ShowOptions& options,
                     const std::string& rule = "");
absl::Status WritePage(const Run& run, const ShowOptions& options,
                       const std::string& file, const std::string& rule = "");

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_PAGE_PAGE_H_
