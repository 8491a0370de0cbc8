#include "tools/ctl/import/plain_entry.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstring>
#include <string>

#include "registry/text/json.h"

namespace raregistry::tools::registryctl {
namespace {

// The number of leading characters that a JSON string holds without an escape.
// Clears *ascii if any of them is not ASCII.
size_t UnescapedPrefix(std::string_view text, bool* ascii) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  size_t size = 0;
  for (uint64_t word = 0; text.size() - size >= sizeof(word);
       size += sizeof(word)) {
    std::memcpy(&word, text.data() + size, sizeof(word));
    // A subtraction sets the high bit of a byte that is too small for it.
    const uint64_t special = word | (word - kEachByte * ' ') |
                             ((word ^ (kEachByte * '"')) - kEachByte) |
                             ((word ^ (kEachByte * '\\')) - kEachByte);
    if ((special & (kEachByte * 0x80)) != 0) break;
  }
  for (; size < text.size(); ++size) {
    const auto c = static_cast<unsigned char>(text[size]);
    if (c == '"' || c == '\\' || c < ' ') break;
    if (c >= 0x80) *ascii = false;
  }
  return size;
}

// Each function removes what it has recognized from the front of *text.

void DropSpaces(std::string_view* text) {
  while (text->starts_with(' ')) text->remove_prefix(1);
}

// Inlining turns the comparison with a literal into a few instructions.
[[gnu::always_inline]] inline bool TakeToken(std::string_view token,
                                             std::string_view* text) {
  DropSpaces(text);
  if (text->size() < token.size() ||
      std::memcmp(text->data(), token.data(), token.size()) != 0) {
    return false;
  }
  text->remove_prefix(token.size());
  return true;
}

bool TakeString(std::string_view* text, std::string* out) {
  constexpr std::string_view kEscapes = "\"\\/bfnrt";
  constexpr std::string_view kUnescaped = "\"\\/\b\f\n\r\t";
  if (!TakeToken("\"", text)) return false;
  out->clear();
  bool ascii = true;
  while (true) {
    const size_t size = UnescapedPrefix(*text, &ascii);
    out->append(text->data(), size);
    text->remove_prefix(size);
    if (text->size() < 2 || text->front() != '\\') break;
    const size_t escape = kEscapes.find((*text)[1]);
    if (escape == std::string_view::npos) return false;
    out->push_back(kUnescaped[escape]);
    text->remove_prefix(2);
  }
  return TakeToken("\"", text) && (ascii || registry::IsValidUtf8(*out));
}

bool TakeValue(std::string_view* text, registry::Value* out) {
  constexpr size_t kExactDigits = 15;  // in a JSON number
  DropSpaces(text);
  if (text->starts_with('"')) {
    auto* reused = std::get_if<std::string>(out);
    return TakeString(
        text, reused != nullptr ? reused : &out->emplace<std::string>());
  }
  int64_t number = 0;
  std::from_chars(text->data(),
                  text->data() + std::min(text->size(), kExactDigits), number);
  *out = number;
  // After a leading zero, or before a fraction, the caller finds no separator.
  return TakeToken(std::to_string(number), text);
}

}  // namespace

size_t ParsePlainEntry(std::string_view text, ImportLine* entry) {
  std::string_view rest = text;
  bool has_registry = false;
  bool has_key = false;
  bool has_value = false;
  entry->kind.reset();
  entry->record = false;
  entry->message.reset();
  for (const char separator : {'{', ',', ','}) {
    if (!TakeToken({&separator, 1}, &rest)) return 0;
    if (TakeToken("\"registry\":", &rest)) {
      has_registry = TakeString(&rest, &entry->registry);
    } else if (TakeToken("\"key\":", &rest)) {
      has_key = TakeString(&rest, &entry->key);
    } else if (TakeToken("\"value\":", &rest)) {
      has_value = TakeValue(&rest, &entry->value);
    }
  }
  const bool complete =
      has_registry && has_key && has_value && TakeToken("}", &rest);
  return complete ? text.size() - rest.size() : 0;
}

}  // namespace raregistry::tools::registryctl
