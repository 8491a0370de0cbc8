#include "tools/ctl/past/key_list.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "registry/protocol/values.h"
#include "registry/text/utf8.h"
#include "tools/ctl/import/characters.h"

namespace raregistry::tools::registryctl {

absl::StatusOr<std::set<std::string>> ReadKeyList(std::FILE* file) {
  std::set<std::string> keys;
  Characters text(file);
  while (text.Peek() != Characters::kEnd) {
    text.SkipMark();
    const size_t line = text.line();
    std::string key;
    for (int c = text.Next(); c != Characters::kEnd && c != '\n' && c != '\r' &&
                              key.size() < kEntryMax;
         c = text.Next()) {
      key.push_back(static_cast<char>(c));
    }
    absl::StripAsciiWhitespace(&key);
    if (!registry::IsValidUtf8(key)) return NoUtf8(line, key);
    if (key.starts_with('"')) {
      const std::string inner =
          absl::StrReplaceAll(key.substr(1, key.size() - 2), {{"\"\"", "\""}});
      if (!key.ends_with('"') || !absl::CUnescape(inner, &key)) {
        return AtLine(line, "expected one quoted key with valid escapes");
      }
    }
    if (key.size() > registry::kKeyBytesMax) {
      return AtLine(line, "the key is too long; write one key on each line");
    }
    if (!key.empty()) keys.insert(std::move(key));
  }
  if (!text.status().ok()) return text.status();
  return keys;
}

}  // namespace raregistry::tools::registryctl
