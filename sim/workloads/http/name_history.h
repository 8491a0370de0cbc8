// NameHistory: the contents of some registries at every committed revision.
// Responses and streams are compared with it.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_NAME_HISTORY_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_NAME_HISTORY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "registry/state/state_machine.h"

namespace raregistry::sim {

// The registrations of one registry, by key and token.
using RegistryContents = std::map<registry::Place, registry::Registration>;

class NameHistory {
 public:
  struct Version {
    std::optional<registry::RegistryKind> kind;  // Absent: it does not exist.
    RegistryContents contents;
    bool operator==(const Version&) const = default;
  };

  void Track(const std::string& registry);
  // Call this after each applied entry. Returns the new registrations, and
  // those whose value has changed.
  std::vector<registry::Registration> Record(
      const registry::StateMachine& state, registry::Revision revision);

  registry::Revision revision() const { return revision_; }
  const Version& At(const std::string& registry,
                    registry::Revision revision) const;
  const Version& Now(const std::string& registry) const {
    return At(registry, revision_);
  }
  // Whether `holds` was true of the registry at any revision from `since` on.
  template <typename Predicate>
  bool WasEver(const std::string& registry, registry::Revision since,
               Predicate holds) const {
    const auto& versions = versions_.at(registry);
    for (auto it = std::prev(versions.upper_bound(since)); it != versions.end();
         ++it) {
      if (holds(it->second)) return true;
    }
    return false;
  }

 private:
  std::map<std::string, std::map<registry::Revision, Version>> versions_;
  registry::Revision revision_;
};

// The tokens under one key, in ascending order.
std::vector<registry::Revision> TokensOf(const RegistryContents& contents,
                                         const std::string& key);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_NAME_HISTORY_H_
