#include "registry/text/utf8.h"

#include <cstdint>

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

struct Character {
  uint32_t code = 0;
  size_t size = 0;  // in bytes; 0: no UTF-8
};

Character FirstOf(std::string_view text) {
  const auto byte = [&](size_t i) {
    return static_cast<unsigned char>(text[i]);
  };
  const unsigned char lead = byte(0);
  if (lead < 0x80) return {lead, 1};
  const size_t size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
  if (lead < 0xc2 || lead > 0xf4 || text.size() < size) return {};
  uint32_t code = lead & (0xffu >> (size + 1));
  for (size_t i = 1; i < size; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return {};
    code = code << 6 | (byte(i) & 0x3f);
  }
  const uint32_t least = size == 4 ? 0x10000 : size == 3 ? 0x800 : 0x80;
  const bool surrogate = code >= 0xd800 && code < 0xe000;
  if (code < least || code > 0x10ffff || surrogate) return {};
  return {code, size};
}

bool IsHarmless(uint32_t code) {
  const auto within = [code](uint32_t first, uint32_t last) {
    return first <= code && code <= last;
  };
  return !(code < 0x20 || within(0x7f, 0x9f) || within(0x2028, 0x202e) ||
           within(0x2066, 0x2069) || within(0x200e, 0x200f) || code == 0x61c);
}

}  // namespace

std::string EscapedForDisplay(std::string_view text) {
  constexpr char kHex[] = "0123456789abcdef";
  std::string escaped;
  while (!text.empty()) {
    const Character first = FirstOf(text);
    const size_t size = first.size == 0 ? 1 : first.size;
    if (first.size != 0 && IsHarmless(first.code)) {
      escaped += text.substr(0, size);
    } else {
      for (const char c : text.substr(0, size)) {
        const auto byte = static_cast<unsigned char>(c);
        escaped += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
      }
    }
    text.remove_prefix(size);
  }
  return escaped;
}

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
