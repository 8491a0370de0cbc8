#include "tools/ctl/screen_text.h"

#include <algorithm>
#include <bit>
#include <clocale>
#include <cwchar>

namespace raregistry::tools::registryctl {
namespace {

struct Glyph {
  size_t bytes;
  size_t columns;
};

// The text is UTF-8 whatever the user's locale is. A character of unknown width
// counts as wide if it may be.
Glyph FirstGlyph(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  if (lead < 0xc0) return {1, 1};
  const size_t bytes = std::min<size_t>(std::countl_one(lead), text.size());
  wchar_t code = lead & (0x7f >> bytes);
  for (const char byte : text.substr(1, bytes - 1)) {
    code = (code & 0xffffff) << 6 | (byte & 0x3f);
  }
  static const locale_t kUtf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = uselocale(kUtf8);  // Null changes nothing.
  const int columns = wcwidth(code);
  uselocale(before);
  if (columns < 0) return {bytes, bytes > 2 ? 2U : 1U};
  return {bytes, static_cast<size_t>(columns)};
}

}  // namespace

size_t ScreenWidth(std::string_view text) {
  size_t width = 0;
  while (!text.empty()) {
    const Glyph glyph = FirstGlyph(text);
    width += glyph.columns;
    text.remove_prefix(glyph.bytes);
  }
  return width;
}

std::string FittingPrefix(std::string_view text, size_t width) {
  size_t size = 0;
  while (size < text.size()) {
    const Glyph glyph = FirstGlyph(text.substr(size));
    if (glyph.columns > width) break;
    width -= glyph.columns;
    size += glyph.bytes;
  }
  return std::string(text.substr(0, size));
}

std::string FittedCell(std::string text, size_t width) {
  if (ScreenWidth(text) > width && width < 5) text = FittingPrefix(text, width);
  if (ScreenWidth(text) > width) {
    const std::string head = FittingPrefix(text, (width - 3) / 2) + "...";
    const size_t excess = ScreenWidth(head + text) - width;
    text = head + text.substr(FittingPrefix(text, excess + 1).size());
  }
  return text.append(width - ScreenWidth(text), ' ');
}

std::vector<std::string> WrappedLines(std::string text, size_t width) {
  constexpr size_t kIndent = 2;
  std::vector<std::string> lines;
  while (ScreenWidth(text) > width) {
    std::string& line = lines.emplace_back(FittingPrefix(text, width));
    const size_t blank = text.rfind(' ', line.size());
    if (blank != text.npos && blank > kIndent) line.resize(blank);
    text.replace(0, line.size() + (text[line.size()] == ' '), kIndent, ' ');
  }
  lines.push_back(text);
  return lines;
}

}  // namespace raregistry::tools::registryctl
