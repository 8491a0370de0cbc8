// DeliveryThreads assigns the threads that one host may use for messages, and
// estimates how many more deliveries they can start soon.
//
// While handlers are quick, a whole offer waits in the thread pool, so that its
// saves share a sync, and the host fetches the next offer meanwhile. The pool
// still runs only `threads` deliveries at once.
#ifndef RAREGISTRY_REGISTRY_ACTORS_DELIVERY_THREADS_H_
#define RAREGISTRY_REGISTRY_ACTORS_DELIVERY_THREADS_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "registry/actors/actors_io.h"

namespace raregistry::registry {

class DeliveryThreads {
 public:
  // A delivery that has waited so long in the pool is recalled.
  static constexpr raft::Duration kQueueTime = raft::Millis(20);

  explicit DeliveryThreads(size_t threads) : threads_(threads) {}

  // Returns whether the actor has a thread, or may wait for one in the pool. If
  // not, it waits for Grant.
  bool Acquire(ActivationId id);
  // Gives a free thread to the actor that has waited longest, or returns 0.
  ActivationId Grant();
  // The actor neither has a thread nor waits for one any longer.
  void Release(ActivationId id);
  bool IsWaiting(ActivationId id) const { return positions_.contains(id); }
  // Whether deliveries may be waiting in the pool.
  bool HasQueue() const { return holders_.size() > threads_; }

  void NoteStart(raft::Time now) { last_start_ = now; }
  // `took` is the time of all handlers of one delivery.
  void NoteRun(raft::Duration took, raft::Time now);
  // Handlers are quick after `needed` quick runs that were `ordinary`. A slow
  // run cancels as many quick runs as would have fit into it.
  void NoteSpeed(raft::Duration took, bool ordinary, size_t needed);
  void ForgetSpeed();
  bool quick() const { return quick_; }
  // Whether there is no thread, or none has become free for so long.
  bool AreBlocked(raft::Duration time, raft::Time now) const;
  // `open` counts the deliveries that have a thread or will need one. The time
  // since `recent` is as long as fetching more deliveries takes.
  size_t Room(size_t open, raft::Time recent) const;

 private:
  friend class HostAudit;  // for sim/contracts

  bool IsFull() const;

  size_t threads_;
  int64_t quick_runs_ = 0;
  bool quick_ = false;
  absl::btree_set<ActivationId> holders_;
  uint64_t last_position_ = 0;
  absl::btree_map<uint64_t, ActivationId> waiting_;
  absl::btree_map<ActivationId, uint64_t> positions_;  // in waiting_
  raft::Time last_start_;
  raft::Duration run_time_ = kBatchTime;  // a moving average
  std::deque<raft::Time> short_runs_;     // the ends of the latest ones
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_DELIVERY_THREADS_H_
