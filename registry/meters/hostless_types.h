// Finds the actor types without a host for which calls or messages wait.
#ifndef RAREGISTRY_REGISTRY_METERS_HOSTLESS_TYPES_H_
#define RAREGISTRY_REGISTRY_METERS_HOSTLESS_TYPES_H_

#include <algorithm>
#include <map>
#include <string>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/node/node.h"

namespace raregistry::registry {

class HostlessTypes {
 public:
  // A caller that finds no host looks up the host list several times a second
  // while it has calls. Slower readers are only looking.
  void OnLookup(const std::string& name, const StateMachine& state,
                raft::Time now) {
    if (!IsEmptyHostList(state, name)) return;
    Polls& polls = polls_.try_emplace(name, Polls{now}).first->second;
    if (now - polls.last <= kHostPollGapMax) {
      polls.waited = polls.waited + (now - polls.last).value();
      polls.last_rapid = now;
    }
    polls.last = now;
  }
  void Expire(const StateMachine& state, raft::Time now) {
    std::erase_if(polls_, [&](const auto& entry) {
      return now - entry.second.last_rapid > kDemandMemory ||
             !IsEmptyHostList(state, entry.first);
    });
  }
  void AddTo(const Node& node, top::NodeReport* out) const {
    const StateMachine& state = node.state();
    for (const auto& [created, registry] : state.registries()) {
      const std::string& name = registry.name();
      if (!IsEmptyHostList(state, name)) continue;
      const std::string type(name, 0, name.size() - kActorHostsSuffix.size());
      raft::Duration waited =
          state.messages()
              .TotalsOf(state.TypeOf(type), node.cluster_time())
              .longest_wait;
      if (const auto polls = polls_.find(name); polls != polls_.end()) {
        waited = std::max(waited, polls->second.waited);
      }
      if (waited < kHostlessGrace) continue;
      out->add_hostless_types(type);
      if (out->hostless_types_size() == kTypesMax) return;
    }
  }

 private:
  // Calls and messages may wait this long for a host, as during a restart.
  static constexpr raft::Duration kHostlessGrace = raft::Millis(2'000);
  static constexpr raft::Duration kHostPollGapMax = raft::Millis(600);
  static constexpr raft::Duration kDemandMemory = raft::Millis(5'000);
  static constexpr int kTypesMax = 20;

  struct Polls {
    raft::Time last;
    raft::Time last_rapid = {};
    raft::Duration waited = {};
  };

  static bool IsEmptyHostList(const StateMachine& state,
                              const std::string& name) {
    if (!name.ends_with(kActorHostsSuffix)) return false;
    const auto* hosts = state.FindRegistry(name);
    return hosts != nullptr && hosts->kind() == RegistryKind::kDuplicate &&
           state.HolderOf(hosts->created(), kActorHostsKey) == nullptr;
  }

  std::map<std::string, Polls> polls_;  // by the name of an existing host list
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_HOSTLESS_TYPES_H_
