#include "registry/node/kept_log.h"

#include <algorithm>
#include <cstddef>

namespace raregistry::registry {
namespace {

// The index before the last entries up to `snapshot` that every member keeps;
// not below `lowest`.
template <typename EntryAt>
raft::Index BeforeKeptEntries(raft::Index lowest, raft::Index snapshot,
                              uint64_t snapshot_bytes, const EntryAt& at) {
  raft::Index index = snapshot;
  for (uint64_t kept = 0;
       index > lowest && kept < snapshot_bytes / kKeptLogPart;
       index = index - 1) {
    kept += raft::EntryBytes(at(index));
  }
  return index;
}

}  // namespace

raft::Index ForgettableThrough(const raft::Raft& raft, raft::Index taken,
                               uint64_t snapshot_bytes) {
  const raft::Index before = raft.snapshot().index;
  raft::Index through = BeforeKeptEntries(
      before, taken, snapshot_bytes,
      [&](raft::Index at) -> const raft::Entry& { return raft.entry(at); });
  if (raft.role() != raft::Role::kLeader) return through;
  for (const raft::Peer& peer : raft.peers()) {
    through = std::min(through, peer.follower.progress.match());
  }
  return std::max(through, before);
}

void ForgetCoveredLog(raft::Index snapshot, uint64_t snapshot_bytes,
                      std::vector<raft::Entry>* log, raft::EntryId* base) {
  const auto at = [&](raft::Index index) -> const raft::Entry& {
    return (*log)[index - base->index - 1];
  };
  const raft::Index through =
      BeforeKeptEntries(base->index, snapshot, snapshot_bytes, at);
  if (through <= base->index) return;
  const auto forgotten = static_cast<ptrdiff_t>(through - base->index);
  *base = {through, at(through).term};
  log->erase(log->begin(), log->begin() + forgotten);
}

}  // namespace raregistry::registry
