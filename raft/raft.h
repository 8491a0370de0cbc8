// Raft: the consensus state machine. Pure: a function of (state, input), with
// no clock, thread, socket, file, global or entropy. Copyable, deeply (payload
// buffers are shared and immutable).
//
// What is here: elections with pre-vote, check-quorum and leader stickiness;
// pipelined replication with bounded windows; commit by counting entries of
// the leader's own term; ReadIndex batched per confirmation round; outputs
// ordered by the core itself; transfer of leadership; snapshots, sent in pieces
// (what takes, stores and reads them is the layer above); members that come and
// go, by way of learners and a joint phase (membership.h).
//
// State that only a leader has is in leadership.h; messages that wait for the
// disk are in outbox.h.
//
// README.md lists the files of this class.
#ifndef RAREGISTRY_RAFT_RAFT_H_
#define RAREGISTRY_RAFT_RAFT_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/behavior.h"
#include "raft/base/limits.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "raft/io/membership.h"
#include "raft/io/raft_io.h"
#include "raft/parts/health.h"
#include "raft/parts/leadership.h"
#include "raft/parts/log.h"
#include "raft/parts/outbox.h"
#include "raft/parts/quorum.h"

namespace raregistry::raft {

struct Config {
  NodeId self;
  // In force before the first entry that changes them. Not joint. Empty at a
  // node that was never a first member: it only follows until the log names the
  // members.
  Membership members;
  Duration heartbeat = Millis(50);
  Duration election = Millis(300);  // timeouts are drawn from [T, 2T)
  uint64_t seed = 0;  // for election jitter; the same seed may serve all nodes
  uint64_t boot = 0;  // differs in every life of this node
  Limits limits;
  Versions versions;    // of this node
  bool founded = true;  // see the input of that name
  Behavior behavior;
};

// What storage has read at boot. `log` is contiguous from behind `base`, up to
// which a snapshot covers everything ({0, 0}: there is none). `snapshot` is the
// newest one that is durable, at the base or, where some log was kept, behind
// it; within the log. `members` were in force there; nullopt: those of Config.
struct Restored {
  Term term;
  NodeId vote;
  std::vector<Entry> log;
  EntryId base;
  EntryId snapshot;
  std::optional<Membership> members;
  Version version = kFirstVersion;  // in force there
  // Set if the log is too long for the memory. `log` then needs only the
  // entries that are no commands.
  std::optional<Log> long_log;
};

// Another member, as this node sees it.
struct Peer {
  NodeId id;
  // In the configuration in force; kNone in both halves: it is leaving.
  Standing before = Standing::kNone;
  Standing after = Standing::kNone;
  std::string contact;              // see Member
  Ballot ballot = Ballot::kSilent;  // in this node's current campaign
  bool voted = false;               // for this node, in its last real election
  // A connection with it closed, and it has neither spoken nor come back since.
  bool gone = false;
  Follower follower;  // used by a leader only

  Standing in(Half half) const {
    return half == Half::kBefore ? before : after;
  }
};

// What a node keeps until something else happens. Each of these is bounded, and
// becomes 0 when nothing happens any more.
struct RaftLoad {
  size_t messages = 0;  // that wait for the disk
  size_t persists = 0;  // under way to it
  size_t reads = 0;     // own ones and those of followers
  size_t reads_forwarded = 0;
  // Of a leader's log: entries that are not committed, or not durable here.
  uint64_t uncommitted_bytes = 0;
  bool operator==(const RaftLoad&) const = default;
};

// The contract of inputs and outputs is in raft_io.h.
class Raft {
 public:
  // A node starts as a follower with what was stored, and with the snapshot's
  // index as commit index: it learns what else is committed from a leader, or
  // by becoming one.
  Raft(const Config& config, Restored restored, Time now);

  // Applies one input and appends what must happen next. The only mutator.
  // Messages and the Persist leave on Flush (messages that waited for the disk:
  // on PersistDone); everything else leaves at once.
  void Step(const Input& input, Outputs* outputs);

  // When the host must Step(Tick) next at the latest; Time::Never() is
  // possible (the leader of a single voter has nothing to wait for).
  Time NextDeadline() const;

  // Observers, for the layer above, status and tests.
  Role role() const { return role_; }
  Term term() const { return term_; }
  NodeId vote() const { return vote_; }
  // Why this node stands for election, or why it did so last.
  Campaign campaign() const { return campaign_; }
  NodeId leader() const { return leader_; }  // kNobody when unknown
  Index commit() const { return commit_; }
  // Known to be committed; commit() follows, a step a turn.
  Index committable() const { return committable_; }
  Index last_index() const { return log_.last_index(); }
  // The log begins behind it.
  EntryId base() const { return log_.base(); }
  // The entries between base() and this index are only on the disk.
  Index evicted() const { return log_.evicted(); }
  // The number of entries up to evicted() that later ticks will free.
  size_t compacted_in_memory() const { return log_.compacted_in_memory(); }
  // The newest snapshot that is durable here.
  EntryId snapshot() const { return snapshot_; }
  // Requires evicted() < index <= last_index(). Valid until the next Step.
  const Entry& entry(Index index) const { return log_.at(index); }
  // Like entry(), but also finds what was read back for applying. Null if the
  // entry is not in memory.
  const Entry* FindEntry(Index index) const {
    if (index > log_.last_index()) return nullptr;
    return FindFor(read_back_, index);
  }
  // An estimate of the EntryBytes in (after, through].
  uint64_t BytesBetween(Index after, Index through) const {
    return log_.sizes().Between(after, through);
  }
  // Whether a checkpoint would need an evicted entry.
  bool NeedsEvictedEntries() const;
  // See Log.
  bool KnowsTermAt(Index index) const { return log_.KnowsTermAt(index); }
  Term TermAt(Index index) const { return log_.TermAt(index); }
  // The own log is known to be durable up to here.
  Index stable_index() const { return log_.stable(); }
  const Config& config() const { return config_; }
  // The other members of the cluster, in order of id: those in force, and those
  // that a change removes that is not committed yet. Replication state is used
  // at a leader only.
  const std::vector<Peer>& peers() const { return peers_; }
  // In force: the newest of the log, committed or not (thesis 4.1).
  const Membership& members() const { return configured_.back().members; }
  // The entry that names them; 0 or a snapshot's index if that is no entry.
  Index members_index() const { return configured_.back().index; }
  // In force at commit(): what a snapshot of that state has to name.
  const Membership& committed_members() const {
    return members_index() <= commit_ ? members() : configured_.front().members;
  }
  // False while commit() is behind the log's last two, after a restart: then
  // committed_members() names later ones.
  bool KnowsCommittedMembers() const {
    return configured_.front().index <= commit_;
  }
  // What a member must understand to follow this log: the newest version that
  // an entry in it sets, committed or not, or the snapshot before it.
  Version needs() const { return set_versions_.back().version; }
  // The members that keep the cluster version below what this leader
  // understands, each with the versions that it named; 0 if the member has not
  // answered. Empty until an entry of this leader's term is committed.
  std::vector<VersionHeld> version_held() const;
  // Whether the host must not send `message` to a member whose hello names
  // `versions`, because that member is too old for the log.
  bool Withheld(const Message& message, Versions versions) const;
  // A change is under way: not committed, or in its joint phase.
  bool changing() const { return joint_ || members_index() > commit_; }
  // Whether this node may stand for election: it votes, or does so until a
  // change is committed (thesis 4.2.2).
  bool may_campaign() const { return may_campaign_; }
  RaftLoad load() const;
  size_t reads_forwarded() const { return forwarded_.size(); }
  // The node that a leader is handing over to; kNobody when it is not.
  NodeId transfer_to() const { return leadership_.transfer.to; }
  // When a leader with peers sends its next regular heartbeats.
  Time heartbeat_due() const { return leadership_.heartbeat_due; }
  Stall stall() const;
  // The members that do not help to commit, as far as this node knows.
  std::vector<NodeId> StalledMembers() const;
  // This leader is low on disk space, and a majority of the voters is not.
  bool HandsOverForSpace() const;
  // Whether this node leads, and every majority that responds has a voter under
  // one of these pressures.
  bool QuorumIsUnder(Pressure pressures) const;
  // How much longer to wait for something that needs `count` syncs in a row.
  Duration TimeOfSyncs(int64_t count) const;
  // This leader's round trip to one of peers(), measured at least once a
  // second. It grows while a response is overdue. nullopt: this node does not
  // lead, has no sample yet, or has lost its connection to the peer.
  std::optional<Duration> RoundTripTo(const Peer& peer) const;

  // For checkpoints (registry/replica/checkpoint.cc): all that a node's future
  // depends on, but for its options and for the committed log, which `f` must
  // not read into a node that has more.
  template <typename F>
  void EachField(F& f) {
    f(commit_);
    std::vector<Entry> open;
    if (!F::kReads) {
      const Index after = std::max(commit_, log_.evicted());
      open = log_.Copy(after + 1, log_.last_index() - after);
    }
    f(open);
    if constexpr (F::kReads) {
      for (Entry& entry : open) {
        if (!f.Require(entry.index == log_.last_index() + 1 &&
                       entry.term >= log_.last_term())) {
          return;
        }
        log_.Append(std::move(entry));
      }
    }
    f(config_.members, config_.founded, configured_, joint_, votes_before_,
      votes_after_, promotable_, may_campaign_, set_versions_, now_, term_,
      vote_, log_, snapshot_, hard_state_dirty_, vote_restored_,
      hard_state_token_, issued_, persisted_, disk_, outbox_, role_, leader_,
      announced_, committable_, commit_limit_, peers_, pre_vote_at_,
      round_trip_, election_deadline_, early_deadline_, sticky_until_,
      undecided_until_, attempt_, campaigns_, campaign_, closed_hint_,
      leadership_, last_read_, asked_, forwarded_, health_, election_open_,
      election_resumed_);
    if (f.layout() >= 3) f(use_);
  }

 private:
  struct ForwardedRead {
    ReadId id;
    Time deadline;
  };
  struct Announced {
    Role role = Role::kFollower;
    Term term;
    NodeId leader;
    bool operator==(const Announced&) const = default;
  };

  // One configuration of the log, from `index` on.
  struct Configured {
    Index index;
    Membership members;
  };

  // The cluster version of the log, from `index` on.
  struct SetVersion {
    Index index;
    Version version;
  };

  // What tells whether the own disk hangs; see HandOverIfDiskHangs.
  struct DiskWatch {
    Time due;       // until then it should finish a Persist
    Index log_end;  // the log's, when `due` was set: it was given no more
    // This node hands over because of it no sooner, also if it leads again.
    Time hand_over_at;
  };

  struct Health {
    SyncTimer sync;
    LagTimer lag;
    bool full = false;
    // Until when this node reports low space; Never() while it is low.
    std::optional<Time> low_until;
    std::vector<NodeId> reported;  // the stalled members, by the leader
  };

  // --- inputs: in raft.cc, or in the file of their subject
  void On(const Tick& tick);
  void On(const Receive& receive);
  void On(const PersistDone& done);
  void On(const Propose& propose);
  void On(const ReadIndex& read);
  void On(const PeerClosed& closed);
  void On(const PeerOpened& opened);
  void On(const PeerUnenrolled& found);
  void On(const Flush& flush);
  void On(const TransferLeadership& transfer);
  void On(const ChangeMembers& change);
  void On(const Founded& founded);
  void On(const DiskSpace& space);
  void On(const SnapshotTaken& taken);
  void On(const SnapshotRead& read);
  void On(const SnapshotStored& stored);
  void On(const SnapshotReceived& received);
  void On(const EntriesRead& read);

  // --- raft.cc: effects
  template <typename T>
  void Emit(T output) {
    outputs_->emplace_back(std::move(output));
  }
  void EmitProbe(ProbeId id);
  void QueueSend(NodeId to, Message message, PersistToken needs = {});
  void QueueAck(NodeId to, const AppendReply& reply);
  PersistToken HardStateToken() const;
  bool HardStateDurable() const { return HardStateToken() <= persisted_; }
  void EmitPersist();
  void WatchDisk();
  void AnnounceRole();
  Peer* FindPeer(NodeId id);

  // --- raft_election.cc
  void StandIfDue();
  void StartPreVote();
  void StartElection(bool transfer = false);
  void RequestVotes(const VoteRequest& request);
  void RepeatVoteRequest(NodeId to);
  void CountVotes();
  bool StoresVote() const;
  void OnVoteStored();
  void ResumeElection();
  VoteResult CountVotesOf(Half half) const;
  void BecomeFollower(Term term, NodeId leader);
  void LoseLeadership();
  void BecomeLeader();
  Follower NewFollower() const;
  void AdoptTerm(Term term);
  void HearLeader(Term term, NodeId leader);
  void ResetElectionTimer();
  bool Sticky(NodeId candidate) const;
  bool AwaitsOther(NodeId candidate);
  bool YieldsTo(NodeId rival, const VoteRequest& request) const;
  void Handle(NodeId from, const VoteRequest& request);
  void HandlePreVoteRequest(NodeId from, const VoteRequest& request);
  void Handle(NodeId from, const VoteReply& reply);
  void LeaderConnectionClosed();
  void CampaignAt(Time soon);
  void TryAgainSoon();
  Duration Retry() const;
  Time AppliedAt() const;
  bool AllAnswered() const;
  bool MajorityThere(Half half) const;
  void CheckQuorum();

  // --- raft_replication.cc
  void Handle(NodeId from, const AppendRequest& request);
  void Handle(NodeId from, const AppendReply& reply);
  void Handle(NodeId from, const Heartbeat& heartbeat);
  void Handle(NodeId from, const HeartbeatReply& reply);
  void RefuseAppend(NodeId from, const AppendRequest& request);
  void AppendFromLeader(const AppendRequest& request);
  Peer* PeerReplied(NodeId from, Term term, Round round);
  void PeerHas(Peer* peer, Index match);
  void AppendOwn(EntryKind kind, Bytes payload);
  void SettleBacklog();
  void AdvanceCommit();
  void CommitTo(Index index);
  void TickLeader();
  void SendHeartbeat(Peer* peer);
  Index LastFor(const Peer& peer) const;
  Index GoalOfLearners() const;
  void SendAppends(Peer* peer);
  void SendAppend(Peer* peer, bool with_entries);
  void TellCommit();
  void PlanCommitNotice();

  // --- raft_cache.cc
  const Entry* FindFor(const ReadBack& reader, Index index) const {
    return index > log_.evicted() ? &log_.at(index) : reader.Find(index);
  }
  void Evict();
  void ReadBackToApply();
  void ReadBackToSend(Peer* peer);
  void AskToRead(NodeId reader, Index after, Index through);
  void OnReadFailed(ReadBack* reader, Index first);

  // --- raft_transfer.cc
  void Handle(NodeId from, const TimeoutNow& order);
  NodeId BestTarget() const;
  void HandOverIfDiskHangs();
  void HandOverIfLowOnSpace();
  void HandOverIfBehind(const Peer& peer, Index applied);
  void OrderTarget();
  void EndTransfer();
  bool transferring() const { return leadership_.transfer.to.valid(); }

  // --- raft_health.cc
  bool tracks_health() const {
    return config_.versions.understands >= kHealthVersion;
  }
  bool IsLowOnSpace() const { return health_.low_until == Time::Never(); }
  Time SyncOverdueAt() const;
  Heartbeat WithHealth(const Peer& to, Heartbeat heartbeat) const;
  HeartbeatReply ReplyTo(const Heartbeat& heartbeat);
  HeartbeatReply HealthReport(Round round) const;
  void NoteUse(const LogUse& use);
  bool IsHealthy(const Peer& peer) const;

  // --- raft_members.cc
  void ConfigureAt(Index index, const std::optional<Membership>& members);
  void Configure(const Entry& entry);
  void Unconfigure(Index from);
  void RebuildPeers();
  void SettleMembers();
  void LeaveCluster();
  void BeginTransfer(NodeId to);
  void PromoteLearners();
  bool KeepsUp(const Follower& learner) const;
  // A disk that has no more of the log than `durable`.
  bool StandsStill(Index durable) const {
    return durable < leadership_.long_committed.index();
  }
  std::optional<RefusalReason> ReasonAgainst(const Membership& next) const;
  void AppendMembers(const Membership& next);
  // It has answered this leader within an election timeout.
  bool Answers(const Follower& follower) const {
    return follower.answered && now_ < follower.heard_at + config_.election;
  }
  bool SoleVoter() const;
  Index MatchOfQuorum() const;
  Round RoundOfQuorum() const;
  Round RoundAskedOfQuorum() const;
  bool IsQuorumWith(const Peer& peer) const;
  Time QuorumHeardAt() const;
  template <typename T, typename Of>
  T ReachedByQuorum(T own, Of of) const;

  // --- raft_version.cc
  bool Counts(const Receive& receive) const;
  void NoteVersion(const Entry& entry);
  void ForgetVersions(Index from);
  Version VersionOfAll() const;
  void RaiseVersion();

  // --- raft_snapshot.cc
  void Compact(Index through);
  void NeedSnapshot(Peer* peer);
  void SendSnapshot(Peer* peer);
  void Handle(NodeId from, const SnapshotRequest& request);
  void Handle(NodeId from, const SnapshotReply& reply);
  void Install(const SnapshotReceived& received);

  // --- raft_read.cc
  void Handle(NodeId from, const ReadIndexRequest& request);
  void Handle(NodeId from, const ReadIndexReply& reply);
  void FlushReads();
  void AnswerReadsConfirmedByAsker();
  void StartReadRound();
  void AskFastestQuorum();
  void AskRemainingPeers();
  Time ReadFallbackAt() const;
  void TellReadIndexCommitted(const WaitingRead& read);
  void ForwardReads();
  void ConfirmReads();
  void AnswerRead(const WaitingRead& read);
  void RefuseRead(const WaitingRead& read);
  void RefuseConfirmingReads();
  void ExpireAskedReads();
  void FailForwardedReads();
  void ExpireForwardedReads();
  Behavior behavior() const { return config_.behavior; }
  bool CommittedInTerm() const { return commit_ >= leadership_.first_entry; }

  Config config_;
  // The configuration that is known to be committed, and those behind it in the
  // log: a change, or a joint phase and its end. Never empty.
  std::vector<Configured> configured_;
  // Of the last one:
  bool joint_ = false;
  bool votes_before_ = false;
  bool votes_after_ = false;
  bool promotable_ = false;  // some learner is to become a voter
  bool may_campaign_ = false;
  // Of the snapshot, and of each entry behind it that sets one. Never empty.
  std::vector<SetVersion> set_versions_;
  Time now_;
  Outputs* outputs_ = nullptr;  // only while inside Step

  // Hard state, and what of it is durable.
  Term term_;
  NodeId vote_;
  Log log_;
  EntryId snapshot_;  // the newest durable one; never before the log's base
  bool hard_state_dirty_ = false;  // differs from the last Persist
  bool vote_restored_;             // the vote was cast in an earlier life
  PersistToken hard_state_token_;  // the last Persist that changed it
  PersistToken issued_;            // the last Persist
  PersistToken persisted_;         // durable up to here
  DiskWatch disk_;
  Health health_;
  Outbox outbox_;
  LogUse use_;          // as of the last Flush
  ReadBack read_back_;  // committed entries, for the owner to apply

  Role role_ = Role::kFollower;
  NodeId leader_;
  Announced announced_;  // by the last RoleChanged
  Index commit_;
  Index committable_;   // known to be committed; commit_ follows in steps
  Index commit_limit_;  // as far as it may follow in this turn
  std::vector<Peer> peers_;

  // Followers and candidates.
  Time election_deadline_;
  Time early_deadline_ = Time::Never();  // a reason to stand before that
  Time sticky_until_;       // no votes for others while before this
  Time undecided_until_;    // until then, the candidate voted for may win
  Time pre_vote_at_;        // when the last pre-vote began
  Duration round_trip_ = Duration(0);  // of that pre-vote; 0 under a leader
  uint32_t attempt_ = 0;    // campaigns in this term, for jitter
  uint32_t campaigns_ = 0;  // since there was a leader
  Campaign campaign_ = Campaign::kNone;  // the last one
  bool closed_hint_ = false;             // the leader's connection closed since
  // This node has stood in term_ since its start, and knows of no winner.
  bool election_open_ = false;
  bool election_resumed_ = false;  // since the last tick

  // Used while this node leads; afterwards the values of the last leadership
  // stay, and are not read. LoseLeadership ends what others see of it.
  Leadership leadership_;

  // Reads.
  ReadId last_read_;                      // newest id given by the host
  std::vector<WaitingRead> asked_;        // no round begun, not forwarded yet
  std::vector<ForwardedRead> forwarded_;  // ids rise

  friend struct StateHash;  // for tools/model_check
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_RAFT_H_
