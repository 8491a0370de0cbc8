// Detects failed writes to standard output, such as a full disk or a closed
// pipe. printf only sets an error flag, so a program that does not check it
// would report success to a script that received half of the output.
#ifndef RAREGISTRY_TOOLS_COMMON_OUTPUT_H_
#define RAREGISTRY_TOOLS_COMMON_OUTPUT_H_

#include <string_view>

#include "absl/status/status.h"

namespace raregistry::tools {

// Call this first in main. If a standard descriptor is closed, the next file
// that is opened would get its number: after `registryd >&-`, the log would be
// descriptor 1, and "ready" would be written into it. So this fills those
// descriptors, and writes to standard output then fail. Writes to a closed pipe
// also fail instead of raising SIGPIPE, which would hide the exit code. Child
// processes get SIGPIPE as usual.
void OpenStandardFiles();

// For commands that print continuously. Flushes standard output, and returns
// whether it still works.
bool OutputStillWorks();
// Whether the other end of standard output was closed.
bool ReaderHasGone();

// Flushes standard output. Returns Unknown, with the cause, if any output so
// far was lost.
absl::Status FlushOutput();

// Call this at the end of main. Returns `code`, or `code_if_lost` if `code` is
// 0 and output was lost. It also reports the loss on standard error, unless the
// reader closed the pipe, as in `... | head`.
int FinishOutput(std::string_view program, int code, int code_if_lost);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_COMMON_OUTPUT_H_
