// Parses values that users type on a command line or in a URL, and suggests
// corrections for misspelled words.
#ifndef RAREGISTRY_REGISTRY_TEXT_PARSE_H_
#define RAREGISTRY_REGISTRY_TEXT_PARSE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

// The candidate that `word` is a likely misspelling of: fewest edits (insert,
// delete, replace, swap of neighbours), at most a third of its length, the
// first of equals. nullopt if none is close.
std::optional<std::string> Closest(std::string_view word,
                                   const std::vector<std::string>& candidates);

// Parses decimal numbers with units, such as "250us", "1.5s", "1h30m" and
// "2 hours". Only zero needs no unit. A part of a microsecond is rounded up.
absl::StatusOr<raft::Duration> ParseDuration(std::string_view text);
// The same forms, without rounding, and up to the largest int64_t.
std::optional<int64_t> ParseExactMicroseconds(std::string_view text);
// "1", or "1.2" for the second incarnation; also as nodes are printed: "n1".
absl::StatusOr<raft::NodeId> ParseNode(std::string_view text);
// Parses the whole text as a decimal number with an optional sign.
absl::StatusOr<int64_t> ParseInteger(std::string_view text);
// "SESSION:PROCESS", as in "12:3", or "12" for the session's main process.
std::optional<Pid> ParsePid(std::string_view text);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_PARSE_H_
