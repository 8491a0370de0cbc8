// OutputMeter follows the responses that clients have not read yet. When they
// are many, it tells the node to let further reads wait, so that a burst slows
// its clients down and does not get them disconnected.
//
// The queues of all clients together are full at half of their limit. The next
// quarter is a reserve for the ordinary requests of clients that have read
// their responses, so that slow readers do not delay those.
#ifndef RAREGISTRY_REGISTRY_REPLICA_OUTPUT_METER_H_
#define RAREGISTRY_REGISTRY_REPLICA_OUTPUT_METER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "raft/base/types.h"
#include "registry/node/node_io.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

class OutputMeter {
 public:
  explicit OutputMeter(const ReplicaOptions& options);

  // The transport holds so many bytes for the client.
  void OnQueued(ConnectionId connection, uint64_t bytes, raft::Time now);
  void OnClosed(ConnectionId connection);

  // The transport does not report progress. So at the start of a turn, the
  // caller asks it about these connections, and then calls the next three.
  std::vector<ConnectionId> TakeToPoll(raft::Time now);
  // The clients that have held up the node for too long, and must be closed.
  std::vector<ConnectionId> FindStuck(raft::Time now) const;
  std::vector<OutputFull> TakeChanges(raft::Time now);
  std::optional<OutputReserve> TakeReserveChange();
  raft::Time NextDeadline() const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(queues_, total_, full_since_, paused_, polled_at_, moved_at_);
    if (f.layout() >= 2) f(reserve_open_);
  }

 private:
  struct Queue {
    uint64_t bytes = 0;
    raft::Time moved_at;  // when the client last read
    bool paused = false;  // as the node was told
  };

  // A connection with more unread bytes is paused.
  uint64_t PauseThreshold() const;

  const uint64_t one_max_;  // of one client
  const uint64_t all_max_;
  const uint64_t noted_;  // shorter queues are ignored
  const size_t few_queues_;
  const raft::Duration patience_;      // while all queues together are full
  const raft::Duration own_patience_;  // with one full queue
  const bool has_reserve_;
  bool reserve_open_ = false;  // as the node was told
  std::map<ConnectionId, Queue> queues_;
  uint64_t total_ = 0;
  raft::Time full_since_ = raft::Time::Never();  // of all clients together
  uint64_t paused_ = 0;                          // connections
  raft::Time polled_at_;
  raft::Time moved_at_;  // when any client last read
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_OUTPUT_METER_H_
