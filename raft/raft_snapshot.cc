// Snapshots: the log loses what one covers, and a follower that needs what was
// lost gets it in pieces (thesis 5). What takes, reads and stores them is the
// layer above; here is who needs which piece, and what follows from having all.
#include <algorithm>

#include "raft/base/check.h"
#include "raft/raft.h"

namespace raregistry::raft {

void Raft::On(const SnapshotTaken& taken) {
  CHECK_LE(taken.snapshot.index, commit_);
  CHECK_LE(taken.forget, taken.snapshot.index);
  // One that was received meanwhile covers more.
  if (taken.snapshot.index <= snapshot_.index) return;
  CHECK(log_.Holds(taken.snapshot.index, taken.snapshot.term));
  snapshot_ = taken.snapshot;
  Compact(taken.forget);
  Evict();
}

void Raft::Compact(Index through) {
  const Index base = log_.base().index;
  log_.Compact(through);
  if (log_.base().index > base) EmitProbe(ProbeId::kLogForgotten);
  if (role_ != Role::kLeader) return;
  for (Peer& peer : peers_) {
    const bool before = peer.follower.needs_snapshot();
    peer.follower.progress.Compacted(log_.base().index);
    if (peer.follower.needs_snapshot() == before) continue;
    peer.follower.sending.Begin();
    if (peer.id == leadership_.transfer.to) EndTransfer();
  }
}

// --------------------------------------------------------------- leader

// Writes do not wait for a snapshot: leadership is not handed over to who needs
// one.
void Raft::NeedSnapshot(Peer* peer) {
  if (peer->id == leadership_.transfer.to) EndTransfer();
  peer->follower.progress.NeedSnapshot(log_.base().index);
  peer->follower.sending.Begin();
}

// What is on its way may be lost. So it is begun again where the follower
// stands when nothing has moved for two heartbeats, if the follower is heard of
// then: nothing is read for one that is dead. And if it has echoed a round that
// began after the last piece had left: on a slow link a piece takes longer than
// that, and the same ones again, each time, would leave no room for the next
// (Snapshots.ASlowLinkLosesNoPiece). (Not an election timeout: where a
// network loses a third of all messages, the log would go on without the
// follower before a few pieces are through: simulate --seed=102
// --profile=membership.)
void Raft::SendSnapshot(Peer* peer) {
  const Follower& follower = peer->follower;
  SnapshotSending& sending = peer->follower.sending;
  const Duration patience(2 * config_.heartbeat.value());
  if (now_ >= sending.moved_at() + patience &&
      follower.heard_at > sending.moved_at() &&
      follower.confirmed_round >= follower.round_after_piece) {
    sending.Stalled();
  }
  const size_t window = std::min<uint64_t>(kSnapshotPiecesInFlight,
                                           config_.limits.inflight_appends);
  if (!sending.may_read(window)) return;
  Emit(ReadSnapshot{peer->id,
                    sending.offering() ? snapshot_ : sending.snapshot(),
                    sending.next()});
  sending.Asked(now_);
}

void Raft::On(const SnapshotRead& read) {
  if (role_ != Role::kLeader) return;
  Peer* peer = FindPeer(read.to);
  if (peer == nullptr || !peer->follower.needs_snapshot()) return;
  SnapshotSending& sending = peer->follower.sending;
  const bool offered = !sending.offering();
  if (!sending.Read(read, now_)) return;
  if (offered && sending.offering()) {
    EmitProbe(ProbeId::kSnapshotOvertaken);
  }
  SnapshotRequest request = read.piece;
  request.term = term_;
  request.pass = sending.pass();
  peer->follower.round_after_piece = leadership_.newest_round + 1;
  QueueSend(peer->id, std::move(request));
}

void Raft::Handle(NodeId from, const SnapshotReply& reply) {
  Peer* peer = PeerReplied(from, reply.term, Round(0));
  if (peer == nullptr) return;
  if (reply.installed) return PeerHas(peer, reply.match);
  if (!peer->follower.needs_snapshot()) return;
  SnapshotSending& sending = peer->follower.sending;
  if (reply.no_state && !sending.offering() &&
      reply.snapshot == sending.snapshot()) {
    // It would be sent in vain until there is another one.
    sending.PutOff(now_ + Duration(10 * config_.election.value()));
    return Emit(SnapshotUseless{reply.snapshot});
  }
  const SnapshotSending::Heard heard = sending.Answered(reply, now_);
  if (heard == SnapshotSending::Heard::kResumes) {
    EmitProbe(ProbeId::kSnapshotResumed);
  } else if (heard == SnapshotSending::Heard::kHole) {
    EmitProbe(ProbeId::kSnapshotPieceLost);
  }
}

// ------------------------------------------------------------- follower

void Raft::Handle(NodeId from, const SnapshotRequest& request) {
  if (request.term < term_) {
    QueueSend(from, SnapshotReply{.term = term_});  // the sender is deposed
    return;
  }
  HearLeader(request.term, from);
  const EntryId last = request.snapshot.last;
  // All of it is here already. What a leader's snapshot covers is committed, so
  // where the logs agree at its end, so much is committed here as well.
  if (last.index > commit_ && log_.Holds(last.index, last.term)) {
    EmitProbe(ProbeId::kSnapshotInLog);
    CommitTo(last.index);
  }
  // The commit index stands still while applying is paused.
  const Index held = behavior().reads_log_back() ? committable_ : commit_;
  if (last.index <= held) {
    const Index match = std::max(commit_, last.index);
    QueueSend(from,
              SnapshotReply{.term = term_,
                            .snapshot = last,
                            .at = request.at,
                            .installed = true,
                            .match = match,
                            .pass = request.pass},
              log_.DurableWith(match, issued_ + 1));
    return;
  }
  Emit(StoreSnapshot{from, request});
}

void Raft::On(const SnapshotStored& stored) {
  if (role_ != Role::kFollower || leader_ != stored.from) return;
  QueueSend(stored.from, SnapshotReply{.term = term_,
                                       .snapshot = stored.snapshot,
                                       .at = stored.at,
                                       .next = stored.next,
                                       .pass = stored.pass,
                                       .no_state = stored.no_state});
}

// It is durable, so it is acknowledged at once: were the log's change lost in a
// crash, the snapshot, which covers more, would take the log's place again.
void Raft::On(const SnapshotReceived& received) {
  Install(received);
  if (role_ != Role::kFollower || leader_ != received.from) return;
  QueueSend(received.from, SnapshotReply{.term = term_,
                                         .snapshot = received.snapshot,
                                         .at = received.at,
                                         .installed = true,
                                         .match = received.snapshot.index});
}

void Raft::Install(const SnapshotReceived& received) {
  const EntryId snapshot = received.snapshot;
  if (snapshot.index > snapshot_.index) snapshot_ = snapshot;
  if (snapshot.index <= commit_) return;
  if (log_.Holds(snapshot.index, snapshot.term)) {
    CommitTo(snapshot.index);
    return;
  }
  // A leader has every committed entry (Leader Completeness).
  CHECK(role_ != Role::kLeader);
  log_.Reset(snapshot);
  read_back_.piece = nullptr;
  commit_ = committable_ = snapshot.index;
  const std::vector<Configured> before = std::move(configured_);
  ConfigureAt(snapshot.index, DecodeMembership(received.configuration.view()));
  set_versions_ = {{snapshot.index, received.version}};
  if (before.size() > 1 || before[0].members != members()) RebuildPeers();
  EmitProbe(ProbeId::kSnapshotInstalled);
  Emit(SnapshotInstalled{snapshot});
}

}  // namespace raregistry::raft
