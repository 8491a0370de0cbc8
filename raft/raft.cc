// The door, the turn's end, and what goes to the disk.
#include "raft/raft.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/check.h"
#include "raft/base/limits.h"

namespace raregistry::raft {
namespace {

Log TakeLog(Restored* restored, const Limits& limits) {
  if (restored->long_log.has_value()) return *std::move(restored->long_log);
  return Log(std::exchange(restored->log, {}), restored->base, limits);
}

}  // namespace

Raft::Raft(const Config& config, Restored restored, Time now)
    : config_(config),
      now_(now),
      term_(restored.term),
      vote_(restored.vote),
      log_(TakeLog(&restored, config.limits)),
      snapshot_(restored.snapshot),
      vote_restored_(restored.vote.valid()),
      commit_(restored.snapshot.index),
      committable_(commit_),
      commit_limit_(commit_ + config.limits.commit_step()) {
  CHECK(config_.self.valid());
  CHECK(!config_.members.joint());
  CHECK_GT(config_.heartbeat, Duration(0));
  CHECK_LT(config_.heartbeat, config_.election);
  CHECK(config_.limits.valid());
  CHECK_LE(log_.last_term(), term_);
  CHECK_LE(log_.base().index, snapshot_.index);
  CHECK_LE(snapshot_.index, log_.last_index());
  CHECK_EQ(log_.TermAt(snapshot_.index), snapshot_.term);
  CHECK_LE(config_.versions.allows, config_.versions.understands);
  ConfigureAt(snapshot_.index, restored.members);
  set_versions_ = {{snapshot_.index, restored.version}};
  for (const Entry& entry : restored.log) {
    if (entry.index <= snapshot_.index || entry.index > evicted()) continue;
    Configure(entry);
    NoteVersion(entry);
  }
  for (Index i = std::max(snapshot_.index, evicted()) + 1; i <= last_index();
       ++i) {
    Configure(log_.at(i));
    NoteVersion(log_.at(i));
  }
  RebuildPeers();
  announced_ = Announced{role_, term_, leader_};
  ResetElectionTimer();
  // A single voter campaigns at once.
  if (SoleVoter()) election_deadline_ = now_;
}

void Raft::Step(const Input& input, Outputs* outputs) {
  outputs_ = outputs;
  std::visit([this](const auto& alternative) { On(alternative); }, input);
  AnnounceRole();
  outputs_ = nullptr;
}

Time Raft::NextDeadline() const {
  if (commit_ < std::min(committable_, commit_limit_)) return now_;
  if (election_resumed_) return now_;
  if (role_ == Role::kLeader) {
    if (peers_.empty()) {
      return SyncOverdueAt() > now_ ? SyncOverdueAt() : Time::Never();
    }
    const Time transfer =
        transferring() ? leadership_.transfer.deadline : Time::Never();
    return std::min({leadership_.heartbeat_due, leadership_.commit_notice_due,
                     transfer, QuorumHeardAt() + config_.election,
                     ReadFallbackAt()});
  }
  const Time stand = std::min(election_deadline_, early_deadline_);
  return forwarded_.empty() ? stand
                            : std::min(stand, forwarded_.front().deadline);
}

void Raft::On(const Tick& tick) {
  now_ = std::max(now_, tick.now);
  Evict();
  log_.FreeCompacted(config_.limits.batch_entries);
  CommitTo(committable_);
  if (role_ == Role::kLeader) {
    TickLeader();
  } else {
    ExpireForwardedReads();
  }
  if (std::exchange(election_resumed_, false) && role_ == Role::kCandidate) {
    CountVotes();
  }
}

void Raft::On(const Receive& receive) {
  if (Peer* peer = FindPeer(receive.from)) peer->gone = false;
  if (Counts(receive)) {
    std::visit([&](const auto& message) { Handle(receive.from, message); },
               receive.message);
  } else {
    EmitProbe(ProbeId::kTooOldToCount);
  }
  // The leader notes the release of a member even if it ignores its answer:
  //   the cluster has version 2; n3, which allowed 3, goes back to release 1.0
  //   n2 is upgraded, and was the last: the version must not rise to 3 over n3
  if (role_ != Role::kLeader || !IsAnswer(receive.message) ||
      TermOf(receive.message) != term_) {
    return;
  }
  if (Peer* peer = FindPeer(receive.from)) {
    peer->follower.versions = receive.versions;
  }
}

void Raft::On(const PersistDone& done) {
  CHECK_LE(done.token, issued_);
  const bool stored_vote = StoresVote() && HardStateToken() <= done.token;
  health_.sync.OnDone(now_);
  if (stored_vote) OnVoteStored();
  persisted_ = std::max(persisted_, done.token);
  WatchDisk();
  log_.PersistDone(done.token);
  // Our own vote and our own copy of an entry count from here on, not before.
  if (role_ == Role::kCandidate) CountVotes();
  if (role_ == Role::kLeader) {
    SettleBacklog();
    AdvanceCommit();
  }
  outbox_.Release(persisted_, outputs_);
}

// A campaign that a vote of this peer could have won does not wait for the
// election timeout:
//   n1, the leader of three, dies while n3 restarts; n2 stands, and is alone
//   n3 is back: together they are a majority
void Raft::On(const PeerOpened& opened) {
  Peer* peer = FindPeer(opened.peer);
  if (peer == nullptr) return;
  peer->gone = true;  // for this campaign: the request was dropped
  const bool others_answered = AllAnswered();
  peer->gone = false;
  const bool stood = role_ != Role::kLeader && campaigns_ > 0;
  if (stood && others_answered) return TryAgainSoon();
  RepeatVoteRequest(opened.peer);
}

void Raft::On(const PeerClosed& closed) {
  Peer* peer = FindPeer(closed.peer);
  if (peer != nullptr) peer->gone = true;
  if (role_ == Role::kLeader) {
    // The window's content may have died with the connection: a follower that
    // restarts must not wait for entries that we believe are under way.
    if (peer != nullptr) {
      peer->follower.progress.ConnectionClosed();
      peer->follower.progress.Compacted(log_.base().index);
      // Whether it still does is seen when it answers again:
      //
      //   n3 leads n2 n3 n4; n2 dies; n3 is to be removed, at once
      //   n2 and n4 would be a majority, for one election timeout more
      peer->follower.answered = false;
    }
  } else if (role_ != Role::kFollower) {
    CountVotes();  // it may be the one whose answer was missing
  } else if (closed.peer == leader_) {
    LeaderConnectionClosed();
  }
}

void Raft::On(const Flush& flush) {
  StandIfDue();
  AnnounceRole();  // before what it sends
  NoteUse(flush.use);
  ReadBackToApply();
  SettleMembers();
  RaiseVersion();
  FlushReads();
  if (role_ == Role::kLeader) {
    if (now_ >= ReadFallbackAt()) AskRemainingPeers();
    for (Peer& peer : peers_) SendAppends(&peer);
    OrderTarget();
  }
  EmitPersist();
  outbox_.EndTurn(persisted_, issued_, outputs_);
  commit_limit_ =
      commit_ + (flush.hold_commit ? 0 : config_.limits.commit_step());
}

// The Persist that makes term and vote durable as they are now.
PersistToken Raft::HardStateToken() const {
  return hard_state_dirty_ ? issued_ + 1 : hard_state_token_;
}

// Every message waits until term and vote, as they were when it was made, are
// durable. A RequestVote too, or a crashed candidate can be elected by a
// delayed grant to a self that it no longer remembers:
//   n1 starts t5, sends RequestVote, crashes before t5 is durable
//   n1 is back in t4; n2's grant of t5 is still under way
//   n1 starts t5 again, with a log that n2 never compared with its own, and
//   counts that grant.
void Raft::QueueSend(NodeId to, Message message, PersistToken needs) {
  outbox_.Add(to, std::move(message), std::max(needs, HardStateToken()));
}

// An acknowledgement waits for the log too.
void Raft::QueueAck(NodeId to, const AppendReply& reply) {
  const PersistToken needs =
      std::max(HardStateToken(), log_.DurableWith(reply.match, issued_ + 1));
  outbox_.AddAck(to, reply, needs);
}

void Raft::EmitPersist() {
  if (!hard_state_dirty_ && !log_.dirty()) return;
  if (persisted_ == issued_) WatchDisk();
  ++issued_;
  if (hard_state_dirty_) {
    hard_state_dirty_ = false;
    hard_state_token_ = issued_;
  }
  Persist persist{.token = issued_, .term = term_, .vote = vote_};
  log_.HandOut(issued_, &persist);
  Emit(std::move(persist));
}

// It has begun, or finished, a Persist.
void Raft::WatchDisk() {
  health_.sync.begun = now_;
  disk_.due = now_ + config_.election;
  disk_.log_end = log_.last_index();
}

void Raft::AnnounceRole() {
  const Announced now{role_, term_, leader_};
  if (now == announced_) return;
  announced_ = now;
  Emit(RoleChanged{role_, term_, leader_});
}

RaftLoad Raft::load() const {
  return {.messages = outbox_.size(),
          .persists = log_.persists_under_way(),
          .reads = asked_.size() + leadership_.confirming.size(),
          .reads_forwarded = forwarded_.size(),
          .uncommitted_bytes =
              role_ == Role::kLeader ? leadership_.backlog.bytes() : 0};
}

void Raft::EmitProbe(ProbeId id) { Emit(Probe{id}); }

Peer* Raft::FindPeer(NodeId id) {
  for (Peer& peer : peers_) {
    if (peer.id == id) return &peer;
  }
  return nullptr;
}

}  // namespace raregistry::raft
