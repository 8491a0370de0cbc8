// Measures, shortens and wraps valid UTF-8 by the columns of a terminal.
#ifndef RAREGISTRY_TOOLS_CTL_SCREEN_TEXT_H_
#define RAREGISTRY_TOOLS_CTL_SCREEN_TEXT_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace raregistry::tools::registryctl {

size_t ScreenWidth(std::string_view text);
std::string FittingPrefix(std::string_view text, size_t width);
// Pads the text to `width`, or omits its middle, because keys and machines
// often differ only at the end.
std::string FittedCell(std::string text, size_t width);
// Indents all lines but the first. Requires a width of at least 10.
std::vector<std::string> WrappedLines(std::string text, size_t width);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_SCREEN_TEXT_H_
