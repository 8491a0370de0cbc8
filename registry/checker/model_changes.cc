// Models watches: the state at a revision, and the changes since a revision.
#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "registry/checker/model.h"

namespace raregistry::registry::checker {

void Model::ForEachIn(const std::string& registry, const KeyRange& range,
                      raft::Index at, const SeeRegistration& f) const {
  const RegistryModel* found = FindAt(registry, at);
  if (found == nullptr) return;
  for (const auto& [key, versions] : found->keys) {
    if (!range.Has(key)) continue;
    for (const Registration& holder : versions.At(at)) f(key, holder);
  }
}

std::vector<RegistrationChange> Model::ChangesSince(const Changes& asked,
                                                    raft::Index at) const {
  std::vector<RegistrationChange> all;
  const RegistryModel* registry = FindAt(asked.registry, at);
  if (registry == nullptr) return all;
  for (auto it = registry->changes.upper_bound(asked.after);
       it != registry->changes.end() && it->first <= at; ++it) {
    std::vector<RegistrationChange> changes = it->second;
    std::sort(changes.begin(), changes.end(), [](const auto& a, const auto& b) {
      const bool a_stands = a.gone == Reason::kNone;
      const bool b_stands = b.gone == Reason::kNone;
      return std::tie(a_stands, a.registration.pid, a.key,
                      a.registration.revision) <
             std::tie(b_stands, b.registration.pid, b.key,
                      b.registration.revision);
    });
    for (RegistrationChange& change : changes) {
      if (asked.range.Has(change.key) &&
          (!asked.process || *asked.process == change.registration.pid)) {
        all.push_back(std::move(change));
      }
    }
  }
  const auto known = std::min<uint64_t>(asked.skip, all.size());
  all.erase(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(known));
  return all;
}

}  // namespace raregistry::registry::checker
