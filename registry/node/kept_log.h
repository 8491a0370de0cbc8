// Decides which log entries stay in memory although the newest snapshot covers
// them. This only imitates releases before Behavior::reads_log_back; a current
// node decides in raft/raft_cache.cc.
//
// The disk keeps all entries since the previous snapshot, in case the newest
// one is found corrupt at startup. In memory, these entries would take as much
// space as the whole state, and only a lagging follower needs them.
#ifndef RAREGISTRY_REGISTRY_NODE_KEPT_LOG_H_
#define RAREGISTRY_REGISTRY_NODE_KEPT_LOG_H_

#include <cstdint>
#include <vector>

#include "raft/base/types.h"
#include "raft/io/message.h"
#include "raft/raft.h"

namespace raregistry::registry {

// Every member keeps Limits::snapshot_bytes divided by this, 8 MiB by default.
// If it becomes the leader, a slightly lagging follower then needs no snapshot.
inline constexpr uint64_t kKeptLogPart = 8;

// The index through which `raft` may discard its log now that the snapshot at
// `taken` is durable. It is at least the previous snapshot, raft.snapshot(),
// which must be older. After that snapshot, a leader keeps the entries that a
// follower lacks. Otherwise:
//   1. n3 is receiving snapshot 1. The leader takes snapshot 2, and discards
//      the entries between the two.
//   2. n3 installs snapshot 1, and must start again with snapshot 2.
// CatchUpLog keeps more for a transfer that takes longer.
raft::Index ForgettableThrough(const raft::Raft& raft, raft::Index taken,
                               uint64_t snapshot_bytes);

// Discards the covered entries at startup. *log must be contiguous from the
// entry after *base through at least `snapshot`. Both are updated.
void ForgetCoveredLog(raft::Index snapshot, uint64_t snapshot_bytes,
                      std::vector<raft::Entry>* log, raft::EntryId* base);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_KEPT_LOG_H_
