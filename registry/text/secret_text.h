// Keeps the secret of an account out of messages when a user has put it in the
// wrong place, such as an address or the name of a file.
#ifndef RAREGISTRY_REGISTRY_TEXT_SECRET_TEXT_H_
#define RAREGISTRY_REGISTRY_TEXT_SECRET_TEXT_H_

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace raregistry::registry {

// Replaces the digits of each secret with "...". A secret is "rr_" and 48
// hexadecimal digits, but a message may quote only its beginning.
inline std::string HideSecrets(std::string text) {
  constexpr std::string_view kPrefix = "rr_";
  constexpr size_t kDigitsMin = 24;
  for (size_t at = text.find(kPrefix); at != std::string::npos;
       at = text.find(kPrefix, at)) {
    at += kPrefix.size();
    const size_t end =
        std::min(text.find_first_not_of("0123456789abcdef", at), text.size());
    if (end - at >= kDigitsMin) text.replace(at, end - at, "...");
  }
  return text;
}

inline bool ContainsSecret(const std::string& text) {
  return HideSecrets(text) != text;
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_SECRET_TEXT_H_
