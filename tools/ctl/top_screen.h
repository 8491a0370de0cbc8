// Lays out the text of `registryctl top`.
#ifndef RAREGISTRY_TOOLS_CTL_TOP_SCREEN_H_
#define RAREGISTRY_TOOLS_CTL_TOP_SCREEN_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "registry/top/summary.h"

namespace raregistry::tools::registryctl {

// The defaults are for a pipe.
struct TopWindow {
  size_t width = 100;  // A width below 10 counts as 10.
  size_t height = SIZE_MAX;
  bool color = false;
  // Only the screen that refreshes has a title. No script reads that screen, so
  // it also marks critical warnings with "!!", and may omit empty columns.
  std::string title = {};
  std::string time = {};
};

// Returns at most `height` lines of `width` columns. The last line says what
// does not fit.
std::vector<std::string> TopScreen(const registry::TopSummary& summary,
                                   const TopWindow& window);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_TOP_SCREEN_H_
