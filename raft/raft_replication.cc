// Replication: the leader brings every log to its own, and counts.
#include <algorithm>
#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "raft/base/limits.h"
#include "raft/raft.h"

namespace raregistry::raft {

// ------------------------------------------------------------- follower

void Raft::Handle(NodeId from, const AppendRequest& request) {
  if (request.term < term_) {
    EmitProbe(ProbeId::kAppendTooLate);
    RefuseAppend(from, request);  // tells the sender that it is deposed
    return;
  }
  HearLeader(request.term, from);
  if (!log_.Holds(request.prev_index, request.prev_term)) {
    // What is committed here, every later leader has (thesis 3.6).
    CHECK_GT(request.prev_index, commit_);
    RefuseAppend(from, request);
    return;
  }
  AppendFromLeader(request);
  // Only what this request covers is known to equal the leader's log: an old
  // tail of our own may stand behind it, which must neither be committed nor
  // acknowledged.
  const Index match = request.prev_index + request.entries.size();
  CommitTo(std::min(request.commit, match));
  const bool tells = config_.versions.understands > kFirstVersion;
  QueueAck(from, AppendReply{.term = term_,
                             .accepted = true,
                             .match = match,
                             .round = request.round,
                             .applied = tells ? commit_ : Index(0)});
}

// The hint is the newest place at or before prev that may agree: the entry
// there is not newer than the leader's prev. Each round skips a whole term.
void Raft::RefuseAppend(NodeId from, const AppendRequest& request) {
  const Index hint = log_.LastAtMost(request.prev_index, request.prev_term);
  const bool current = request.term == term_;
  QueueSend(from, AppendReply{.term = term_,
                              .match = request.prev_index,
                              .hint_index = hint,
                              .hint_term = log_.TermAt(hint),
                              .round = current ? request.round : Round(0)});
}

// Takes over what is missing. Entries that are here stay untouched: a request
// that was delayed or doubled may be shorter than the log, and removing what
// follows would remove acknowledged entries.
void Raft::AppendFromLeader(const AppendRequest& request) {
  const std::vector<Entry>& entries = request.entries;
  size_t known = 0;
  while (known < entries.size() &&
         log_.Holds(request.prev_index + known + 1, entries[known].term)) {
    ++known;
  }
  if (known == entries.size()) {
    if (known > 0) EmitProbe(ProbeId::kAppendKnown);
    return;
  }
  CHECK_LE(entries.back().term, term_);
  const Index from = request.prev_index + known + 1;
  if (from <= log_.last_index()) {
    // The leader of a term has every committed entry, so it conflicts with
    // none.
    CHECK_GT(from, committable_);
    EmitProbe(ProbeId::kTruncatedSuffix);
    if (log_.last_index() > from) EmitProbe(ProbeId::kTruncatedTwoOrMore);
    if (log_.persisting(from)) EmitProbe(ProbeId::kTruncatedWhilePersisting);
    log_.TruncateFrom(from);
    Unconfigure(from);
    ForgetVersions(from);
  }
  for (; known < entries.size(); ++known) {
    log_.Append(entries[known]);
    Configure(entries[known]);
    NoteVersion(entries[known]);
  }
}

void Raft::Handle(NodeId from, const Heartbeat& heartbeat) {
  if (heartbeat.term < term_) {
    QueueSend(from, HeartbeatReply{.term = term_});
    return;
  }
  HearLeader(heartbeat.term, from);
  // The leader bounds it by what we acknowledged to it in this term. If that is
  // not here, the disk has lost it after it was synced, in this life or before
  // it: others count on a copy that is gone. Not a CHECK, because the disk
  // failed and not this program. The term also tells the loss of entries that
  // had replaced others, if those are back now:
  //   n2 [1:1, 2:1] hears n1, the leader of t2: 2:1 goes, 2:2 is synced, acked
  //   the power fails, the disk has lost that sync: n2 is back with 2:1
  //   n1, with 2:2 on n1 and n2: heartbeat, commit 2
  if (!log_.Holds(heartbeat.commit, heartbeat.commit_term)) {
    Emit(Halt{heartbeat.commit, heartbeat.commit_term});
    return;
  }
  if (heartbeat.commit > commit_) EmitProbe(ProbeId::kCommitByHeartbeat);
  CommitTo(heartbeat.commit);
  QueueSend(from, ReplyTo(heartbeat));
}

// --------------------------------------------------------------- leader

void Raft::On(const Propose& propose) {
  CHECK(!propose.payloads.empty());
  if (role_ != Role::kLeader) {
    Emit(ProposalRefused{RefusalReason::kNotLeader});
    return;
  }
  // Otherwise the target may never catch up with a log that grows (thesis
  // 3.10).
  if (transferring()) {
    Emit(ProposalRefused{RefusalReason::kTransferring});
    return;
  }
  uint64_t bytes = 0;
  for (const Bytes& payload : propose.payloads) {
    CHECK_LE(payload.size(), kEntryBytesMax);
    bytes += payload.size() + kEntryOverheadBytes;
  }
  // A single proposal always passes an empty pipeline, however large.
  const uint64_t backlog = leadership_.backlog.bytes();
  if (backlog > 0 && backlog + bytes > config_.limits.uncommitted_bytes) {
    Emit(ProposalRefused{RefusalReason::kOverloaded});
    return;
  }
  Emit(Proposed{.first = log_.last_index() + 1,
                .count = propose.payloads.size(),
                .term = term_});
  for (const Bytes& payload : propose.payloads) {
    AppendOwn(EntryKind::kCommand, payload);
  }
}

void Raft::AppendOwn(EntryKind kind, Bytes payload) {
  Entry entry{.index = log_.last_index() + 1,
              .term = term_,
              .kind = kind,
              .payload = std::move(payload)};
  leadership_.backlog.Add(entry);
  log_.Append(std::move(entry));
  if (kind == EntryKind::kConfig) Configure(log_.at(log_.last_index()));
  if (kind == EntryKind::kVersion) NoteVersion(log_.at(log_.last_index()));
}

// The member that replied to this leader in its term; nullptr if there is
// nothing to learn from the reply.
Peer* Raft::PeerReplied(NodeId from, Term term, Round round) {
  const bool leads = role_ == Role::kLeader;
  if (leads && term > term_) EmitProbe(ProbeId::kDeposedByReply);
  if (leads && term < term_) EmitProbe(ProbeId::kAckTooLate);
  if (term > term_) AdoptTerm(term);
  if (role_ != Role::kLeader || term < term_) return nullptr;
  Peer* peer = FindPeer(from);
  if (peer == nullptr) return nullptr;
  Follower& follower = peer->follower;
  follower.heard_at = now_;
  follower.answered = true;
  if (!leadership_.confirming.empty() &&
      round < leadership_.confirming.front().round) {
    EmitProbe(ProbeId::kStaleRoundIgnored);
  }
  if (round > follower.confirmed_round && round <= leadership_.newest_round) {
    follower.confirmed_round = round;
    ConfirmReads();
  }
  return peer;
}

void Raft::Handle(NodeId from, const AppendReply& reply) {
  Peer* peer = PeerReplied(from, reply.term, reply.round);
  if (peer == nullptr) return;
  if (!reply.accepted) {
    Progress& progress = peer->follower.progress;
    const Index guess = log_.LastAtMost(reply.hint_index, reply.hint_term);
    // A compaction moves the probe. If the leader compacts more than once per
    // round trip, no rejection ever matches the current probe.
    const bool lacks_compacted_entry =
        behavior().heeds_outdated_probes() &&
        progress.state() == Progress::State::kProbe &&
        reply.match > progress.match() && reply.match < log_.base().index &&
        progress.next() == log_.base().index + 1;
    if (lacks_compacted_entry) {
      NeedSnapshot(peer);
    } else if (!progress.Refused(reply.match, guess)) {
      EmitProbe(ProbeId::kRefusalTooLate);
    } else if (progress.next() <= log_.base().index) {
      NeedSnapshot(peer);
    }
    return;
  }
  PeerHas(peer, reply.match);
  HandOverIfBehind(*peer, reply.applied);
}

// It has said that everything up to `match` is durable there.
void Raft::PeerHas(Peer* peer, Index match) {
  // Ignore acknowledgements beyond the leader's log.
  if (match > log_.last_index()) return;
  Progress& progress = peer->follower.progress;
  const bool news = progress.Accepted(match);
  // The next entry is gone. (A late answer may say less than the follower has;
  // then it needs no snapshot and says so when it is offered one.)
  if (progress.state() == Progress::State::kReplicate &&
      progress.next() <= log_.base().index) {
    NeedSnapshot(peer);
  }
  if (peer->after == Standing::kLearner) {
    peer->follower.catch_up.Reached(progress.match(), GoalOfLearners(), now_,
                                    config_.election + TimeOfSyncs(4).value());
  }
  if (!news) return;
  AdvanceCommit();
  PlanCommitNotice();
}

void Raft::Handle(NodeId from, const HeartbeatReply& reply) {
  Peer* peer = PeerReplied(from, reply.term, reply.round);
  if (peer == nullptr) return;
  peer->follower.rounds.OnReply(reply.round, now_);
  // Regular heartbeats repair lost appends, so a read during a write need not
  // cost an empty append. A round trip of 0 may mean that the clock has
  // stopped, and then there are no regular heartbeats.
  if (!behavior().repairs_with_heartbeats() ||
      RoundTripTo(*peer).value_or(Duration(0)) == Duration(0) ||
      peer->follower.progress.state() != Progress::State::kReplicate) {
    peer->follower.progress.AskAgain();
  }
  peer->follower.has_space = !reply.low_on_space;
  peer->follower.stalled = reply.stalled;
  peer->follower.pressure = reply.pressure;
}

void Raft::AdvanceCommit() {
  const Index reached = MatchOfQuorum();
  if (reached <= commit_) return;
  // [thesis 3.6.2] Only entries of our own term commit by counting; those
  // below commit with them. Otherwise:
  //   n1 leads t2 and brings (3,t2) to n2; n5 leads t3, keeps (3,t3) to itself
  //   n1 leads t4, brings (3,t2) to n3 and counts it on 3 of 5: "committed"
  //   n5 leads t5 by the votes of n2, n3, n4, whose last term is 2, and
  //   overwrites index 3.
  if (log_.TermAt(reached) != term_) {
    EmitProbe(ProbeId::kCommitWaitedForOwnTerm);
    return;
  }
  // Thesis 10.2.1: a majority of followers is a majority.
  if (reached > log_.stable()) EmitProbe(ProbeId::kCommittedBeforeOwnPersist);
  CommitTo(reached);
  PlanCommitNotice();
}

// Never moves back: a leader's knowledge may be older than ours.
void Raft::CommitTo(Index index) {
  committable_ = std::max(committable_, index);
  CHECK_LE(committable_, log_.last_index());
  // Not all at once. After a restart of all members:
  //   n1 leads, and commits a million entries; it applies them for a second
  //   n2, who hears nothing, leads, and does the same; then n3
  // And not one step for each message, of which a turn can bring a hundred:
  //   n3 is back and applies its log; n1, the leader, dies; n2 asks for votes
  //   n3 reads that when it has taken a step for each append of n1 before it
  const Index next =
      std::max(std::min(committable_, commit_limit_), snapshot_.index);
  if (next <= commit_) return;
  commit_ = next;
  if (role_ == Role::kLeader) SettleBacklog();
  Emit(Committed{commit_});
}

// What is committed and durable here makes room for proposals. Committed alone
// is not enough: the followers may go on without this disk, and what waits for
// it would grow until the memory ends.
void Raft::SettleBacklog() {
  leadership_.backlog.Settle(log_, std::min(commit_, log_.stable()));
}

void Raft::TickLeader() {
  CheckQuorum();
  if (role_ != Role::kLeader) return;
  // The target does not take over: clients must not wait for it any longer.
  if (transferring() && now_ >= leadership_.transfer.deadline) EndTransfer();
  HandOverIfDiskHangs();
  HandOverIfLowOnSpace();
  ExpireAskedReads();
  leadership_.long_committed.Sample(commit_, now_, config_.election);
  if (now_ >= leadership_.heartbeat_due) {
    leadership_.heartbeat_due = now_ + config_.heartbeat;
    const bool measures =
        behavior().asks_fastest_quorum() && now_ >= leadership_.measurement_due;
    if (measures) leadership_.measurement_due = now_ + kRoundTripInterval;
    // Its echo says that the pieces sent before it are through.
    if (measures ||
        std::any_of(peers_.begin(), peers_.end(), [](const Peer& peer) {
          return peer.follower.needs_snapshot();
        })) {
      ++leadership_.newest_round;
    }
    for (Peer& peer : peers_) {
      SendHeartbeat(&peer);
      Progress& progress = peer.follower.progress;
      progress.AskAgain();
      // A follower of release 1.8 that withholds its acknowledgments has a
      // reserve for a membership change, but must first get to see the change.
      if (behavior().limits_log_memory() && Answers(peer.follower) &&
          progress.next() > commit_ && progress.next() <= members_index()) {
        progress.MakeRoom();
      }
    }
    leadership_.transfer.ordered = false;  // what was lost is said again
  }
  if (now_ >= leadership_.commit_notice_due) TellCommit();
}

void Raft::SendHeartbeat(Peer* peer) {
  Follower& follower = peer->follower;
  // Without the term it would prove nothing: what a follower holds of what is
  // before the log's beginning is told by the snapshot that it gets.
  Index commit = std::min(follower.progress.match(), commit_);
  if (!log_.KnowsTermAt(commit)) commit = Index(0);
  follower.commit_told = std::max(follower.commit_told, commit);
  follower.rounds.OnHeartbeat(leadership_.newest_round, now_);
  QueueSend(peer->id, WithHealth(*peer, {.term = term_,
                                         .commit = commit,
                                         .commit_term = log_.TermAt(commit),
                                         .round = leadership_.newest_round}));
}

void Raft::PlanCommitNotice() {
  Time& due = leadership_.commit_notice_due;
  if (due == Time::Never()) {
    due = now_ + Duration(config_.heartbeat.value() / 16);
  }
}

// The commit index travels with the next append. When none is under way for a
// while, a heartbeat brings it, long before the regular one: a follower's
// watchers should not wait for that. While appends flow this sends nothing: a
// message for every commit to every follower would be a third of all traffic.
void Raft::TellCommit() {
  leadership_.commit_notice_due = Time::Never();
  for (Peer& peer : peers_) {
    const Follower& follower = peer.follower;
    // Its answer plans the next notice, but may wait for a slow disk.
    if (follower.progress.waiting()) {
      if (behavior().tells_commits_early() &&
          follower.progress.next() == commit_ + 1 &&
          follower.progress.state() == Progress::State::kReplicate &&
          follower.commit_told < commit_) {
        SendAppend(&peer, /*with_entries=*/false);
      }
      continue;
    }
    if (follower.commit_told < std::min(follower.progress.match(), commit_)) {
      SendHeartbeat(&peer);
    }
  }
}

// A learner gets what is committed: as long as it may not stand for election,
// it must not have the best log of all who are left (member_learner_ahead.txt).
//   n2 leads, and its first entry reaches the learner n4 alone; n2 dies
//   n4, about to become a voter, refuses n1 and n3 and may not stand itself
Index Raft::LastFor(const Peer& peer) const {
  const bool learns =
      peer.before == Standing::kLearner && peer.after == Standing::kLearner;
  return learns ? commit_ : log_.last_index();
}

// A learner cannot reach the end of the log while a write waits there.
Index Raft::GoalOfLearners() const {
  return behavior().measures_learners_by_commit() ? commit_ : last_index();
}

void Raft::SendAppends(Peer* peer) {
  const Index last = LastFor(*peer);
  Progress& progress = peer->follower.progress;
  if (peer->follower.needs_snapshot()) SendSnapshot(peer);
  while (progress.may_carry() && progress.next() <= last &&
         FindFor(peer->follower.read_back, progress.next()) != nullptr) {
    SendAppend(peer, /*with_entries=*/true);
  }
  ReadBackToSend(peer);
  if (progress.must_ask()) {
    if (progress.waiting()) EmitProbe(ProbeId::kAskedAgain);
    SendAppend(peer, /*with_entries=*/false);
  }
  const bool stopped = progress.window_full() && progress.next() <= last;
  if (stopped && !peer->follower.held_back) EmitProbe(ProbeId::kWindowFull);
  peer->follower.held_back = stopped;
}

void Raft::SendAppend(Peer* peer, bool with_entries) {
  Follower& follower = peer->follower;
  const Index first = follower.progress.next();
  size_t count = 0;
  size_t bytes = 0;
  if (with_entries) {
    const size_t available = std::min<size_t>(LastFor(*peer) - first + 1,
                                              config_.limits.append_entries);
    for (; count < available; ++count) {
      const Entry* entry = FindFor(follower.read_back, first + count);
      if (entry == nullptr) break;
      const size_t more = EntryBytes(*entry);
      if (count > 0 && bytes + more > config_.limits.append_bytes) break;
      bytes += more;
    }
  }
  std::vector<Entry> entries;
  entries.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    entries.push_back(*FindFor(follower.read_back, first + i));
  }
  const Index prev = first - 1;
  const Index last = prev + count;
  follower.commit_told =
      std::max(follower.commit_told, std::min(commit_, last));
  follower.progress.Sent(last, bytes);
  QueueSend(peer->id, AppendRequest{.term = term_,
                                    .prev_index = prev,
                                    .prev_term = log_.TermAt(prev),
                                    .commit = commit_,
                                    .round = leadership_.newest_round,
                                    .entries = std::move(entries)});
}

}  // namespace raregistry::raft
