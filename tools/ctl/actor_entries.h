// Recognizes the names that belong to running hosts of actors. `export` and
// `import` skip them, because a permanent copy would block the actor's key, or
// list a host that does not exist.
#ifndef RAREGISTRY_TOOLS_CTL_ACTOR_ENTRIES_H_
#define RAREGISTRY_TOOLS_CTL_ACTOR_ENTRIES_H_

#include <map>
#include <string>
#include <variant>

#include "registry/protocol/command.h"

namespace raregistry::tools::registryctl {

using RegistryKinds = std::map<std::string, registry::RegistryKind>;

inline bool IsActorType(const RegistryKinds& kinds, const std::string& name) {
  const auto type = kinds.find(name);
  const auto hosts =
      kinds.find(name + std::string(registry::kActorHostsSuffix));
  return type != kinds.end() && hosts != kinds.end() &&
         type->second == registry::RegistryKind::kUnique &&
         hosts->second == registry::RegistryKind::kDuplicate;
}

// Whether a registration in the registry `name` is an activation or a host
// entry. The value `actor` alone could be a user's data.
inline bool IsActorEntry(const RegistryKinds& kinds, const std::string& name,
                         const std::string& key, const registry::Value& value) {
  if (key == registry::kActorHostsKey &&
      name.ends_with(registry::kActorHostsSuffix) &&
      IsActorType(kinds, name.substr(0, name.rfind('.')))) {
    return true;
  }
  const auto* text = std::get_if<std::string>(&value);
  return text != nullptr && *text == registry::kActorValue &&
         IsActorType(kinds, name);
}

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_ACTOR_ENTRIES_H_
