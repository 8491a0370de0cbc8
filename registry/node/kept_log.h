// Which of the entries that the newest snapshot covers stay in memory.
//
// The disk keeps the log from the snapshot before, in case the newest one is
// found damaged at a boot. In memory those entries would take as much as the
// whole state, and only a follower that lacks them has any use for them.
#ifndef RAREGISTRY_REGISTRY_NODE_KEPT_LOG_H_
#define RAREGISTRY_REGISTRY_NODE_KEPT_LOG_H_

#include <cstdint>
#include <vector>

#include "raft/base/types.h"
#include "raft/io/message.h"
#include "raft/raft.h"

namespace raregistry::registry {

// Every member keeps Limits::snapshot_bytes divided by this, 8 MiB as it ships:
// it may lead soon, and a follower that is a little behind needs no snapshot.
inline constexpr uint64_t kKeptLogPart = 8;

// Up to where `raft` may forget its log now that the snapshot of index `taken`
// is durable. That is at least up to the snapshot before, raft.snapshot(),
// which must be older. Behind that one a leader keeps what a follower lacks.
// Else:
//   n3 receives snapshot 1; the leader takes snapshot 2 and forgets the log
//   between them; n3 has snapshot 1, and must begin again with the other
// CatchUpLog keeps more for a transfer that takes longer.
raft::Index ForgettableThrough(const raft::Raft& raft, raft::Index taken,
                               uint64_t snapshot_bytes);

// The same at a boot. *log is contiguous from behind *base, and reaches to
// `snapshot` at least; both are changed.
void ForgetCoveredLog(raft::Index snapshot, uint64_t snapshot_bytes,
                      std::vector<raft::Entry>* log, raft::EntryId* base);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_KEPT_LOG_H_
