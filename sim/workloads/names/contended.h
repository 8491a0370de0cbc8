// The registries and names that simulated programs compete for.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_CONTENDED_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_CONTENDED_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "registry/protocol/command.h"

namespace raregistry::sim {

inline constexpr char kUniqueNames[] = "names";
inline constexpr char kDuplicateNames[] = "workers";
inline constexpr uint64_t kUniqueKeys = 2;
inline constexpr char kLockedName[] = "locked";  // one of the unique ones
inline constexpr char kServers[] = "servers";
inline constexpr uint64_t kServerKeys = 2;
// Operators drop this registry and create it again as one of the other kind.
inline constexpr char kRenewed[] = "renewed";
inline constexpr char kRenewedName[] = "job";
// Programs watch this registry. In worlds with accounts they lose the
// permission to do so.
inline constexpr char kClosed[] = "closed";

inline std::string ServerKey(uint64_t number) {
  return "server-" + std::to_string(number);
}

inline registry::RegistryKind KindOf(bool unique) {
  return unique ? registry::RegistryKind::kUnique
                : registry::RegistryKind::kDuplicate;
}

// The registry and key of every contended name.
inline std::vector<std::pair<std::string, std::string>> ContendedNames() {
  std::vector<std::pair<std::string, std::string>> names = {
      {kUniqueNames, kLockedName},
      {kDuplicateNames, "name-0"},
      {kRenewed, kRenewedName}};
  for (uint64_t n = 0; n < kUniqueKeys; ++n) {
    names.emplace_back(kUniqueNames, "name-" + std::to_string(n));
  }
  for (uint64_t n = 0; n < kServerKeys; ++n) {
    names.emplace_back(kServers, ServerKey(n));
  }
  return names;
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_CONTENDED_H_
