// Lets callers recognize a name that `registryctl past apply` holds.
#ifndef RAREGISTRY_REGISTRY_ACTORS_UNDO_HOLDER_H_
#define RAREGISTRY_REGISTRY_ACTORS_UNDO_HOLDER_H_

#include <string_view>

namespace raregistry::registry {

// FORMAT: the value of a name while its record is being restored.
inline constexpr std::string_view kUndoHolderValue = "registryctl past apply";

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_UNDO_HOLDER_H_
