// Writes a node's status and the member list as JSON. `registryctl
// --output=json` and HTTP share this code.
#ifndef RAREGISTRY_REGISTRY_TEXT_MEMBERS_H_
#define RAREGISTRY_REGISTRY_TEXT_MEMBERS_H_

#include <string>
#include <string_view>

#include "raft/base/version.h"
#include "registry/protocol/protocol.h"
#include "registry/text/json.h"

namespace raregistry::registry {

std::string_view RoleName(raft::Role role);
std::string DigestText(const StatusReply& status);
// "1.x" for a node that states no release.
std::string ReleaseText(const std::string& stated);
// Why a member keeps the cluster version from rising, in one word.
std::string_view ReasonOf(raft::Versions versions, raft::Version above);

// Writes the fields into an object that the caller has opened.
void WriteFields(const StatusReply& status, JsonWriter* json);
// {"revision":..,"members":[..]}
void Write(const ChangeMembersReply& reply, JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_MEMBERS_H_
