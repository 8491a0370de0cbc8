#include "tools/ctl/address_lines.h"

#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "registry/text/address.h"

namespace raregistry::tools::registryctl {

bool AddressLines::HasPlaceholder(const std::string& line) {
  return absl::StrContains(line, "{}") || absl::StrContains(line, "{host}") ||
         absl::StrContains(line, "{port}");
}

std::vector<std::string> AddressLines::Apply(
    const registry::ViewUpdate& update) {
  std::vector<std::string> skipped;
  for (const registry::RegistrationChange& change : update.changes) {
    const registry::Place place{change.key, change.registration.revision};
    if (const auto old = addresses_.extract(place);
        !old.empty() && --holders_.at(old.mapped()) == 0) {
      holders_.erase(old.mapped());
    }
    if (change.gone != registry::Reason::kNone) continue;
    const auto* address = std::get_if<std::string>(&change.registration.value);
    if (address == nullptr || !registry::IsPlainAddress(*address)) {
      skipped.push_back(change.key);
      continue;
    }
    addresses_.emplace(place, *address);
    ++holders_[*address];
  }
  return skipped;
}

std::string AddressLines::Text() const {
  std::string text;
  for (const auto& [address, count] : holders_) {
    const size_t colon = address.rfind(':');
    text += absl::StrReplaceAll(line_, {{"{}", address},
                                        {"{host}", address.substr(0, colon)},
                                        {"{port}", address.substr(colon + 1)}});
    text += '\n';
  }
  return text.empty() && !if_empty_.empty() ? if_empty_ + "\n" : text;
}

}  // namespace raregistry::tools::registryctl
