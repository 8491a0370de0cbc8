#include "registry/node/catch_up_log.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// A follower that has stalled catches up sooner from a snapshot.
bool CatchesUpFromLog(const raft::Raft& raft, const raft::Follower& follower,
                      raft::Time now) {
  return raft.config().behavior.reads_log_back() &&
         raft.role() == raft::Role::kLeader && follower.answered &&
         now < follower.heard_at + raft.config().election &&
         !follower.stalled && !follower.needs_snapshot() &&
         follower.progress.match() >= raft.base().index;
}

}  // namespace

// An offer does not replace a snapshot that is still useful. While a follower
// loads a snapshot, the leader repeats the last piece, or offers a newer
// snapshot if the file is gone; the follower then installs the older one.
void CatchUpLog::OnPiece(raft::NodeId to, const raft::SnapshotRequest& piece) {
  if (bytes_max_ == 0) return;
  Follower& follower = followers_[to];
  const raft::Index snapshot = piece.snapshot.last.index;
  const bool offer = piece.at == raft::SnapshotPlace();
  if (follower.snapshot == snapshot) return;
  if (follower.snapshot == raft::Index(0) || follower.abandoned || !offer) {
    follower = {.snapshot = snapshot};
  }
}

raft::Index CatchUpLog::OnSnapshot(const raft::Raft& raft, raft::Index taken,
                                   raft::Time now) {
  const raft::Duration patience(kCatchUpPatience *
                                raft.config().election.value());
  last_abandoned_.clear();
  raft::Index keep_after = taken;
  // Nodes that have left, have caught up or are gone are not carried over.
  std::map<raft::NodeId, Follower> behind;
  for (const raft::Peer& peer : raft.peers()) {
    const auto found = followers_.find(peer.id);
    const raft::Index match = peer.follower.progress.match();
    const bool gone =
        !peer.follower.answered && now >= peer.follower.heard_at + patience;
    const bool known = found != followers_.end();
    const bool from_snapshot = known && found->second.snapshot > raft::Index(0);
    if (match >= taken || gone ||
        (!from_snapshot && !CatchesUpFromLog(raft, peer.follower, now))) {
      continue;
    }
    Follower& follower = behind[peer.id] = known ? found->second : Follower();
    const raft::Index after = std::max(follower.snapshot, match);
    // Every follower gets the log back to the previous snapshot.
    if (after >= raft.snapshot().index || follower.abandoned) continue;
    if (after >= raft.base().index &&
        CountBytes(raft, after, taken, &follower) <= bytes_max_) {
      keep_after = std::min(keep_after, after);
    } else {
      follower.abandoned = true;
      ++abandoned_;
      last_abandoned_.push_back(peer.id);
    }
  }
  followers_.swap(behind);
  return keep_after;
}

// Earlier releases counted exactly. They adjusted the previous count at both
// ends, because a walk over the whole kept log would delay heartbeats.
uint64_t CatchUpLog::CountBytes(const raft::Raft& raft, raft::Index after,
                                raft::Index through, Follower* follower) {
  if (raft.config().behavior.reads_log_back()) {
    return raft.BytesBetween(after, through);
  }
  if (follower->after < raft.base().index || follower->through <= after) {
    follower->after = follower->through = after;
    follower->bytes = 0;
  }
  while (follower->through < through) {
    follower->bytes += raft::EntryBytes(raft.entry(++follower->through));
  }
  while (follower->after < after) {
    follower->bytes -= raft::EntryBytes(raft.entry(++follower->after));
  }
  return follower->bytes;
}

CatchUpLog::CatchUpLog(uint64_t bytes_max) : bytes_max_(bytes_max) {}

void CatchUpLog::Clear() { followers_.clear(); }

}  // namespace raregistry::registry
