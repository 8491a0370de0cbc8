// The log lives on the disk, and memory caches its newest entries. This file
// decides which entries leave the memory, and which are read back.
#include <algorithm>

#include "raft/raft.h"

namespace raregistry::raft {

bool Raft::NeedsEvictedEntries() const {
  return evicted() > commit_ || !read_back_.idle() ||
         std::ranges::any_of(peers_, [](const Peer& peer) {
           return !peer.follower.read_back.idle();
         });
}

// Besides the entries that exceed the cache, those that the snapshot covers
// leave too. A few of them stay, so that a healthy cluster reads nothing back.
void Raft::Evict() {
  if (!behavior().reads_log_back()) return;
  if (read_back_.Find(use_.applied + 1) == nullptr) read_back_.piece = nullptr;
  uint64_t readers = read_back_.idle() ? 0 : 1;
  Index covered = log_.sizes().MarkBefore(snapshot_.index);
  Index most = log_.last_index();
  if (role_ == Role::kLeader) {
    most = leadership_.backlog.settled();
    for (const Peer& peer : peers_) {
      readers += peer.follower.read_back.idle() ? 0 : 1;
      if (!Answers(peer.follower) || peer.follower.needs_snapshot()) continue;
      covered = std::min(covered, peer.follower.progress.match());
    }
  }
  // The pieces that were read back count toward the cache.
  const Limits& limits = config_.limits;
  const uint64_t room =
      limits.cache_bytes -
      std::min(limits.cache_bytes, readers * limits.read_bytes());
  log_.Evict(
      std::min(most, std::max(covered, log_.sizes().MarkBeforeLast(room))));
}

// Only committed entries are read for applying. Otherwise:
//   1. n2 reads the entries 5 to 9, of which only 5 is committed.
//   2. A new leader replaces 6 to 9, commits them, and n2 evicts them.
//   3. n2 applies the old entries from its piece.
void Raft::ReadBackToApply() {
  const Index applied = std::max(use_.applied, log_.base().index);
  const Index through = std::min(evicted(), committable_);
  if (applied >= through || read_back_.asked ||
      read_back_.Find(applied + 1) != nullptr) {
    return;
  }
  read_back_.asked = true;
  AskToRead(config_.self, applied, through);
}

// Nothing is read until a probe has shown where the follower's log ends.
void Raft::ReadBackToSend(Peer* peer) {
  Follower& follower = peer->follower;
  ReadBack& reader = follower.read_back;
  const Index next = follower.progress.next();
  const bool wanted =
      next <= evicted() && Answers(follower) && !follower.needs_snapshot();
  if (wanted && reader.Find(next) != nullptr) return;
  reader.piece = nullptr;
  if (now_ < reader.retry_at) return;
  reader.retry_at = Time();
  if (!wanted || reader.asked || next > LastFor(*peer) ||
      follower.progress.state() != Progress::State::kReplicate) {
    return;
  }
  reader.asked = true;
  AskToRead(peer->id, next - 1, evicted());
}

void Raft::AskToRead(NodeId reader, Index after, Index through) {
  Emit(ReadEntries{.reader = reader,
                   .term = term_,
                   .after = {after, log_.TermAt(after)},
                   .through = through});
}

// A leader truncates nothing in its term, and no node truncates committed
// entries. So only a new term or a later base makes a piece outdated.
void Raft::On(const EntriesRead& read) {
  const ReadEntries& asked = read.asked;
  ReadBack* reader = &read_back_;
  if (asked.reader != config_.self) {
    Peer* peer = FindPeer(asked.reader);
    if (role_ != Role::kLeader || asked.term != term_ || peer == nullptr) {
      return;
    }
    reader = &peer->follower.read_back;
  }
  reader->asked = false;
  const Index first = asked.after.index + 1;
  if (first <= log_.base().index) return;
  // Two logs that share their last entry are equal (Log Matching).
  const LogPiece& piece = read.piece;
  if (piece == nullptr || piece->front().index != first ||
      piece->back().index > asked.through ||
      !log_.Holds(piece->back().index, piece->back().term)) {
    return OnReadFailed(reader, first);
  }
  reader->piece = piece;
}

// A snapshot replaces the entries for a follower, but not for this node. A full
// disk also ends up here, because it deletes what the newest snapshot covers.
void Raft::OnReadFailed(ReadBack* reader, Index first) {
  if (reader == &read_back_) return Emit(LogUnreadable{first});
  if (first <= std::min(snapshot_.index, use_.applied)) {
    return Compact(std::min({snapshot_.index, evicted(), use_.applied}));
  }
  reader->retry_at = now_ + config_.election;
  if (first <= use_.applied) Emit(SnapshotUseless{snapshot_});
}

}  // namespace raregistry::raft
