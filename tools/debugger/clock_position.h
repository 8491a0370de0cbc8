// Finds the position in a recording that a user means by --from or --until.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_CLOCK_POSITION_H_
#define RAREGISTRY_TOOLS_DEBUGGER_CLOCK_POSITION_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "tools/debugger/condition.h"
#include "tools/debugger/recording.h"

namespace raregistry::tools {

// Accepts the forms of RunPosition and of ClockTime.
absl::Status CheckPositionSyntax(const std::string& text);

// `local` applies to a time without an offset. A range may extend beyond the
// recording, which sets `warning`. A range that misses the recording is an
// error.
enum class RangeEnd { kFrom, kUntil };
absl::StatusOr<RunPosition> FindPosition(
    const Recording& recording, const std::string& text, RangeEnd side,
    const absl::StatusOr<absl::TimeZone>& local, std::string* warning);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_CLOCK_POSITION_H_
