#include "sim/checkers/kept_log_checker.h"

#include <algorithm>
#include <cstdint>

#include "raft/io/message.h"
#include "raft/raft.h"

namespace raregistry::sim {

std::string WhyWrongLogIsKept(const registry::Node& node, raft::Index before) {
  const raft::Raft& raft = node.raft();
  const raft::Index base = raft.base().index;
  const std::string begins =
      "its log in memory begins behind index " + std::to_string(base.value());
  raft::Index all_have = raft.last_index();
  if (raft.role() == raft::Role::kLeader) {
    for (const raft::Peer& peer : raft.peers()) {
      all_have = std::min(all_have, peer.follower.progress.match());
    }
  }
  if (base > std::max(before, all_have)) {
    return begins + ", but a follower has only " +
           std::to_string(all_have.value());
  }
  // The first entry is needed.
  if (base >= std::min(all_have, raft.stable_index())) return "";
  uint64_t covered = 0;  // without the first entry, which may have any size
  for (raft::Index i = base + 2; i <= raft.snapshot().index; ++i) {
    covered += raft::EntryBytes(raft.entry(i));
  }
  if (covered <= node.limits().snapshot_bytes / 4) return "";
  return begins + ", with " + std::to_string(covered) +
         " bytes that its snapshot covers and nobody needs";
}

}  // namespace raregistry::sim
