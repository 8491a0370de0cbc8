// The words for the failures that a Client meets; see Client::trouble.
#ifndef RAREGISTRY_REGISTRY_CLIENT_TROUBLE_TEXT_H_
#define RAREGISTRY_REGISTRY_CLIENT_TROUBLE_TEXT_H_

#include <string>

#include "registry/client/client.h"

namespace raregistry::registry {

// Describes why a link to the address has closed.
std::string TroubleWith(const std::string& address, const LinkClosed& closed);
// Describes the failure that a member has reported. Its address comes before.
std::string WordsFor(const Failure& failure);
// The detail of a refused command whose earlier attempt may have taken effect.
std::string DetailOfRepeat(const Failure& failure);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_TROUBLE_TEXT_H_
