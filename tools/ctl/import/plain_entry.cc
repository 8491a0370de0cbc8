#include "tools/ctl/import/plain_entry.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>

#include "registry/text/json.h"

namespace raregistry::tools::registryctl {
namespace {

// Each function removes what it has recognized from the front of *text.

void DropSpaces(std::string_view* text) {
  while (text->starts_with(' ')) text->remove_prefix(1);
}

bool TakeToken(std::string_view token, std::string_view* text) {
  DropSpaces(text);
  if (!text->starts_with(token)) return false;
  text->remove_prefix(token.size());
  return true;
}

bool TakeString(std::string_view* text, std::string* out) {
  constexpr std::string_view kEscapes = "\"\\/bfnrt";
  constexpr std::string_view kUnescaped = "\"\\/\b\f\n\r\t";
  if (!TakeToken("\"", text)) return false;
  out->clear();
  unsigned all_bits = 0;
  const auto is_special = [&all_bits](unsigned char c) {
    all_bits |= c;
    return c == '"' || c == '\\' || c < ' ';
  };
  while (true) {
    const auto size = static_cast<size_t>(
        std::find_if(text->begin(), text->end(), is_special) - text->begin());
    out->append(text->data(), size);
    text->remove_prefix(size);
    if (text->size() < 2 || text->front() != '\\') break;
    const size_t escape = kEscapes.find((*text)[1]);
    if (escape == std::string_view::npos) return false;
    out->push_back(kUnescaped[escape]);
    text->remove_prefix(2);
  }
  return TakeToken("\"", text) &&
         (all_bits < 0x80 || registry::IsValidUtf8(*out));
}

bool TakeValue(std::string_view* text, registry::Value* out) {
  constexpr size_t kExactDigits = 15;  // in a JSON number
  DropSpaces(text);
  if (text->starts_with('"')) {
    return TakeString(text, &out->emplace<std::string>());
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
  for (const std::string_view separator : {"{", ",", ","}) {
    if (!TakeToken(separator, &rest)) return 0;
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
