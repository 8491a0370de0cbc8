// UpkeepMeter measures what tells maintenance from an outage: how long a leader
// or a member has been missing. It also finds the messages that need attention.
#ifndef RAREGISTRY_REGISTRY_METERS_UPKEEP_METER_H_
#define RAREGISTRY_REGISTRY_METERS_UPKEEP_METER_H_

#include <map>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/node/node.h"

namespace raregistry::registry {

class UpkeepMeter {
 public:
  explicit UpkeepMeter(raft::Time now) : led_at_(now) {}

  void OnTurnEnd(const raft::Raft& raft, raft::Time now);
  void AddTo(const Node& node, raft::Time now, top::Upkeep* out) const;

 private:
  struct Missing {
    raft::Time since;
    raft::Time confirmed;
  };

  raft::Time led_at_;  // when this node last knew a leader
  raft::Time next_sample_;
  // Followers keep this too, so that a member that has long been down does not
  // look like a restarting member to each new leader.
  std::map<raft::NodeId, Missing> missing_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_UPKEEP_METER_H_
