// Elections: who may lead. Pre-vote (thesis 9.6), votes (3.4), check-quorum
// (6.2) and leader stickiness (4.2.3).
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "raft/base/check.h"
#include "raft/base/limits.h"
#include "raft/parts/jitter.h"
#include "raft/parts/quorum.h"
#include "raft/raft.h"

namespace raregistry::raft {
namespace {

// Traces of earlier releases have elections that ignore distance.
constexpr Version kDistanceVersion{6};

}  // namespace

// At the end of a turn, when all that arrived in it is read: a heartbeat of the
// leader, or another candidate's request, puts this node's campaign off. A busy
// node reads them late:
//   n1, the leader, dies; n2 asks for a pre-vote, and so for n3's
//   n3 applies a part of its log meanwhile, and its own time to stand comes
//   if n3 stood before it reads the request, each would have one vote of two
void Raft::StandIfDue() {
  if (role_ == Role::kLeader) return;
  if (now_ < std::min(election_deadline_, early_deadline_)) return;
  if (StoresVote()) return ResetElectionTimer();
  if (may_campaign_) {
    StartPreVote();
    return;
  }
  // No voter in its own view: it forgets the silent leader and goes on
  // listening.
  BecomeFollower(term_, kNobody);
  ResetElectionTimer();
}

// Asks whether a real election could be won, without a new term: a node that
// was cut off does not come back with a term that unseats a working leader.
void Raft::StartPreVote() {
  campaign_ = now_ < early_deadline_ ? Campaign::kSilence
              : closed_hint_         ? Campaign::kClosed
                                     : Campaign::kAgain;
  if (closed_hint_ && early_deadline_ <= now_) {
    EmitProbe(ProbeId::kPeerClosedElection);
  }
  if (role_ == Role::kCandidate) EmitProbe(ProbeId::kElectionTimedOut);
  BecomeFollower(term_, kNobody);
  role_ = Role::kPreCandidate;
  ++attempt_;
  ++campaigns_;
  pre_vote_at_ = now_;
  ResetElectionTimer();
  RequestVotes({.term = term_ + 1, .pre_vote = true});
}

void Raft::StartElection(bool transfer) {
  if (transfer) campaign_ = Campaign::kOrdered;
  if (attempt_ > 1 && !transfer) EmitProbe(ProbeId::kPreVoteWonLater);
  BecomeFollower(term_ + 1, kNobody);
  role_ = Role::kCandidate;
  vote_ = config_.self;
  undecided_until_ = now_ + config_.election;
  ResetElectionTimer();
  election_open_ = tracks_health();
  for (Peer& peer : peers_) peer.voted = false;
  RequestVotes({.term = term_, .transfer = transfer});
}

// An election needs two syncs in a row: the candidate's and then a voter's. If
// they counted toward the timeout, slow disks would never elect a leader. So a
// node waits while it stores its vote, and then allows for the others' syncs.
bool Raft::StoresVote() const {
  return tracks_health() && !leader_.valid() && vote_.valid() &&
         !HardStateDurable();
}

// The other node may have to finish an earlier sync first.
void Raft::OnVoteStored() {
  const Time stored_by_all = now_ + TimeOfSyncs(2);
  undecided_until_ = stored_by_all + config_.election;
  election_deadline_ =
      stored_by_all + ElectionTimeout(config_.seed, config_.self, term_,
                                      attempt_, config_.election);
}

// A vote has arrived after the timeout, because the voter's disk is slower than
// this node's. The votes are still valid: a pre-vote changes neither the term,
// the vote nor the log. The next tick counts them.
void Raft::ResumeElection() {
  election_resumed_ = true;
  role_ = Role::kCandidate;
  for (Peer& peer : peers_) {
    peer.ballot = peer.voted ? Ballot::kGranted : Ballot::kSilent;
  }
  undecided_until_ = now_ + config_.election;
  ResetElectionTimer();
}

void Raft::RequestVotes(const VoteRequest& request) {
  for (Peer& peer : peers_) {
    peer.ballot = Ballot::kSilent;  // those of an earlier campaign are void
    QueueSend(peer.id, VoteRequest{.term = request.term,
                                   .pre_vote = request.pre_vote,
                                   .last_index = log_.last_index(),
                                   .last_term = log_.last_term(),
                                   .transfer = request.transfer});
  }
  CountVotes();
}

// After a slow sync, a candidate waits long for its votes, and refuses other
// candidates meanwhile. A lost request must not waste that time:
//   n2 is down; n1 needs a second to store its vote, while n3 restarts
//   n3 is back, but n1 would allow two more seconds for n3's sync
void Raft::RepeatVoteRequest(NodeId to) {
  if (!behavior().repeats_vote_requests() || role_ != Role::kCandidate) return;
  // The first request has not left yet.
  if (!HardStateDurable()) return;
  const Peer* peer = FindPeer(to);
  if (peer == nullptr || peer->ballot != Ballot::kSilent) return;
  QueueSend(to, VoteRequest{.term = term_,
                            .last_index = log_.last_index(),
                            .last_term = log_.last_term(),
                            .transfer = campaign_ == Campaign::kOrdered});
}

VoteResult Raft::CountVotesOf(Half half) const {
  std::array<Ballot, kVotersMax> ballots;
  size_t count = 0;
  // Our own vote counts once a crash cannot take it back. A pre-vote promises
  // nothing, so nothing of it is stored.
  if (half == Half::kBefore ? votes_before_ : votes_after_) {
    ballots[count++] = role_ == Role::kPreCandidate || HardStateDurable()
                           ? Ballot::kGranted
                           : Ballot::kSilent;
  }
  for (const Peer& peer : peers_) {
    if (peer.in(half) == Standing::kVoter) ballots[count++] = peer.ballot;
  }
  return CountBallots(std::span(ballots.data(), count));
}

// In a joint phase both halves must agree (thesis 4.3). To count their union
// would let the old voters elect one leader and the new ones another:
//   {n1 n2 n3} -> {n3 n4 n5}: three of five are n1 n2 and n3, who do not know
//   of the change yet, and elect n1 alone; and n3 n4 n5, who know its end.
void Raft::CountVotes() {
  VoteResult result = CountVotesOf(Half::kAfter);
  if (joint_) result = std::max(result, CountVotesOf(Half::kBefore));
  switch (result) {
    case VoteResult::kPending:
      if (AllAnswered()) TryAgainSoon();
      return;
    case VoteResult::kLost:
      if (role_ == Role::kCandidate) EmitProbe(ProbeId::kElectionLost);
      BecomeFollower(term_, kNobody);
      TryAgainSoon();
      return;
    case VoteResult::kWon:
      role_ == Role::kPreCandidate ? StartElection() : BecomeLeader();
      return;
  }
}

// Every voter has answered this campaign, or has no connection to this node.
bool Raft::AllAnswered() const {
  return std::all_of(peers_.begin(), peers_.end(), [](const Peer& peer) {
    const bool votes =
        peer.before == Standing::kVoter || peer.after == Standing::kVoter;
    return !votes || peer.gone || peer.ballot != Ballot::kSilent;
  });
}

// Whether those with a connection could elect this node.
bool Raft::MajorityThere(Half half) const {
  size_t voters = half == Half::kBefore ? votes_before_ : votes_after_;
  size_t there = voters;
  for (const Peer& peer : peers_) {
    if (peer.in(half) != Standing::kVoter) continue;
    ++voters;
    there += !peer.gone;
  }
  return there >= MajorityOf(voters);
}

// The campaign ended without a winner. Another one soon can win, where to wait
// for the election timeout only lengthens the time without a leader:
//   n1, the leader of three, dies; n2 and n3 stand in the same moment, and each
//   has its own vote and the other's refusal
// Or n2 asks before n3 has seen that n1 is dead, and n3, whose log is shorter,
// stands when it sees it. Pre-votes change no term, so it is safe at any time
// to ask once more.
void Raft::TryAgainSoon() {
  if (!may_campaign_ || !MajorityThere(Half::kAfter)) return;
  if (joint_ && !MajorityThere(Half::kBefore)) return;
  CampaignAt(AppliedAt() + Retry());
}

Duration Raft::Retry() const {
  return RetryTimeout(config_.seed, config_.self, term_, attempt_, campaigns_,
                      round_trip_);
}

// Sooner than the election timer says.
void Raft::CampaignAt(Time soon) {
  early_deadline_ = std::min(early_deadline_, soon);
}

// When this node will have applied its log, roughly. It stands no earlier, so
// that a member with less to apply is elected first:
//   n3 was restarted, and has all of the log, but has applied nothing
//   n1, the leader, dies; if n3 leads, clients wait until n3 has applied it
// But n3 does stand in the end: it may be the only one with all that is
// committed.
Time Raft::AppliedAt() const {
  return now_ + ApplyTime(log_.last_index() - commit_);
}

void Raft::BecomeFollower(Term term, NodeId leader) {
  CHECK_GE(term, term_);
  const bool was_leader = role_ == Role::kLeader;
  const bool news = term != term_ || leader != leader_;
  if (news) election_open_ = false;
  if (term > term_) {
    term_ = term;
    vote_ = kNobody;
    vote_restored_ = false;
    attempt_ = 0;
    hard_state_dirty_ = true;
  }
  role_ = Role::kFollower;
  leader_ = leader;
  // Otherwise the timer runs on. Only a grant and a live leader put it off: a
  // node that cannot win, but starts elections, must not keep down those that
  // can.
  if (was_leader) LoseLeadership();
  if (news) FailForwardedReads();
}

void Raft::LoseLeadership() {
  if (!CommittedInTerm()) EmitProbe(ProbeId::kDeposedBeforeTermCommit);
  if (log_.stable() < log_.last_index()) {
    EmitProbe(ProbeId::kDeposedWhilePersisting);
  }
  if (!leadership_.confirming.empty()) EmitProbe(ProbeId::kDeposedWithReads);
  RefuseConfirmingReads();
  leadership_.commit_notice_due = Time::Never();
  EndTransfer();
  leadership_.leaving = false;
  for (Peer& peer : peers_) peer.follower.read_back = {};
  ResetElectionTimer();
}

void Raft::AdoptTerm(Term term) { BecomeFollower(term, kNobody); }

void Raft::BecomeLeader() {
  CHECK(role_ == Role::kCandidate);
  CHECK_EQ(vote_, config_.self);
  CHECK(HardStateDurable());
  role_ = Role::kLeader;
  leader_ = config_.self;
  campaigns_ = 0;
  round_trip_ = Duration(0);
  election_open_ = false;
  health_.lag = {};
  leadership_ = Leadership(log_, commit_, now_, config_.heartbeat);
  for (Peer& peer : peers_) peer.follower = NewFollower();
  // Entries of earlier terms commit only below one of our own (thesis 3.6.2),
  // and reads wait for it (6.4): do not wait for a client to write it.
  AppendOwn(EntryKind::kNoop, Bytes());
  for (const NodeId id : std::exchange(health_.reported, {})) {
    if (Peer* peer = FindPeer(id)) peer->follower.stalled = true;
  }
}

// Of whom this node knows nothing yet: it may well have the whole log.
Follower Raft::NewFollower() const {
  return {.progress = Progress(log_.last_index() + 1, config_.limits),
          .heard_at = now_};
}

// A message of a leader of `term`, which is not below ours.
void Raft::HearLeader(Term term, NodeId leader) {
  if (term == term_) {
    // Election safety: two leaders of one term mean that some vote was
    // counted or forgotten wrongly. Nothing after that can be trusted.
    CHECK(role_ != Role::kLeader);
    CHECK(!leader_.valid() || leader_ == leader);
  }
  if (term == term_ && role_ != Role::kFollower) {
    EmitProbe(ProbeId::kCandidateFellBack);
  }
  if (term > term_ || role_ != Role::kFollower || leader_ != leader) {
    BecomeFollower(term, leader);
  }
  sticky_until_ = now_ + config_.election;
  campaigns_ = 0;
  round_trip_ = Duration(0);
  ResetElectionTimer();
}

void Raft::ResetElectionTimer() {
  closed_hint_ = false;
  early_deadline_ = Time::Never();
  election_deadline_ = now_ + ElectionTimeout(config_.seed, config_.self, term_,
                                              attempt_, config_.election);
  // A node with space should be elected first.
  if (IsLowOnSpace())
    election_deadline_ = election_deadline_ + config_.election;
}

// Whether this node refuses to help `candidate` because it knows a leader that
// lives (thesis 4.2.3): a node that hears nobody, or was removed, must not
// unseat it. A leader is sticky until check-quorum ends it. The leader that
// asks itself has stepped down.
bool Raft::Sticky(NodeId candidate) const {
  if (role_ == Role::kLeader) return true;
  return leader_.valid() && leader_ != candidate && now_ < sticky_until_;
}

void Raft::Handle(NodeId from, const VoteRequest& request) {
  if (request.pre_vote) {
    HandlePreVoteRequest(from, request);
    return;
  }
  // While sticky, a higher term is not adopted either. If the candidate is
  // ahead of us for good, it says so when our leader next reaches it. But a
  // leader that hands over wants to be unseated (thesis 4.2.3). The mark opens
  // this door only: term, vote and log are judged as ever, and no read relies
  // on the door, since each is confirmed by a quorum (raft_read.cc). If reads
  // ever trust a lease, a leader must give it up before it sends TimeoutNow.
  const bool sticky = !request.transfer && Sticky(from);
  if (request.term < term_ || (request.term > term_ && sticky)) {
    QueueSend(from, VoteReply{.term = term_});
    return;
  }
  if (request.term > term_) AdoptTerm(request.term);
  if (vote_restored_) EmitProbe(ProbeId::kVoteOfEarlierLife);
  const bool free = vote_ == from || (!vote_.valid() && !leader_.valid());
  const bool complete =
      log_.AtLeastAsCompleteAs(request.last_index, request.last_term);
  if (free && !complete) EmitProbe(ProbeId::kVoteRefusedStaleLog);
  const bool granted = free && complete;
  if (granted) {
    CHECK(role_ != Role::kLeader);
    CHECK(role_ != Role::kCandidate);
    if (request.last_index < log_.last_index()) {
      EmitProbe(ProbeId::kVoteGrantedShorterLog);
    }
    if (vote_ != from) {
      vote_ = from;
      hard_state_dirty_ = true;
    }
    role_ = Role::kFollower;
    ResetElectionTimer();
    undecided_until_ = now_ + config_.election;
  }
  QueueSend(from, VoteReply{.term = term_, .granted = granted});
}

// Whether another node than `candidate` may be about to lead: this node, or the
// one that it voted for. A pre-vote for `candidate` would let it begin the next
// term and depose the new leader at once. Where votes take long to get to the
// disk, that goes on for ever:
//   n3 stands in term 18; n2 votes for it, and n1 refuses: its log is longer
//   n1 asks both for a pre-vote, and stands in term 19 as n3 begins to lead
// This node waits for an election timeout at most, and not for a candidate whose
// connection has closed.
bool Raft::AwaitsOther(NodeId candidate) {
  if (leader_.valid() || vote_ == candidate) return false;
  if (now_ >= undecided_until_ && !StoresVote()) return false;
  if (vote_ == config_.self) {
    return role_ == Role::kCandidate && !AllAnswered();
  }
  const Peer* favourite = FindPeer(vote_);
  return favourite != nullptr && !favourite->gone;
}

// Distant followers all notice a dead leader before any of them hears from
// another, and would split the vote. Each hears the others' requests before its
// own responses, so all but one can withdraw. A node does so only once, because
// the rival may be unable to win.
bool Raft::YieldsTo(NodeId rival, const VoteRequest& request) const {
  const bool same_log = request.last_index == log_.last_index() &&
                        request.last_term == log_.last_term();
  return config_.versions.understands >= kDistanceVersion &&
         role_ == Role::kPreCandidate && campaigns_ == 1 &&
         (!same_log || rival.slot < config_.self.slot);
}

// Changes neither term nor vote, whatever is asked; and is answered in every
// role: pre-candidates that do not answer each other alternate for ever.
void Raft::HandlePreVoteRequest(NodeId from, const VoteRequest& request) {
  const bool sticky = Sticky(from);
  if (sticky) EmitProbe(ProbeId::kPreVoteRefusedSticky);
  const bool complete =
      log_.AtLeastAsCompleteAs(request.last_index, request.last_term);
  const bool granted =
      !sticky && request.term > term_ && complete && !AwaitsOther(from);
  // It is about to ask for the vote itself, as soon as its own is on the disk,
  // and if it does not win, it asks again. Only what is early is put off: who
  // asks again and again, and cannot win, must not keep down those that can.
  if (granted) early_deadline_ = Time::Never();
  if (granted && YieldsTo(from, request)) BecomeFollower(term_, kNobody);
  // It needs another's vote, and there may be no other:
  //   n3 was restarted, and has much to apply, but also an entry that n2 lacks
  //   n1, the leader, dies; n2 asks, and only n3 can win
  if (!sticky && !complete && may_campaign_ && role_ == Role::kFollower) {
    CampaignAt(now_ + Retry());
  }
  // A refusal carries our own term. Without it this cluster elects nobody:
  //   n1: term 8, short log   n2: term 5, long log   n3, the leader, dies
  //   n1 asks for 9: n2 refuses, its log is longer
  //   n2 asks for 6: n1 refuses, 6 is past. n2 must learn 8 to ask for 9.
  QueueSend(from, VoteReply{.term = granted ? request.term : term_,
                            .pre_vote = true,
                            .granted = granted});
  if (!granted) RepeatVoteRequest(from);
}

void Raft::Handle(NodeId from, const VoteReply& reply) {
  const bool granted_pre_vote = reply.pre_vote && reply.granted;
  if (reply.term > term_ && !granted_pre_vote) {
    const bool stood =
        role_ == Role::kPreCandidate || role_ == Role::kCandidate;
    AdoptTerm(reply.term);
    // Who refused may be behind in everything but the term.
    if (stood) TryAgainSoon();
    return;
  }
  Peer* peer = FindPeer(from);
  if (peer != nullptr && election_open_ && reply.granted && !reply.pre_vote &&
      reply.term == term_ && !std::exchange(peer->voted, true) &&
      role_ != Role::kCandidate && may_campaign_) {
    return ResumeElection();
  }
  bool counts;
  if (reply.pre_vote) {
    // A refusal may come from any lower term.
    counts = role_ == Role::kPreCandidate &&
             (!reply.granted || reply.term == term_ + 1);
  } else {
    counts = role_ == Role::kCandidate && reply.term == term_;
    if (reply.granted && reply.term < term_) {
      EmitProbe(ProbeId::kVoteReplyTooLate);
    }
  }
  if (!counts || peer == nullptr) return;
  if (reply.pre_vote && config_.versions.understands >= kDistanceVersion) {
    round_trip_ = now_ - pre_vote_at_;
  }
  // A grant is not taken back by a refusal that was delayed or doubled.
  if (reply.granted) {
    peer->ballot = Ballot::kGranted;
  } else if (peer->ballot == Ballot::kSilent) {
    peer->ballot = Ballot::kRefused;
  }
  CountVotes();
}

// A closed connection is what a dead leader looks like first. The hint costs
// nothing if it is wrong: it starts a pre-vote, which the others refuse as long
// as they hear the leader.
void Raft::LeaderConnectionClosed() {
  sticky_until_ = now_;
  // There are two connections, one each way; the second changes nothing.
  if (!may_campaign_ || closed_hint_) return;
  closed_hint_ = true;
  CampaignAt(AppliedAt() + (IsLowOnSpace() ? config_.heartbeat : Duration(0)) +
             ClosedTimeout(config_.seed, config_.self, term_, attempt_));
}

// A leader that a majority does not answer cannot commit, and another may lead
// already: it steps down, so that clients look elsewhere and its own messages,
// which may still arrive, stop holding the followers back.
void Raft::CheckQuorum() {
  if (now_ < QuorumHeardAt() + config_.election) return;
  EmitProbe(ProbeId::kLeaderSteppedDownByQuorum);
  BecomeFollower(term_, kNobody);
}

}  // namespace raregistry::raft
