#include "registry/text/utf8.h"

#include "absl/strings/str_cat.h"

namespace raregistry::registry {

bool IsValidUtf8(std::string_view text) {
  size_t i = 0;
  while (i < text.size()) {
    const auto byte = [&](size_t at) {
      return static_cast<unsigned char>(text[at]);
    };
    const unsigned char lead = byte(i);
    if (lead < 0x80) {
      ++i;
      continue;
    }
    const size_t more = lead >= 0xc2 && lead <= 0xdf   ? 1
                        : lead >= 0xe0 && lead <= 0xef ? 2
                        : lead >= 0xf0 && lead <= 0xf4 ? 3
                                                       : 0;
    if (more == 0 || text.size() - i <= more) {
      return false;
    }
    const unsigned char second = byte(i + 1);
    const unsigned char low = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
    const unsigned char high = lead == 0xed ? 0x9f : lead == 0xf4 ? 0x8f : 0xbf;
    if (second < low || second > high) {
      return false;
    }
    for (size_t k = 2; k <= more; ++k) {
      if ((byte(i + k) & 0xc0) != 0x80) {
        return false;
      }
    }
    i += more + 1;
  }
  return true;
}

std::string EscapedLabel(const char* name, std::string_view value) {
  const bool is_text = IsValidUtf8(value);
  std::string label = absl::StrCat(name, "=\"");
  for (const char c : value) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\\' || c == '"' || c == '\n') {
      label += {'\\', c == '\n' ? 'n' : c};
    } else if (byte < 0x20 || byte == 0x7f || (byte > 0x7f && !is_text)) {
      absl::StrAppend(&label, "\\\\x", absl::Hex(byte, absl::kZeroPad2));
    } else {
      label += c;
    }
  }
  return label + '"';
}

}  // namespace raregistry::registry
