// A handler's refusal with a code, which travels as the text of its exception.
//
// FORMAT: "refused(CODE): TEXT". CODE has 1 to 64 letters, digits, '_', '-' and
// '.'. The public header values_inline.h and the Python client parse it too.
#ifndef RAREGISTRY_REGISTRY_ACTORS_REFUSAL_H_
#define RAREGISTRY_REGISTRY_ACTORS_REFUSAL_H_

#include <algorithm>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"

namespace raregistry::registry {

struct CodedRefusal {
  std::string_view code;
  std::string_view text;
};

inline std::optional<CodedRefusal> ParseRefusal(std::string_view text) {
  constexpr std::string_view kBefore = "refused(";
  constexpr std::string_view kAfter = "): ";
  if (!text.starts_with(kBefore)) {
    return std::nullopt;
  }
  text.remove_prefix(kBefore.size());
  const std::string_view code = text.substr(0, text.find(kAfter));
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.';
  };
  if (code.empty() || code.size() > 64 || code.size() == text.size() ||
      !std::ranges::all_of(code, is_allowed)) {
    return std::nullopt;
  }
  return CodedRefusal{code, text.substr(code.size() + kAfter.size())};
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_REFUSAL_H_
