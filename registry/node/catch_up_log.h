// CatchUpLog decides how much of the Raft log a leader keeps on its disk for
// followers that catch up, from a snapshot or from the log itself. The leader
// may take several new snapshots meanwhile. Without the extra entries:
//   1. n3 is receiving snapshot 1.
//   2. The leader takes snapshots 2 and 3, and discards the entries before 2.
//   3. n3 installs snapshot 1, and must start again with snapshot 3.
#ifndef RAREGISTRY_REGISTRY_NODE_CATCH_UP_LOG_H_
#define RAREGISTRY_REGISTRY_NODE_CATCH_UP_LOG_H_

#include <cstdint>
#include <map>
#include <vector>

#include "raft/base/types.h"
#include "raft/io/message.h"
#include "raft/raft.h"

namespace raregistry::registry {

// The most log that is kept for this, as raft::EntryBytes counts it.
inline constexpr uint64_t kCatchUpBytesMax = 1 << 30;
// Nothing is kept for a follower that has been disconnected for this many
// election timeouts.
inline constexpr int64_t kCatchUpPatience = 10;

class CatchUpLog {
 public:
  // With `bytes_max` 0, nothing is kept or counted.
  explicit CatchUpLog(uint64_t bytes_max);

  // The leader sends an offer or a piece of a snapshot.
  void OnPiece(raft::NodeId to, const raft::SnapshotRequest& piece);
  // The node's role or term has changed.
  void Clear();

  // The snapshot of index `taken` has become durable, and `raft` does not know
  // it yet. Returns the index after which the log must stay, at most `taken`.
  // Abandons each follower that needs more than the bound.
  raft::Index OnSnapshot(const raft::Raft& raft, raft::Index taken,
                         raft::Time now);

  // How often a follower was abandoned since the boot. It then needs another
  // snapshot.
  uint64_t abandoned() const { return abandoned_; }
  // Those that the last OnSnapshot abandoned.
  const std::vector<raft::NodeId>& last_abandoned() const {
    return last_abandoned_;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(followers_, abandoned_, last_abandoned_);
  }

 private:
  struct Follower {
    raft::Index snapshot;  // that it receives, or has received; else 0
    bool abandoned = false;
    // Without Behavior::reads_log_back, `bytes` is the size of the entries in
    // (after, through].
    raft::Index after;
    raft::Index through;
    uint64_t bytes = 0;
  };

  static uint64_t CountBytes(const raft::Raft& raft, raft::Index after,
                             raft::Index through, Follower* follower);

  uint64_t bytes_max_;
  std::map<raft::NodeId, Follower> followers_;
  uint64_t abandoned_ = 0;
  std::vector<raft::NodeId> last_abandoned_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_CATCH_UP_LOG_H_
