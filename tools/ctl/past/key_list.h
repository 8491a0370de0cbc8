// Reads the file of `past plan --keys`.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_KEY_LIST_H_
#define RAREGISTRY_TOOLS_CTL_PAST_KEY_LIST_H_

#include <cstdio>
#include <set>
#include <string>

#include "absl/status/statusor.h"

namespace raregistry::tools::registryctl {

// Each line has one key, which may be in double quotes, with C escapes or a
// spreadsheet's doubled quotes. An error begins with the line number.
absl::StatusOr<std::set<std::string>> ReadKeyList(std::FILE* file);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_KEY_LIST_H_
