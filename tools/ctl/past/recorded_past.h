// Reads the committed history in a flight recording or a node trace.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_RECORDED_PAST_H_
#define RAREGISTRY_TOOLS_CTL_PAST_RECORDED_PAST_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "registry/past/past_reader.h"

namespace raregistry::tools::registryctl {

// Replays `file`, and keeps in memory the entries that its node applied.
absl::StatusOr<registry::PastReader> ReadRecordedPast(
    std::string_view file, const registry::PastReader::Progress& progress);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_RECORDED_PAST_H_
