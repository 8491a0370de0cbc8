#include "tools/ctl/address_lines.h"

#include <algorithm>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "registry/text/address.h"

namespace raregistry::tools::registryctl {

bool AddressLines::HasPlaceholder(const std::string& line) {
  return absl::StrContains(line, "{}") || absl::StrContains(line, "{host}") ||
         absl::StrContains(line, "{port}");
}

std::vector<std::string> AddressLines::Apply(const registry::ViewUpdate& update,
                                             raft::Time now) {
  std::vector<std::string> skipped;
  for (const registry::RegistrationChange& change : update.changes) {
    const registry::Place place{change.key, change.registration.revision};
    if (const auto old = addresses_.extract(place); !old.empty()) {
      Remove(old.mapped(), change, now);
    }
    if (change.gone != registry::Reason::kNone) continue;
    const auto* address = std::get_if<std::string>(&change.registration.value);
    if (address == nullptr || !registry::IsPlainAddress(*address)) {
      skipped.push_back(change.key);
      continue;
    }
    addresses_.emplace(place, *address);
    ++holders_[*address].count;
    expired_.erase(*address);
    keeping_ = false;
  }
  return skipped;
}

// A removal without a known reason may have been a release.
void AddressLines::Remove(const std::string& address,
                          const registry::RegistrationChange& change,
                          raft::Time now) {
  static constexpr raft::Duration kRecent = raft::Millis(60'000);
  Holders& holders = holders_.at(address);
  const bool expired = change.gone == registry::Reason::kLeaseRanOut;
  const registry::Revision registered = change.registration.revision;
  if (!expired) {
    holders.newest_released = std::max(holders.newest_released, registered);
  }
  if (--holders.count > 0) return;
  // The lease of a crashed instance can outlast the stop of its successor.
  if (keeps_expired_ && expired && registered >= holders.newest_released) {
    expired_[address] = now;
  }
  holders_.erase(address);
  keeping_ = expired && holders_.empty();
  if (keeping_ || now >= prune_at_) {
    std::erase_if(expired_, [now](const auto& one) {
      return now > one.second + kRecent;
    });
    prune_at_ = now + kRecent;
  }
}

std::string AddressLines::LineOf(const std::string& address) const {
  const size_t colon = address.rfind(':');
  return absl::StrReplaceAll(line_, {{"{}", address},
                                     {"{host}", address.substr(0, colon)},
                                     {"{port}", address.substr(colon + 1)}}) +
         '\n';
}

std::string AddressLines::Text() const {
  std::string text;
  for (const auto& [address, holders] : holders_) text += LineOf(address);
  if (keeping_) {
    for (const auto& [address, since] : expired_) text += LineOf(address);
  }
  return text.empty() && !if_empty_.empty() ? if_empty_ + "\n" : text;
}

}  // namespace raregistry::tools::registryctl
