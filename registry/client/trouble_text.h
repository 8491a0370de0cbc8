// The words for the failures that a Client meets; see Client::trouble.
#ifndef RAREGISTRY_REGISTRY_CLIENT_TROUBLE_TEXT_H_
#define RAREGISTRY_REGISTRY_CLIENT_TROUBLE_TEXT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "registry/client/client.h"

namespace raregistry::registry {

// A call is no longer extended once so many of its attempts have ended in the
// middle of a large response. It would otherwise start over forever.
inline constexpr uint8_t kBreaksMax = 3;
inline constexpr std::string_view kResponseBreaks =
    "; a large response broke off repeatedly, so the link may be too slow";

// Describes why a link to the address has closed.
std::string TroubleWith(const std::string& address, const LinkClosed& closed);
// Describes the failure that a member has reported. Its address comes before.
std::string WordsFor(const Failure& failure);
// The detail of a refused command whose earlier attempt may have taken effect.
std::string DetailOfRepeat(const Failure& failure);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_TROUBLE_TEXT_H_
