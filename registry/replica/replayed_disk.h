// ReplayedDisk holds the Raft log that a replayed node had on its disk. A trace
// names only the ranges that the node read back, and the entries come from
// here.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLAYED_DISK_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLAYED_DISK_H_

#include <deque>
#include <optional>
#include <vector>

#include "raft/raft.h"
#include "raregistry/registry/ports/trace.pb.h"
#include "registry/node/node_io.h"

namespace raregistry::registry {

class ReplayedDisk {
 public:
  // Takes the entries that a node has in memory at the start of a replay.
  void TakeLog(const raft::Raft& raft);
  // Call this for each step of the node.
  void OnStep(const raft::Raft& raft, const Effects& effects);
  // Returns nullopt if the trace lacks entries that the node would use.
  std::optional<std::vector<raft::LogPiece>> PiecesOf(
      const wire::TraceReadDone& done, const raft::Raft& raft) const;

 private:
  void Put(const raft::Entry& entry);

  std::deque<raft::Entry> entries_;  // consecutive
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLAYED_DISK_H_
