// ReadIndex (thesis 6.4): at which index a read is linearizable.
// README.md ("Reads") has the safety argument.
#include <algorithm>

#include "raft/base/check.h"
#include "raft/base/limits.h"
#include "raft/raft.h"

namespace raregistry::raft {

void Raft::On(const ReadIndex& read) {
  CHECK_GT(read.id, last_read_);
  last_read_ = read.id;
  if (role_ == Role::kLeader && !CommittedInTerm()) {
    EmitProbe(ProbeId::kReadWaitedForTermCommit);
  }
  asked_.push_back(WaitingRead{.from = config_.self,
                               .id = read.id,
                               .boot = config_.boot,
                               .asked_at = now_});
}

void Raft::Handle(NodeId from, const ReadIndexRequest& request) {
  if (request.term > term_) AdoptTerm(request.term);
  const WaitingRead read{
      .from = from, .id = request.id, .boot = request.boot, .asked_at = now_};
  if (role_ != Role::kLeader || request.term < term_) {
    RefuseRead(read);
    return;
  }
  if (!CommittedInTerm()) EmitProbe(ProbeId::kReadWaitedForTermCommit);
  // An answer to the newest request holds for the asker's older ones too, so
  // one of each asker waits.
  for (WaitingRead& waiting : asked_) {
    if (waiting.from == from && waiting.boot == read.boot) {
      if (waiting.id < read.id) waiting.id = read.id;
      return;
    }
  }
  asked_.push_back(read);
}

void Raft::FlushReads() {
  if (asked_.empty()) return;
  if (role_ != Role::kLeader) {
    ForwardReads();
  } else if (CommittedInTerm()) {
    StartReadRound();
  }
  // Otherwise they wait. A new leader's log holds everything committed before,
  // but its commit index may be behind until an entry of its own term commits:
  // reading there would miss acknowledged writes.
}

// A follower's request shows that the follower was in this term after its reads
// began, which is all that its response to a round would show. The request
// confirms no other read, because it may have been delayed:
//   1. n2 sends a request to n1. Then n2 elects n3, which commits a write.
//   2. A read begins at n1, and the request arrives. The read misses the write.
void Raft::AnswerReadsConfirmedByAsker() {
  std::erase_if(asked_, [this](WaitingRead read) {
    const Peer* asker = FindPeer(read.from);
    if (asker == nullptr || !IsQuorumWith(*asker)) return false;
    read.index = commit_;
    AnswerRead(read);
    return true;
  });
}

// One round for all reads of the turn. It is confirmed by replies to messages
// that leave from now on and carry its number; answers to earlier rounds,
// however late and however many, confirm nothing for these reads:
//   n1 leads t2, round 1 leaves, n1 is stopped; n2 leads t3 and commits a write
//   n1 runs again, a new read comes, and with it the late answers to round 1
//   those answers are older than the write: counting them reads the past.
void Raft::StartReadRound() {
  if (behavior().confirms_reads_by_request()) AnswerReadsConfirmedByAsker();
  if (asked_.empty()) return;
  ++leadership_.newest_round;
  for (WaitingRead& read : asked_) {
    read.round = leadership_.newest_round;
    read.index = commit_;
    leadership_.confirming.push_back(read);
  }
  asked_.clear();
  // Appends carry the round as well, but their answers wait for the follower's
  // disk. A read does not.
  behavior().asks_fastest_quorum() ? AskFastestQuorum() : AskRemainingPeers();
  ConfirmReads();
}

std::optional<Duration> Raft::RoundTripTo(const Peer& peer) const {
  if (role_ != Role::kLeader || !peer.follower.answered) return std::nullopt;
  return peer.follower.rounds.RoundTrip(now_);
}

// If the quorum needs a distant or unmeasured voter, all peers are asked at
// once, because a second attempt would cost the read too much time.
void Raft::AskFastestQuorum() {
  constexpr Duration kSchedulingSlack = Millis(1);
  const Duration limit(static_cast<int64_t>(config_.limits.read_fallback_us));
  while (RoundAskedOfQuorum() < leadership_.newest_round) {
    Peer* fastest = nullptr;
    Duration shortest = limit;
    for (Peer& peer : peers_) {
      const bool votes =
          peer.before == Standing::kVoter || peer.after == Standing::kVoter;
      const Duration round_trip = RoundTripTo(peer).value_or(limit);
      if (votes && round_trip < shortest &&
          peer.follower.rounds.asked() < leadership_.newest_round) {
        fastest = &peer;
        shortest = round_trip;
      }
    }
    const Duration delay(2 * shortest.value() + kSchedulingSlack.value());
    if (fastest == nullptr || delay > limit) return AskRemainingPeers();
    leadership_.fallback_delay = delay;
    SendHeartbeat(fastest);
  }
}

void Raft::AskRemainingPeers() {
  for (Peer& peer : peers_) {
    if (peer.follower.rounds.asked() < leadership_.newest_round) {
      SendHeartbeat(&peer);
    }
  }
}

// When the oldest read that some peer was not asked to confirm is overdue.
Time Raft::ReadFallbackAt() const {
  if (leadership_.confirming.empty() || !behavior().asks_fastest_quorum()) {
    return Time::Never();
  }
  Round asked_of_all = leadership_.newest_round;
  for (const Peer& peer : peers_) {
    asked_of_all = std::min(asked_of_all, peer.follower.rounds.asked());
  }
  const auto read = std::ranges::upper_bound(
      leadership_.confirming, asked_of_all, {}, &WaitingRead::round);
  if (read == leadership_.confirming.end()) return Time::Never();
  return std::max(now_, read->asked_at + leadership_.fallback_delay);
}

// The asker serves its reads only once it knows that their index is committed.
// A heartbeat can name only what the asker has acknowledged. An empty append
// also covers the entries that still wait for the asker's disk.
void Raft::TellReadIndexCommitted(const WaitingRead& read) {
  Peer* asker = FindPeer(read.from);
  if (asker == nullptr) return;
  const Progress& progress = asker->follower.progress;
  // The response to this heartbeat resumes replication after a lost connection.
  if (progress.state() != Progress::State::kReplicate) {
    return SendHeartbeat(asker);
  }
  const bool told = asker->follower.commit_told >= read.index;
  if (progress.match() >= read.index) {
    // On a slow link, a heartbeat overtakes the append that tells the index.
    constexpr size_t kPromptBytesMax = 4 << 10;
    if (!told || progress.window().bytes() > kPromptBytesMax) {
      SendHeartbeat(asker);
    }
  } else if (!told && progress.next() > read.index) {
    SendAppend(asker, /*with_entries=*/false);
  }
}

void Raft::ConfirmReads() {
  if (leadership_.confirming.empty()) return;
  const Round confirmed = RoundOfQuorum();
  const auto waiting = std::find_if(
      leadership_.confirming.begin(), leadership_.confirming.end(),
      [&](const WaitingRead& read) { return read.round > confirmed; });
  for (auto read = leadership_.confirming.begin(); read != waiting; ++read) {
    AnswerRead(*read);
  }
  leadership_.confirming.erase(leadership_.confirming.begin(), waiting);
}

void Raft::AnswerRead(const WaitingRead& read) {
  if (read.from == config_.self) {
    Emit(ReadReady{read.id, read.index});
  } else {
    if (behavior().tells_commits_early()) TellReadIndexCommitted(read);
    QueueSend(read.from, ReadIndexReply{.term = term_,
                                        .id = read.id,
                                        .boot = read.boot,
                                        .ok = true,
                                        .index = read.index});
  }
}

void Raft::RefuseRead(const WaitingRead& read) {
  if (read.from == config_.self) {
    Emit(ReadFailed{read.id});
  } else {
    QueueSend(read.from,
              ReadIndexReply{.term = term_, .id = read.id, .boot = read.boot});
  }
}

// Leadership is lost: nothing can confirm them any more.
void Raft::RefuseConfirmingReads() {
  for (const WaitingRead& read : leadership_.confirming) RefuseRead(read);
  leadership_.confirming.clear();
}

// A leader whose first entry does not commit (its followers answer heartbeats,
// but their disks stall) keeps its leadership; its reads are not kept for ever.
void Raft::ExpireAskedReads() {
  const auto waiting =
      std::find_if(asked_.begin(), asked_.end(), [&](const WaitingRead& read) {
        return now_ < read.asked_at + config_.election;
      });
  for (auto read = asked_.begin(); read != waiting; ++read) RefuseRead(*read);
  asked_.erase(asked_.begin(), waiting);
}

// Not the leader: own reads go to it, one request for all of the turn. What
// others forwarded here goes back to them; they know better whom to ask.
void Raft::ForwardReads() {
  ReadId newest;
  for (const WaitingRead& read : asked_) {
    if (read.from != config_.self || !leader_.valid()) {
      RefuseRead(read);
      continue;
    }
    newest = read.id;
    forwarded_.push_back({read.id, now_ + config_.election});
  }
  asked_.clear();
  if (newest == ReadId(0)) return;
  CHECK_NE(leader_, config_.self);
  QueueSend(leader_, ReadIndexRequest{
                         .term = term_, .id = newest, .boot = config_.boot});
}

// The answer to `id` holds for every older read of this life too: they all
// began before the request left.
void Raft::Handle(NodeId from, const ReadIndexReply& reply) {
  if (reply.term > term_) AdoptTerm(reply.term);
  if (reply.term < term_ || from != leader_) return;
  if (reply.boot != config_.boot) {  // an earlier life asked
    EmitProbe(ProbeId::kReadReplyOfEarlierLife);
    return;
  }
  const auto waiting = std::find_if(
      forwarded_.begin(), forwarded_.end(),
      [&](const ForwardedRead& read) { return read.id > reply.id; });
  for (auto read = forwarded_.begin(); read != waiting; ++read) {
    if (reply.ok) {
      Emit(ReadReady{read->id, reply.index});
    } else {
      Emit(ReadFailed{read->id});
    }
  }
  forwarded_.erase(forwarded_.begin(), waiting);
}

void Raft::FailForwardedReads() {
  for (const ForwardedRead& read : forwarded_) Emit(ReadFailed{read.id});
  forwarded_.clear();
}

void Raft::ExpireForwardedReads() {
  const auto waiting = std::find_if(
      forwarded_.begin(), forwarded_.end(),
      [&](const ForwardedRead& read) { return read.deadline > now_; });
  for (auto read = forwarded_.begin(); read != waiting; ++read) {
    EmitProbe(ProbeId::kForwardedReadExpired);
    Emit(ReadFailed{read->id});
  }
  forwarded_.erase(forwarded_.begin(), waiting);
}

}  // namespace raregistry::raft
