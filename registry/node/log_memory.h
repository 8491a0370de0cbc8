// LogMemory limits the memory of the Raft log, which only a snapshot frees.
//
// A leader lets commands wait. A follower or learner cannot refuse entries, so
// it withholds its acknowledgments. To a leader of any release, they look lost:
// its window fills, and it asks again with each heartbeat. Otherwise:
//   n2 and n3 write their snapshots more slowly than the leader n1 writes
//   entries; the kernel kills both, and the cluster loses every lock
//
// Three rules prevent a deadlock. tools/model/log_memory_model.py checks them,
// but has no membership changes.
// - A node waits only while work that needs no further entry will free memory.
// - It retries a failed snapshot by time, not by the growth of the log.
// - A reserve lets a new leader commit its first entry, which reads and
//   keep-alives wait for, and a membership change.
#ifndef RAREGISTRY_REGISTRY_NODE_LOG_MEMORY_H_
#define RAREGISTRY_REGISTRY_NODE_LOG_MEMORY_H_

#include <cstdint>

#include "raft/raft.h"
#include "registry/node/node_config.h"
#include "registry/node/snapshot_taker.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class LogMemory {
 public:
  // Valid for one call.
  struct View {
    const NodeConfig& config;
    const raft::Raft& raft;
    const StateMachine& state;
    const SnapshotTaker& snapshots;
    uint64_t unused_memory = 0;  // of the state's share
  };

  // Whether the log exceeds its limit, and the node can shorten it on its own.
  bool IsFull(const View& view) const;
  // Whether a follower is full, or its snapshot is outrun.
  bool FollowerWaits(const View& view) const;
  bool WithholdsAcknowledgments(const View& view) const;
  // Whether the log occupies memory that a snapshot from the leader needs. The
  // node then ignores the pieces, and the leader sends them again.
  bool BlocksReceiving(const View& view) const;

 private:
  // The entries after the newest snapshot, as raft::EntryBytes counts them.
  uint64_t Bytes(const raft::Raft& raft) const;

  // The cache of Bytes, which counts each entry once.
  mutable raft::Index snapshot_;
  mutable raft::EntryId counted_;
  mutable uint64_t bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_LOG_MEMORY_H_
