// Finds the names and pools that clients keep asking for in vain, after their
// last holder was lost or while their holders keep coming and going.
#ifndef RAREGISTRY_REGISTRY_METERS_MISSING_NAMES_H_
#define RAREGISTRY_REGISTRY_METERS_MISSING_NAMES_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "registry/meters/client_meter.h"

namespace raregistry::registry {

class MissingNames {
 public:
  explicit MissingNames(const Node* node) : node_(*node) {}

  void OnRead(ConnectionId client, const ReadOperation& read, raft::Time now);
  void OnSecond(const ClientMeter& clients, raft::Time now);
  void AddTo(top::NodeReport* out) const;

 private:
  struct Name {
    raft::Time asked;
    bool examined = false;  // since it last had a holder
    bool lost = false;      // Its last holder did not release it.
    Revision removed;
    raft::Time removed_at;  // when the meter learned of that removal
    uint32_t removals = 0;  // that followed each other closely
    ConnectionId watcher;
    raft::Time watched_until;
  };

  // A `count` of 0 stands for a new watch. Returns null for an unknown name.
  Name* Ask(ConnectionId client, const std::string& registry,
            const std::string& key, uint64_t count, raft::Time now);
  void Examine(const Registry& registry, const std::string& key, raft::Time now,
               Name* name) const;

  const Node& node_;
  std::map<std::pair<std::string, std::string>, Name> names_;
  FailureMeter failures_;  // Its senders are names.
  uint64_t unsampled_ = 0;
  uint64_t lookups_ = 0;   // in this second
  uint32_t examined_ = 0;  // likewise
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_MISSING_NAMES_H_
