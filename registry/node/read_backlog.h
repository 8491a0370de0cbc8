// ReadBacklog holds the reads that could be answered, but do not fit into their
// turn or into the client's output queue. They stay linearizable, because the
// state only becomes newer.
//
// Small reads have a queue and a share of each turn of their own, so that a
// burst of large reads does not delay them.
//
// While the clients' queues are full, the other reads need the reserve. Only
// its response shows whether a read fits, so the node may hand a read back.
#ifndef RAREGISTRY_REGISTRY_NODE_READ_BACKLOG_H_
#define RAREGISTRY_REGISTRY_NODE_READ_BACKLOG_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "registry/node/node_io.h"
#include "registry/node/pending_reads.h"
#include "registry/scheduling/fair_queue.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class ReadBacklog {
 public:
  using Read = PendingReads::Read;

  // Whether a read of this connection may be answered without queuing.
  bool IsClearFor(ConnectionId connection, const TurnBudget& budget) const {
    return size() == 0 && !output_full_ && budget.Has(Job::kReads) &&
           !unsorted_.paused(connection);
  }
  void Add(Read read);
  // The read waits until the queues are no longer full.
  void Hold(Read read);
  // Returns the next read that this turn can answer, and the job that pays.
  std::optional<std::pair<Read, Job>> Take(const StateMachine& state,
                                           uint64_t batch_items,
                                           TurnBudget* budget);
  void OnOutput(const OutputFull& output);
  void OnReserve(const OutputReserve& reserve) { reserve_open_ = reserve.open; }
  void Drop(ConnectionId connection);

  // Whether a new turn could take a read.
  bool ready() const {
    return unsorted_.ready() || LargeIsReady() || HeldIsReady();
  }
  bool output_full() const { return output_full_; }  // of all clients together
  bool reserve_open() const { return reserve_open_; }
  bool Has(ConnectionId connection) const {
    return unsorted_.Has(connection) || large_.Has(connection) ||
           held_.Has(connection);
  }
  size_t size() const {
    return unsorted_.size() + large_.size() + held_.size();
  }
  uint64_t bytes() const {
    return unsorted_.bytes() + large_.bytes() + held_.bytes();
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(unsorted_, large_, output_full_);
    if (f.layout() >= 2) f(held_, held_next_, reserve_open_);
  }

 private:
  bool LargeIsReady() const {
    return large_.ready() && (!output_full_ || reserve_open_);
  }
  bool HeldIsReady() const { return held_.ready() && !output_full_; }

  FairQueue<Read> unsorted_;
  FairQueue<Read> large_;
  FairQueue<Read> held_;
  bool held_next_ = false;  // it takes turns with large_
  bool output_full_ = false;
  bool reserve_open_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_READ_BACKLOG_H_
