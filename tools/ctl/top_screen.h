// Lays out the text of `registryctl top`.
#ifndef RAREGISTRY_TOOLS_CTL_TOP_SCREEN_H_
#define RAREGISTRY_TOOLS_CTL_TOP_SCREEN_H_

#include <cstddef>
#include <string>
#include <vector>

#include "registry/top/summary.h"

namespace raregistry::tools::registryctl {

// Returns at most `height` lines of `width` columns. The width is clamped to
// the range from 10 to 100.
std::vector<std::string> TopScreen(const registry::TopSummary& summary,
                                   size_t width, size_t height);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_TOP_SCREEN_H_
