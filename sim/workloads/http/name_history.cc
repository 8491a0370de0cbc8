#include "sim/workloads/http/name_history.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::sim {

void NameHistory::Track(const std::string& registry) {
  versions_[registry].try_emplace(registry::Revision());
}

std::vector<registry::Registration> NameHistory::Record(
    const registry::StateMachine& state, registry::Revision revision) {
  revision_ = revision;
  std::vector<registry::Registration> written;
  const auto registries = state.Read(registry::ListRegistries{}).registries;
  for (auto& [name, versions] : versions_) {
    Version now;
    const auto info =
        std::ranges::find(registries, name, &registry::RegistryInfo::name);
    if (info != registries.end()) now.kind = info->kind;
    const registry::ReadReply list =
        state.Read(registry::List{.registry = name});
    CHECK(!list.more);
    const Version& before = versions.rbegin()->second;
    for (size_t i = 0; i < list.keys.size(); ++i) {
      const registry::Registration& one = list.registrations[i];
      now.contents.emplace(registry::Place{list.keys[i], one.revision}, one);
      if (one.modified == revision) written.push_back(one);
    }
    if (now != before) versions.emplace(revision, std::move(now));
  }
  return written;
}

const NameHistory::Version& NameHistory::At(const std::string& registry,
                                            registry::Revision revision) const {
  return std::prev(versions_.at(registry).upper_bound(revision))->second;
}

std::vector<registry::Revision> TokensOf(const RegistryContents& contents,
                                         const std::string& key) {
  std::vector<registry::Revision> tokens;
  for (const auto& [place, registration] : contents) {
    if (place.key == key) tokens.push_back(place.revision);
  }
  return tokens;
}

}  // namespace raregistry::sim
