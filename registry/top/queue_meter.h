// QueueMeter finds the longest queues for locks. Each step visits a bounded
// number of queues, and no other names. A pass over many queues therefore takes
// several steps, but the reported lengths are always current.
#ifndef RAREGISTRY_REGISTRY_TOP_QUEUE_METER_H_
#define RAREGISTRY_REGISTRY_TOP_QUEUE_METER_H_

#include <cstddef>
#include <string>
#include <vector>

#include "raregistry/registry/top/top.pb.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class QueueMeter {
 public:
  void Step(const StateMachine& state, raft::Time now);
  // Also takes a step.
  void AddTo(const StateMachine& state, raft::Time now, top::NodeReport* out);

 private:
  struct Lock {
    Revision registry;
    std::string key;
    size_t waiters = 0;
    Revision token = {};
    raft::Time token_seen = {};
  };

  void Refresh(const StateMachine& state, raft::Time now);
  void Scan(const StateMachine& state);
  void Offer(Revision registry, const std::string& key, size_t waiters);

  std::vector<Lock> longest_;  // the longest first
  // Where the pass continues.
  Revision next_registry_;
  std::string next_key_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_QUEUE_METER_H_
