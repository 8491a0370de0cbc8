// Node: raft + sessions + registry + reads behind one pure door.
//
// A function of (state, event): no clock, thread, socket, file, entropy or
// global below it. Copyable, deeply (payload buffers are shared and
// immutable), so that a test can clone a cluster and let both copies run.
//
// Life of a command: ClientReceived -> validated -> collected -> one
// raregistry::raft::Propose a turn (at Flush) -> committed -> applied -> Reply.
// Life of a read: ClientReceived -> collected -> one
// raregistry::raft::ReadIndex a turn -> ReadReady
// -> applied up to its index -> Reply. Keep-alives are reads of one session.
#ifndef RAREGISTRY_REGISTRY_NODE_NODE_H_
#define RAREGISTRY_REGISTRY_NODE_NODE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "registry/node/access/access_control.h"
#include "registry/node/access/audit.h"
#include "registry/node/admission.h"
#include "registry/node/backups.h"
#include "registry/node/catch_up_log.h"
#include "registry/node/ended_lives.h"
#include "registry/node/leases.h"
#include "registry/node/links.h"
#include "registry/node/log_length.h"
#include "registry/node/lost_sessions.h"
#include "registry/node/memory_limits.h"
#include "registry/node/messages/message_service.h"
#include "registry/node/node_config.h"
#include "registry/node/node_io.h"
#include "registry/node/pending_load.h"
#include "registry/node/pending_reads.h"
#include "registry/node/read_backlog.h"
#include "registry/node/removal_log.h"
#include "registry/node/snapshot_taker.h"
#include "registry/node/state_comparison.h"
#include "registry/node/watch_service.h"
#include "registry/node/withholding.h"
#include "registry/protocol/members.h"
#include "registry/protocol/protocol.h"
#include "registry/state/state_machine.h"
#include "registry/watch/history.h"

namespace raregistry::registry {

// Requests that may wait for the end of a transfer; above it, `unavailable`.
inline constexpr size_t kWaitingTransfersMax = 64;
// Requests that may wait for a change of members, and for how many election
// timeouts: two entries are replicated, or a leader is lost.
inline constexpr size_t kWaitingChangesMax = 64;
inline constexpr int64_t kChangePatience = 10;

// The state of a snapshot, and the leases of its sessions.
struct LoadedState {
  explicit LoadedState(size_t leases_per_check);
  StateMachine state;
  Leases leases;
  uint64_t bytes = 0;  // of the snapshot that it comes from
};

// Requests that wait in a node; see raft::RaftLoad.
struct NodeLoad {
  size_t commands = 0;
  size_t reads = 0;  // keep-alives included
  // Whether some of them have their index applied, and the turn's budget would
  // allow to answer them; never so between two steps.
  bool reads_due = false;
  size_t transfers = 0;
  size_t changes = 0;  // of members
  bool operator==(const NodeLoad&) const = default;
};

// How much each container of a node holds between two turns, for checkers,
// which know what bounds each of them.
struct NodeSizes {
  size_t of_turn = 0;        // what is proposed, or asked for, at its end
  size_t counted_reads = 0;  // again, and not as load() counts them
  size_t asked_reads = 0;    // groups that wait for a read index
  size_t complete_soon = 0;  // read indexes that are not applied
  raft::Index complete_at;   // ... the last of them
  size_t lease_checks = 0;
  size_t leases_returning = 0;
  size_t leases_early = 0;
  size_t links = 0;
  size_t link_connections = 0;
  size_t links_waiting = 0;
  bool operator==(const NodeSizes&) const = default;
};

class Node {
 public:
  // `restored` is what storage gave back; nothing of its log is applied until
  // it is known to be committed. `loaded` is the state of restored.snapshot.
  Node(const NodeConfig& config, raft::Restored restored, raft::Time now);
  Node(const NodeConfig& config, raft::Restored restored, LoadedState loaded,
       raft::Time now);
  Node(const Node&) = default;
  Node& operator=(const Node&) = default;
  Node& operator=(Node&&) = default;
  // Defined in the source file, because they take seconds to compile.
  Node(Node&&) noexcept;
  ~Node();

  // Applies one event and appends what must happen next to *effects. The only
  // mutator. One turn of the host is: Tick, what arrived, Flush. Proposals and
  // read indexes leave at Flush, so a turn of any size costs one of each.
  void Step(const Event& event, Effects* effects);

  // When the host must begin a turn at the latest.
  raft::Time NextDeadline() const;

  // Whether this turn has the budget for one more request that is not a read or
  // a keep-alive, and whether a command of this size may enter the log soon.
  // Node::Step does not check these limits; Intake queues the excess requests.
  bool TakesRequests() const { return budget_.Has(Job::kCommands); }
  bool HasRoomFor(size_t command_bytes) const {
    if (snapshots_.taking() && OutrunsSnapshot(command_bytes)) return false;
    if (command_bytes > kLargeCommandBytes && now_ < large_command_at_) {
      return false;
    }
    return legacy_scheduling() ||
           load_.HasRoom(command_bytes, budget_.share(), backlog_.output_full(),
                         backlog_.reserve_open(),
                         config_.raft.limits.uncommitted_bytes);
  }
  // Whether a small command may enter the log although the links are full.
  bool LetsSmallCommandPass() const;

  // Observers, for status, checkers and tests.
  const raft::Raft& raft() const { return raft_; }
  raft::Behavior behavior() const { return config_.raft.behavior; }
  bool lease_only() const { return config_.lease_only; }
  const StateMachine& state() const { return state_; }
  const Leases& leases() const { return leases_; }
  const History& history() const { return watches_.history(); }
  const CatchUpLog& catch_up_log() const { return catch_up_log_; }
  size_t watchers() const { return watches_.size(); }
  const Limits& limits() const { return config_.limits; }
  Room room() const { return room_; }
  ClusterTime cluster_time() const { return messages_.clock().Read(now_); }
  NodeLoad load() const {
    return {.commands = batch_.size() + pending_.size(),
            .reads = reads_.size() + backlog_.size(),
            .reads_due = !reads_put_off_ && reads_.HasDue(state_.applied()),
            .transfers = transfers_.size(),
            .changes = changes_.size()};
  }
  NodeSizes sizes() const;
  // Members have different states and no majority agrees: as a leader it takes
  // no writes.
  bool states_disputed() const { return states_disputed_; }
  // Whether what comes over the connection is a sign of life of the session.
  bool MayRenew(ConnectionId connection, SessionId session) const;
  bool Allows(ConnectionId connection, const Need& need) const {
    return access_.Refusal(permissions(), connection, need).error == Error::kOk;
  }
  std::string AccountOf(ConnectionId connection) const {
    return access_.AccountOf(state_, connection);
  }
  // The least that a member has for the state, and its copy, as far as known.
  uint64_t least_memory() const { return memory_.least(); }
  // Proposals to end or mark sessions that the log had no room for, since the
  // boot.
  uint64_t expiries_refused() const { return counters_.expiries_refused; }
  uint64_t reads_received() const { return counters_.reads; }
  uint64_t watches_refused() const { return counters_.watches_refused; }
  uint64_t snapshots_abandoned() const { return counters_.snapshots_abandoned; }
  // Its state may be outdated, so the leader serves reads and watches better.
  bool IsStalledFollower() const {
    return !is_leader() && (raft_.stall() != raft::Stall::kNone || IsBehind());
  }
  // Whether this follower has paused applying entries, to save memory.
  bool WaitsForMemory() const;
  // Whether this leader spaces large commands, to keep the logs short.
  bool SlowsLargeCommands() const;
  // Whether a snapshot that is due waits for more useful work.
  bool DefersSnapshot() const;
  uint64_t memory() const { return config_.memory; }
  const TurnWork& last_turn() const { return budget_.last_turn(); }
  StatusReply Status() const;

  // What an operator may want to know, since the last call.
  std::vector<Audited> TakeAudited() { return access_.TakeAudited(); }
  LostSessions TakeLostSessions();

  // For checkpoints (registry/replica/checkpoint.cc), between two turns. False
  // while a snapshot is taken, while what an ended session held is freed, while
  // entries or changes wait for the next turn, and while entries are read back.
  bool CanBeSaved() const {
    return !snapshots_.taking().has_value() && !state_.snapshotting() &&
           !state_.freeing() && !history().busy() && !HasUnapplied() &&
           !raft_.NeedsEvictedEntries();
  }
  // Applies the log up to `through`, for a node that is to go on from there.
  void CatchUp(raft::Index through);
  // All that its future depends on, but for its options and the state.
  template <typename F>
  void EachField(F& f) {
    f(raft_, leases_, links_, now_, role_, term_, batch_, batch_payloads_,
      batch_news_, pending_, pending_first_, acknowledged_, reads_);
    watches_.EachField(f);
    f(transfer_asked_, transfers_, transfers_until_, change_asked_, changes_,
      applied_in_turn_, snapshots_, backups_, room_, memory_, early_,
      comparison_, states_disputed_, counters_, access_, mark_soon_, admission_,
      catch_up_log_, load_);
    messages_.EachField(f);
    f(backlog_, reads_put_off_, ended_lives_, removals_);
    if (f.layout() >= 3) f(behind_since_, large_command_at_);
  }

 private:
  // Stands for the node itself among the connections.
  static constexpr ConnectionId kSelf{};

  // One entry of this leader's own term that is not applied yet, and who waits
  // for it: a client's request, or kSelf (what the leader itself logs).
  struct PendingEntry {
    ConnectionId connection;
    uint64_t request = 0;
    Command command;               // what the entry holds, decoded
    PendingLoad::Share load = {};  // as estimated when the command arrived
  };
  using KeepAlive = PendingReads::KeepAlive;
  using WaitingRead = PendingReads::Read;
  struct WaitingTransfer {
    ConnectionId connection;  // kSelf: nobody waits for an answer
    uint64_t request = 0;
    raft::NodeId to;
  };
  struct WaitingChange {
    ConnectionId connection;
    uint64_t request = 0;
    raft::Term term;  // of the leader that began it
    raft::Index index;
    raft::Time until;
  };
  struct Counters {
    uint64_t commands = 0;          // received from clients
    uint64_t commands_refused = 0;  // invalid, not leader or overloaded
    uint64_t proposals = 0;         // raft::Propose inputs: batches
    uint64_t proposed = 0;          // entries in them
    uint64_t outcome_unknown = 0;   // replies
    uint64_t applied = 0;           // entries, no-ops included
    uint64_t reads = 0;             // received from clients
    uint64_t reads_failed = 0;      // keep-alives included
    uint64_t keep_alives = 0;       // received from clients
    // raft::ReadIndex inputs; each costs at most one confirmation round.
    uint64_t read_rounds = 0;
    uint64_t sessions_expired = 0;   // proposed to expire
    uint64_t sessions_closed = 0;    // their client's side closed the link
    uint64_t sessions_marked = 0;    // proposals to mark one as silent
    uint64_t sessions_back = 0;      // and to take the marks back
    uint64_t replies_forgotten = 0;  // sessions whose keep-alive did that
    uint64_t expiries_refused = 0;   // proposals of all that: the log was full
    uint64_t leaderships = 0;
    uint64_t transfers = 0;  // of leadership, begun
    uint64_t snapshots_taken = 0;
    uint64_t snapshots_failed = 0;
    uint64_t snapshots_installed = 0;
    uint64_t snapshots_unreadable = 0;   // reads that failed, or held no state
    uint64_t commands_without_room = 0;  // refused: the disk is full
    uint64_t watches = 0;                // requests for changes, from clients
    uint64_t watches_woken = 0;  // ... that waited until there were some
    uint64_t watches_refused = 0;      // too many wait
    uint64_t snapshots_abandoned = 0;  // their disk held up the log for long
    uint64_t anonymous = 0;      // requests of clients that showed nothing
    uint64_t denied = 0;         // requests, before the log or any answer
  };
  // A snapshot before its time, because it makes room.
  struct EarlySnapshot {
    uint64_t beyond = 0;    // so much log applied since the last one
    uint32_t wait = 0;      // so many further tries for room
    uint32_t patience = 1;  // wait so long after the next that fails
    bool due = false;
  };

  // node.cc: routing.
  void StepRaft(const raft::Input& input, Effects* effects);
  void Handle(raft::Output* output, Effects* effects);
  void OnRoleMoved(Effects* effects);
  void OnClient(const ClientReceived& event, Effects* effects);
  void OnFlush(Effects* effects);
  void FreeEnded();
  bool HasWorkLeft() const;
  bool HasUnapplied() const { return state_.applied() < raft_.commit(); }
  // Whether the next entry must wait for the snapshot, or for the disk.
  bool ApplyingWaits() const {
    return WaitsForSnapshot() ||
           raft_.FindEntry(state_.applied() + 1) == nullptr;
  }
  void AddNonzeroCounters(StatusReply* status) const;
  bool is_leader() const { return role_ == raft::Role::kLeader; }
  // It has left the cluster, or was not let in yet.
  bool IsOutside() const {
    return raft_.members().Find(config_.raft.self) == nullptr;
  }
  void Answer(ConnectionId connection, uint64_t request,
              decltype(ClientResponse::body)&& body, Effects* effects);
  Failure NotLeader() const;
  AccessControl::View permissions() const {
    return {raft_, state_, accounts_seen_};
  }
  bool IsFrontEnd(SessionId session) const {
    return behavior().counts_only_clients() && IsRelaySession(state_, session);
  }
  LeaderView leader_view() const;
  MessageService::Context MessageContext(Effects* effects);
  void SendClock(Effects* effects);

  // node_commands.cc: commands, from request to reply; expiry.
  void OnCommand(ConnectionId connection, uint64_t request,
                 const CommandRequest& body, Effects* effects);
  void ProposeBatch(Effects* effects);
  void OnProposed(const raft::Proposed& proposed);
  void OnProposalRefused(const raft::ProposalRefused& refused,
                         Effects* effects);
  void RefuseBatch(const Failure& failure, Effects* effects);
  void OnCommitted(raft::Index through, Effects* effects);
  void ApplyThrough(raft::Index through, Effects* effects);
  void ApplyEntry(const raft::Entry& entry, Effects* effects);
  std::optional<PendingEntry> TakePending(const raft::Entry& entry);
  void AbandonPending(Effects* effects);
  void TellLeases();

  // node_leases.cc: what the leader itself logs, and keep-alives.
  void ProposeNews();
  void ProposeOwn(Operation operation);
  // Whether it may end sessions whose clients are gone.
  bool ClosesSessions() const {
    return leases_.leading() && state_.version() >= CloseSessions::kSince &&
           !lease_only();
  }
  raft::Time KeepAliveRoundAt(const KeepAliveRequest& body) const;
  void OnKeepAlive(ConnectionId connection, uint64_t request,
                   const KeepAliveRequest& body, Effects* effects);
  void AnswerKeepAlive(const WaitingRead& read, const KeepAlive& keep_alive,
                       Effects* effects);

  // node_reads.cc: reads; keep-alives wait among them.
  void OnRead(ConnectionId connection, uint64_t request,
              const ReadRequest& body, Effects* effects);
  void Wait(WaitingRead&& read, Effects* effects);
  void RequestReadIndex(Effects* effects);
  void OnReadReady(const raft::ReadReady& ready, Effects* effects);
  void AnswerAppliedReads(Effects* effects);
  void FailRead(const WaitingRead& read, Effects* effects);
  void FailReads(const std::vector<WaitingRead>& reads, Effects* effects);
  void BeginBackup(const WaitingRead& read, Effects* effects);
  ReadReply ReadFor(const WaitingRead& read) const;
  bool IsFresh(const Freshness& asked, raft::Duration age,
               raft::Duration age_max = kAgeUnknown) const;
  bool HasRoomToWait(const WaitingRead& read) const;
  void Serve(WaitingRead&& read, Effects* effects);
  void Respond(const WaitingRead& read, Job job, Effects* effects);
  void RefuseRead(const WaitingRead& read, Effects* effects);

  // node_watches.cc: requests for changes.
  void OnChanges(ConnectionId connection, uint64_t request,
                 const Changes& asked, bool identities, Effects* effects);
  WatchService::Context WatchContext(Effects* effects);
  void FollowState();
  void FollowChanges();
  void AnswerWatchers(Effects* effects);
  void NoteLeader();

  // node_room.cc: a disk, or a memory, that is full.
  Room RoomOfQuorum() const;
  void ReportRoom(Effects* effects);
  void OnRoomTried(const RoomTried& tried, Effects* effects);
  MemoryLimits::Use memory_use() const {
    return {raft_.members(), state_.memory(), load_.record_growth()};
  }
  // What the state may still grow by on this node. Requests borrow it, because
  // each ends within a minute.
  uint64_t UnusedMemory() const;
  void FreeMemoryForSnapshot();
  void ReleaseLogTo(raft::Index newest, Effects* effects);
  bool EarlySnapshotIsDue() const;
  void OnSnapshotTried(bool failed);

  // node_transfer.cc: handing over leadership.
  void OnTransfer(ConnectionId connection, uint64_t request,
                  const TransferRequest& body, Effects* effects);
  void RequestTransfer(const WaitingTransfer& asked, Effects* effects);
  void OnTransferBegun(const raft::TransferBegun& begun);
  void OnTransferRefused(Effects* effects);
  bool MayStillTakeOver(raft::NodeId target) const;
  void AnswerTransfers(bool may_take_over, Effects* effects);

  // node_members.cc: members that come and go.
  void OnEnrollment(const raft::ChangeMembers& change, Effects* effects);
  void OnChangeMembers(ConnectionId connection, uint64_t request,
                       const ChangeMembersRequest& body, Effects* effects);
  void OnChangeBegun(const raft::ChangeBegun& begun);
  void OnChangeRefused(const raft::ChangeRefused& refused, Effects* effects);
  void AnswerChanges(Effects* effects);

  // node_log.cc: a Raft log that is long, or not applied.
  LogView log_view() const;
  bool LogIsFull() const { return IsLogFull(log_view()); }
  // The node then counts as short of disk space, which is the usual cause.
  bool CannotFreeLog() const { return snapshots_.failed() && LogIsFull(); }
  bool IsBehind() const;
  raft::LogUse EndTurnOfLog(Effects* effects);
  void SpaceLargeCommand(size_t bytes);
  bool Withholds(const raft::Message& message) const;
  raft::Time NextHandOver() const;
  void HandOverIfLogIsFull(Effects* effects);

  // node_snapshots.cc: taking snapshots, and going on from one.
  void GoOnWithSnapshot(Effects* effects);
  // Whether so many old copies wait for the disk that the state must not
  // change.
  bool WaitsForSnapshot() const {
    return !legacy_scheduling() &&
           state_.snapshot_backlog() > config_.limits.snapshot_copy_bytes;
  }
  bool OutrunsSnapshot(size_t command_bytes) const;
  // Never() unless all new commands wait for the snapshot now.
  raft::Time SnapshotHoldEnd() const;
  bool SnapshotDelaysNewLeader() const;
  bool SnapshotIsSuperseded() const;
  void OnStoreSnapshot(raft::StoreSnapshot* store, Effects* effects);
  void BeginSnapshotIfDue(Effects* effects);
  void OnSnapshotWritten(const SnapshotWritten& written, Effects* effects);
  void OnSnapshotRead(const raft::SnapshotRead& read, Effects* effects);
  void SnapshotUnreadable();
  void OnStateReceived(const StateReceived& received, Effects* effects);
  void OnSnapshotInstalled(const raft::SnapshotInstalled& installed,
                           Effects* effects);

  // node_comparison.cc: whether the others have the same state.
  void MarkState();
  void OnStateMarks(const StateMarksReceived& received, Effects* effects);
  void TellStateMarks(Effects* effects);
  void CompareStates(Effects* effects);

  // legacy_scheduling.cc: only to imitate releases before 1.5.
  bool legacy_scheduling() const { return !behavior().budgets_turns(); }
  void LegacyFreeEnded(uint64_t applied);

  NodeConfig config_;
  raft::Raft raft_;
  StateMachine state_;
  Leases leases_;
  Links links_;
  EndedLives ended_lives_{behavior()};
  RemovalLog removals_;
  raft::Time now_;
  TurnBudget budget_ = behavior().budgets_turns()
                           ? TurnBudget(config_.limits.work_per_turn)
                           : TurnBudget::Unlimited();
  // As of the last step of raft_; what pending_ and leases_ belong to.
  raft::Role role_;
  raft::Term term_;

  // Commands of this turn, in order of arrival; proposed at Flush.
  std::vector<PendingEntry> batch_;
  std::vector<raft::Bytes> batch_payloads_;
  LeaseNews batch_news_;  // of leases, in the batch
  bool batch_changes_accounts_ = false;  // not in `accounts_seen_` yet
  // pending_[i] waits for the entry at pending_first_ + i. Only while leading,
  // and only entries of the term led.
  std::deque<PendingEntry> pending_;
  raft::Index pending_first_;
  PendingLoad load_;  // of batch_ and pending_
  // By keep-alives of this turn, and there is something to forget.
  std::vector<Acknowledgement> acknowledged_;

  AccessControl access_;
  Admission admission_{config_};
  LostSessions lost_sessions_;
  PendingReads reads_;
  bool reads_put_off_ = false;  // some are due, and wait for the next turn
  ReadBacklog backlog_;
  MessageService messages_;

  WatchService watches_{config_.limits, behavior()};
  // The last change of accounts in the log while it is not applied yet
  // (pending_permissions.h); afterwards the last one that watchers have seen.
  Revision accounts_seen_;

  WaitingTransfer transfer_asked_;  // while raft_ is asked
  std::vector<WaitingTransfer> transfers_;
  raft::Time transfers_until_;  // then nobody waits any longer

  WaitingChange change_asked_;  // while raft_ is asked
  std::vector<WaitingChange> changes_;

  uint64_t applied_in_turn_ = 0;  // entries, for LegacyFreeEnded
  SnapshotTaker snapshots_;
  Withholding withholding_;
  // When applying first had to wait, unless the node has caught up since.
  raft::Time behind_since_ = raft::Time::Never();
  raft::Time large_command_at_;  // the earliest; see SlowsLargeCommands
  raft::Time hand_over_at_;  // the earliest attempt during this snapshot
  Backups backups_;
  std::shared_ptr<LoadedState> offered_;  // while raft_ is told of it
  CatchUpLog catch_up_log_{
      behavior().keeps_log_for_catch_up() ? config_.limits.catch_up_bytes : 0};

  Room room_ = Room::kEnough;
  MemoryLimits memory_;
  EarlySnapshot early_;
  StateComparison comparison_;
  bool mark_soon_ = false;  // as a leader, wherever the state stands
  bool states_disputed_ = false;

  Counters counters_;
  raft::Outputs outputs_;  // scratch of StepRaft, empty between steps
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_NODE_H_
