// QueueMeter finds the longest queues for locks. Each step visits a bounded
// number of queues, and no other names. A pass over many queues therefore takes
// several steps, but the reported lengths are always current. The leader also
// finds the locks that have stopped changing hands, or whose queues keep
// growing.
#ifndef RAREGISTRY_REGISTRY_METERS_QUEUE_METER_H_
#define RAREGISTRY_REGISTRY_METERS_QUEUE_METER_H_

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/node/node.h"

namespace raregistry::registry {

class QueueMeter {
 public:
  void OnSecond(const Node& node, raft::Time now);
  // Also takes a step.
  void AddTo(const StateMachine& state, raft::Time now, top::NodeReport* out);

 private:
  struct Lock {
    Revision registry;
    std::string key;
    size_t waiters = 0;
    Revision token = {};
    raft::Time token_seen = {};
    raft::Time awaited = {};  // when it last had a waiter
    // The revision of shortly before `token_seen`; 0 if unknown or judged.
    Revision earlier = {};
    bool was_busy = false;  // before this holder
    // The times at which the queue behind this holder was longer than ever.
    size_t most_waiters = 0;
    uint32_t growths = 0;
    raft::Time grown_at = {};
    std::vector<raft::Duration> pauses = {};  // between the last growths
    bool stuck = false;
  };

  void Step(const StateMachine& state, size_t queues, raft::Time now);
  static bool KeepsGrowing(Lock* lock, raft::Time now);
  void Refresh(const StateMachine& state, raft::Time now);
  void Scan(const StateMachine& state, size_t left);
  void Offer(Revision registry, const std::string& key, size_t waiters);

  std::vector<Lock> longest_;     // the longest first
  std::deque<Revision> applied_;  // in each recent second as the leader
  // Where the pass continues.
  Revision next_registry_;
  std::string next_key_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_QUEUE_METER_H_
