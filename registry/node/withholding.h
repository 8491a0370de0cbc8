// Withholding imitates release 1.8 (Behavior::withholds_acknowledgments), for
// replays and for simulations of mixed releases.
//
// That release kept the whole Raft log since its last snapshot in memory. A
// follower cannot refuse entries, so it withheld its acknowledgments when the
// log was full. To a leader of any release, they look lost: its window fills,
// and it asks again with each heartbeat. A reserve let a new leader commit its
// first entry, and a membership change.
#ifndef RAREGISTRY_REGISTRY_NODE_WITHHOLDING_H_
#define RAREGISTRY_REGISTRY_NODE_WITHHOLDING_H_

#include <cstdint>

#include "raft/raft.h"
#include "registry/node/log_length.h"

namespace raregistry::registry {

class Withholding {
 public:
  // Whether a follower is full, or its snapshot is outrun.
  static bool FollowerWaits(const LogView& view);
  static bool WithholdsAcknowledgments(const LogView& view);
  // Whether the log occupies memory that a snapshot from the leader needs. The
  // node then ignores the pieces, and the leader sends them again.
  static bool BlocksReceiving(const LogView& view);

  // The exact value of LogView::bytes.
  uint64_t Bytes(const raft::Raft& raft) const;

 private:
  // The cache of Bytes, which counts each entry once.
  mutable raft::Index snapshot_;
  mutable raft::EntryId counted_;
  mutable uint64_t bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_WITHHOLDING_H_
