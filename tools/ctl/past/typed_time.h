// Parses the times that people type after --at, --ago and --until.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_TYPED_TIME_H_
#define RAREGISTRY_TOOLS_CTL_PAST_TYPED_TIME_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace raregistry::tools::registryctl {

// Accepts RFC 3339, also with a space for the T, and without seconds, time,
// date or offset. Refuses a local time that daylight saving time repeats or
// skips.
absl::StatusOr<absl::Time> ParseTypedTime(std::string_view typed);

// Accepts forms such as 90min, 1h30m, 1.5h and 2d12h.
absl::StatusOr<absl::Duration> ParseTypedAge(std::string_view typed);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_TYPED_TIME_H_
