// Judges the length of a node's Raft log. The log is on the disk, so its length
// costs no memory. It does cost time: a node must apply its backlog before it
// can lead, and must read the whole log when it starts.
#ifndef RAREGISTRY_REGISTRY_NODE_LOG_LENGTH_H_
#define RAREGISTRY_REGISTRY_NODE_LOG_LENGTH_H_

#include <cstdint>

#include "raft/raft.h"
#include "registry/node/node_config.h"
#include "registry/node/snapshot_taker.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// Valid for one call.
struct LogView {
  const NodeConfig& config;
  const raft::Raft& raft;
  const StateMachine& state;
  const SnapshotTaker& snapshots;
  uint64_t unused_memory = 0;  // of the state's share
  uint64_t bytes = 0;          // of the entries after the newest snapshot
};

// Only a node with a memory limit can have a full log.
bool LimitsLog(const NodeConfig& config);
uint64_t LogBytesMax(const LogView& view);
bool IsSnapshottingOrApplying(const LogView& view);
// Whether the log exceeds LogBytesMax, and the node can shorten it on its own.
// Its snapshots are then urgent.
bool IsLogFull(const LogView& view);

// raft::kLongLog and raft::kLongBacklog, as far as they hold.
raft::Pressure PressureOfLength(const LogView& view);
// Whether a snapshot that is due waits until the backlog is applied.
bool AppliesBacklogFirst(const LogView& view);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_LOG_LENGTH_H_
