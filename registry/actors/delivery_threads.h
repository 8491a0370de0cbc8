// DeliveryThreads assigns the threads that one host may use for messages, and
// estimates how many more deliveries they can start soon.
#ifndef RAREGISTRY_REGISTRY_ACTORS_DELIVERY_THREADS_H_
#define RAREGISTRY_REGISTRY_ACTORS_DELIVERY_THREADS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>

#include "registry/actors/actors_io.h"

namespace raregistry::registry {

class DeliveryThreads {
 public:
  explicit DeliveryThreads(size_t threads) : threads_(threads) {}

  // Returns whether the actor has a thread. If not, it waits for Grant.
  bool Acquire(ActivationId id);
  // Gives a free thread to the actor that has waited longest, or returns 0.
  ActivationId Grant();
  // The actor neither has a thread nor waits for one any longer.
  void Release(ActivationId id);
  bool IsWaiting(ActivationId id) const { return positions_.contains(id); }

  void NoteStart(raft::Time now) { last_start_ = now; }
  // `took` is the time of all handlers of one delivery.
  void NoteRun(raft::Duration took, raft::Time now);
  // Whether there is no thread, or none has become free for so long.
  bool AreBlocked(raft::Duration time, raft::Time now) const;
  // `open` counts the deliveries that have a thread or will need one. The time
  // since `recent` is as long as fetching more deliveries takes.
  size_t Room(size_t open, raft::Time recent) const;

 private:
  size_t threads_;
  std::set<ActivationId> holders_;
  uint64_t last_position_ = 0;
  std::map<uint64_t, ActivationId> waiting_;
  std::map<ActivationId, uint64_t> positions_;  // in waiting_
  raft::Time last_start_;
  raft::Duration run_time_ = kBatchTime;  // a moving average
  std::deque<raft::Time> short_runs_;     // the ends of the latest ones
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_DELIVERY_THREADS_H_
