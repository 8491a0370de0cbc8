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

#include "raft/base/fields.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "registry/node/audit.h"
#include "registry/node/catch_up_log.h"
#include "registry/node/leases.h"
#include "registry/node/links.h"
#include "registry/node/lost_sessions.h"
#include "registry/node/node_io.h"
#include "registry/node/state_comparison.h"
#include "registry/protocol/members.h"
#include "registry/protocol/protocol.h"
#include "registry/state/state_machine.h"
#include "registry/watch/history.h"
#include "registry/watch/watchers.h"

namespace raregistry::registry {

// Requests that may wait for the end of a transfer; above it, `unavailable`.
inline constexpr size_t kWaitingTransfersMax = 64;
// Requests that may wait for a change of members, and for how many election
// timeouts: two entries are replicated, or a leader is lost.
inline constexpr size_t kWaitingChangesMax = 64;
inline constexpr int64_t kChangePatience = 10;
// Requests that may wait for a read index at once; above it, `unavailable`.
inline constexpr size_t kWaitingReadsMax = 1 << 16;
// The same of those that wait for a change.
inline constexpr size_t kWatchersMax = 1 << 16;

// Bytes of log, as raft::EntryBytes counts, that are applied between two
// snapshots: as many as the last snapshot had, but from kSnapshotSoonestBytes
// to twice kSnapshotEveryBytes. So a node that is restarted has little to apply
// before it can lead, and the disk writes no more for snapshots than for the
// log. The disk keeps the log between the last two, for a snapshot that is
// found damaged; the memory keeps less (kept_log.h).
//
// A cluster that fills up would take a snapshot after each doubling of its
// state; of those below 32 MiB each is out of date before it has saved a start
// more than a fraction of a second.
inline constexpr uint64_t kSnapshotEveryBytes = 64 << 20;
inline constexpr uint64_t kSnapshotSoonestBytes = 32 << 20;
// What of a snapshot is taken at once: a fifth of a millisecond, which whoever
// wants something in the meantime has to wait.
inline constexpr uint64_t kSnapshotSliceBytes = 16 << 10;
// A snapshot that falls behind the log takes slices of up to so many times that
// size: see Node::SliceBytes.
inline constexpr uint64_t kSliceGrowthMax = 12;
static_assert(kSliceGrowthMax * kSnapshotSliceBytes +
                  raft::kSnapshotSliceOverheadBytes <=
              raft::kSnapshotPieceBytesMax);
// After each slice a pause of so many times as long as it took, to begin with:
// see Node::SlicePause.
inline constexpr int64_t kSlicePauseMax = 8;

// A snapshot that cannot be read makes a node take another one at once. If that
// does not help, the next one waits so many election timeouts, then twice as
// long each time, up to the other.
inline constexpr int64_t kRetakePauseMin = 10;
inline constexpr int64_t kRetakePauseMax = 2'000;  // ten minutes, as it ships

// What ended sessions held is freed in each turn: so many registrations, and
// one more for each entry that the turn has applied, so that it never grows
// without end. A fifth of a millisecond.
inline constexpr uint64_t kFreedPerTurn = 256;

// How much of a node's bounds is used; see raft::Limits, which are beside
// these.
struct Limits {
  static constexpr std::string_view kName = "Limits";
  uint64_t waiting_reads = kWaitingReadsMax;
  uint64_t leases_per_check = kLeasesPerCheckMax;
  uint64_t snapshot_bytes = kSnapshotEveryBytes;
  uint64_t snapshot_soonest_bytes = kSnapshotSoonestBytes;
  uint64_t snapshot_slice_bytes = kSnapshotSliceBytes;
  // Of slices that go to a follower together; one goes always.
  uint64_t snapshot_message_bytes = raft::kSnapshotPieceBytesMax;
  uint64_t freed_per_turn = kFreedPerTurn;
  uint64_t watchers = kWatchersMax;
  uint64_t history_changes = kHistoryChanges;
  uint64_t history_drops = kRegistriesMax;
  uint64_t changes_bytes = kLookupBytesMax;  // of an answer; one goes always
  // Of each account (node_quotas.cc); 0: any number.
  uint64_t requests_per_second = 0;
  uint64_t sessions_per_account = 0;
  uint64_t history_bytes = kHistoryBytes;
  uint64_t catch_up_bytes = kCatchUpBytesMax;  // see CatchUpLog

  constexpr bool valid() const {
    const auto in = [](uint64_t limit, uint64_t most) {
      return limit >= 1 && limit <= most;
    };
    return in(waiting_reads, kWaitingReadsMax) &&
           in(leases_per_check, kLeasesPerCheckMax) &&
           in(snapshot_bytes, kSnapshotEveryBytes) &&
           in(snapshot_soonest_bytes, kSnapshotEveryBytes) &&
           in(snapshot_slice_bytes, kSnapshotSliceBytes) &&
           in(snapshot_message_bytes, raft::kSnapshotPieceBytesMax) &&
           in(freed_per_turn, UINT64_MAX) && in(watchers, kWatchersMax) &&
           in(history_changes, kHistoryChanges) &&
           in(history_drops, kRegistriesMax) &&
           in(changes_bytes, kLookupBytesMax) &&
           in(history_bytes, kHistoryBytes) &&
           catch_up_bytes <= kCatchUpBytesMax;
  }
  bool operator==(const Limits&) const = default;
  RAREGISTRY_FIELDS(waiting_reads, leases_per_check, snapshot_bytes,
                    snapshot_soonest_bytes, snapshot_slice_bytes,
                    snapshot_message_bytes, freed_per_turn, watchers,
                    history_changes, history_drops, changes_bytes,
                    requests_per_second, sessions_per_account, history_bytes,
                    catch_up_bytes)
};

struct NodeConfig {
  raft::Config raft;  // self, first members, timers, seed, boot
  raft::ClusterId cluster;
  // The longest lease that this node, as leader, lets a client ask for. Not
  // part of what an entry means: members may differ in it.
  raft::Duration session_ttl_max = kTtlMax;
  uint64_t memory = 0;  // as MemberMemory has it, of this node
  Limits limits;
};

// The state of a snapshot, and the leases of its sessions.
struct LoadedState {
  explicit LoadedState(size_t leases_per_check) : leases(leases_per_check) {}
  StateMachine state;
  Leases leases;
  uint64_t bytes = 0;  // of the snapshot that it comes from
};

// Requests that wait in a node; see raft::RaftLoad.
struct NodeLoad {
  size_t commands = 0;
  size_t reads = 0;  // keep-alives included
  // Whether some of them could be answered now; never so between two steps.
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

  // Applies one event and appends what must happen next to *effects. The only
  // mutator. One turn of the host is: Tick, what arrived, Flush. Proposals and
  // read indexes leave at Flush, so a turn of any size costs one of each.
  void Step(const Event& event, Effects* effects);

  // When the host must begin a turn at the latest.
  raft::Time NextDeadline() const;

  // Observers, for status, checkers and tests.
  const raft::Raft& raft() const { return raft_; }
  const StateMachine& state() const { return state_; }
  const Leases& leases() const { return leases_; }
  const History& history() const { return history_; }
  const CatchUpLog& catch_up_log() const { return catch_up_log_; }
  size_t watchers() const { return watchers_.size(); }
  const Limits& limits() const { return config_.limits; }
  NodeLoad load() const {
    return {.commands = batch_.size() + pending_.size(),
            .reads = waiting_reads_,
            .reads_due = !ready_reads_.empty() &&
                         ready_reads_.begin()->first <= state_.applied(),
            .transfers = transfers_.size(),
            .changes = changes_.size()};
  }
  NodeSizes sizes() const;
  // Members have different states and no majority agrees: as a leader it takes
  // no writes.
  bool states_disputed() const { return states_disputed_; }
  // Whether what comes over the connection is a sign of life of the session.
  bool MayRenew(ConnectionId connection, SessionId session) const;
  // The least that a member has for the state, and its copy, as far as known.
  uint64_t least_memory() const { return least_memory_; }
  // Proposals to end or mark sessions that the log had no room for, since the
  // boot.
  uint64_t expiries_refused() const { return counters_.expiries_refused; }
  StatusReply Status() const;

  // What an operator may want to know, since the last call.
  std::vector<Audited> TakeAudited() { return std::exchange(audited_, {}); }
  LostSessions TakeLostSessions() { return std::exchange(lost_sessions_, {}); }

  // For checkpoints (registry/replica/checkpoint.cc), between two turns. False
  // while a snapshot is taken, or while what an ended session held is freed.
  bool CanBeSaved() const {
    return !taking_.has_value() && !state_.snapshotting() && !state_.freeing();
  }
  // Applies the log up to `through`, for a node that is to go on from there.
  void CatchUp(raft::Index through);
  // All that its future depends on, but for its options and the state.
  template <typename F>
  void EachField(F& f) {
    f(raft_, leases_, links_, now_, role_, term_, batch_, batch_payloads_,
      batch_news_, pending_, pending_first_, acknowledged_, turn_reads_,
      last_read_id_, asked_reads_, ready_reads_, waiting_reads_, complete_soon_,
      complete_at_, history_, watchers_, leader_lost_at_, transfer_asked_,
      transfers_, transfers_until_, change_asked_, changes_, applied_in_turn_,
      bytes_applied_, slice_begun_at_, slice_at_, bytes_taken_,
      last_snapshot_bytes_, snapshot_unreadable_, retake_at_, retake_pause_,
      backups_, backup_reads_, room_, memory_, least_memory_, early_,
      comparison_, states_disputed_, counters_, callers_, admin_secret_,
      admin_secret_proposed_, mark_soon_, requests_, requests_until_,
      catch_up_log_, opens_wait_until_);
  }

 private:
  // Stands for the node itself among the connections.
  static constexpr ConnectionId kSelf{};

  // One entry of this leader's own term that is not applied yet, and who waits
  // for it: a client's request, or kSelf (what the leader itself logs).
  struct PendingEntry {
    ConnectionId connection;
    uint64_t request = 0;
    Command command;  // what the entry holds, decoded
  };
  struct KeepAlive {
    SessionId session;
    raft::Term term;  // led when it arrived
  };
  struct WaitingRead {
    ConnectionId connection;
    uint64_t request = 0;
    std::variant<ReadOperation, KeepAlive> what;
    Freshness freshness;  // if it cannot be linearizable
    bool identities = false;
  };
  // Reads that share a read index, and when it was asked for.
  struct AskedReads {
    raft::Time at;
    std::vector<WaitingRead> reads;
  };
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
  struct WaitingBackup {
    ConnectionId connection;
    uint64_t request = 0;
    raft::Index at_least;
  };
  struct BackupReader {
    ConnectionId connection;
    uint64_t request = 0;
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
  bool is_leader() const { return role_ == raft::Role::kLeader; }
  // It has left the cluster, or was not let in yet.
  bool IsOutside() const {
    return raft_.members().Find(config_.raft.self) == nullptr;
  }
  void Answer(ConnectionId connection, uint64_t request,
              decltype(ClientResponse::body) body, Effects* effects);
  Failure NotLeader() const;

  // node_commands.cc: commands, from request to reply; expiry.
  void OnCommand(ConnectionId connection, uint64_t request,
                 const CommandRequest& body, Effects* effects);
  bool DelaysForIdentity(Operation* operation);
  void ProposeBatch(Effects* effects);
  void OnProposed(const raft::Proposed& proposed);
  void OnProposalRefused(const raft::ProposalRefused& refused,
                         Effects* effects);
  void RefuseBatch(const Failure& failure, Effects* effects);
  void OnCommitted(raft::Index through, Effects* effects);
  void ApplyEntry(const raft::Entry& entry, Effects* effects);
  std::optional<PendingEntry> TakePending(const raft::Entry& entry);
  void AbandonPending(Effects* effects);
  void TellLeases();

  // node_access.cc: who asks, and what the answer may be.
  std::optional<Revision> SignatureOf(ConnectionId connection) const;
  bool Sign(ConnectionId connection, Command* command, raft::Bytes* payload,
            Failure* failure) const;
  ReadReply ReadFor(const WaitingRead& read) const;
  // Why it may not; kOk: it may.
  Failure Refusal(ConnectionId connection, const Need& need) const;
  Failure Refusal(ConnectionId connection,
                  const ReadOperation& operation) const;
  void ProposeAdminSecret();
  std::string AccountOf(ConnectionId connection) const;
  void Audit(ConnectionId connection, Audited what);
  // What is to be told of a command when it is applied; nullopt: nothing.
  static std::optional<Audited> ToAudit(const Command& command);

  // node_quotas.cc: how much one account may ask for.
  bool HasQuotas() const {
    return config_.limits.requests_per_second > 0 ||
           config_.limits.sessions_per_account > 0;
  }
  AccountId QuotaOwner(ConnectionId connection) const;
  bool WithinRate(ConnectionId connection);  // counts the request
  Failure TooManyRequests() const;
  Failure RefusalForQuota(ConnectionId connection, const Command& command);

  // node_leases.cc: what the leader itself logs, and keep-alives.
  void ProposeNews();
  void ProposeOwn(Operation operation);
  // Whether it may end sessions whose clients are gone.
  bool ClosesSessions() const {
    return leases_.leading() && state_.version() >= CloseSessions::kSince;
  }
  void OnKeepAlive(ConnectionId connection, uint64_t request,
                   const KeepAliveRequest& body, Effects* effects);
  void AnswerKeepAlive(const WaitingRead& read, const KeepAlive& keep_alive,
                       Effects* effects);
  void FailKeepAlives(Effects* effects);
  void FailKeepAlivesOf(std::vector<WaitingRead>* reads, Effects* effects);

  // node_reads.cc: reads; keep-alives wait among them.
  void OnRead(ConnectionId connection, uint64_t request,
              const ReadRequest& body, Effects* effects);
  void Wait(WaitingRead read, Effects* effects);
  void RequestReadIndex(Effects* effects);
  void OnReadReady(const raft::ReadReady& ready, Effects* effects);
  void OnReadFailed(const raft::ReadFailed& failed, Effects* effects);
  void AnswerAppliedReads(Effects* effects);
  void FailRead(const WaitingRead& read, Effects* effects);
  raft::Duration Age() const;
  bool IsFresh(const Freshness& asked, raft::Duration age_max) const;
  bool AnswerAtOnce(const WaitingRead& read, Effects* effects);
  void AnswerOld(const WaitingRead& read, Effects* effects);

  // node_watches.cc: requests for changes.
  void OnChanges(ConnectionId connection, uint64_t request,
                 const Changes& asked, bool identities, Effects* effects);
  void AnswerHistory(const Watcher& watcher, Effects* effects);
  void AnswerOrWait(Watcher watcher, size_t bytes_max, Effects* effects);
  void FollowState();
  void FollowChanges();
  void AnswerWatchers(Effects* effects);
  void NoteLeader();
  bool CutOff() const;
  raft::Time WatchersDeadline() const;

  // node_room.cc: a disk, or a memory, that is full.
  void OnRoomTried(const RoomTried& tried, Effects* effects);
  void OnMemberMemory(const MemberMemory& told);
  bool ShortOfMemory() const;
  void FreeMemoryForSnapshot();
  Failure RefusalForRoom(const Command& command) const;
  void ReleaseLogTo(raft::Index newest, Effects* effects);
  bool EarlySnapshotIsDue() const;
  void OnSnapshotTried(bool failed);

  // node_transfer.cc: handing over leadership.
  void OnTransfer(ConnectionId connection, uint64_t request,
                  const TransferRequest& body, Effects* effects);
  void RequestTransfer(const WaitingTransfer& asked, Effects* effects);
  void OnTransferBegun(const raft::TransferBegun& begun);
  void OnTransferRefused(Effects* effects);
  void AnswerTransfers(Effects* effects);

  // node_members.cc: members that come and go.
  void OnEnrollment(const raft::ChangeMembers& change, Effects* effects);
  void OnChangeMembers(ConnectionId connection, uint64_t request,
                       const ChangeMembersRequest& body, Effects* effects);
  void OnChangeBegun(const raft::ChangeBegun& begun);
  void OnChangeRefused(const raft::ChangeRefused& refused, Effects* effects);
  void AnswerChanges(Effects* effects);

  // node_snapshots.cc: taking snapshots, and going on from one.
  void GoOnWithSnapshot(Effects* effects);
  void BeginSnapshotIfDue(Effects* effects);
  void WriteSlice(Effects* effects);
  uint64_t SliceBytes() const;
  raft::Duration SlicePause() const;
  void OnSnapshotWritten(const SnapshotWritten& written, Effects* effects);
  void OnSnapshotRead(const raft::SnapshotRead& read, Effects* effects);
  void SnapshotUnreadable();
  void OnStateReceived(const StateReceived& received, Effects* effects);
  void OnSnapshotInstalled(const raft::SnapshotInstalled& installed,
                           Effects* effects);
  uint64_t SnapshotDueAt() const;

  // node_backup.cc: a snapshot for a client.
  void BeginBackup(ConnectionId connection, uint64_t request, Effects* effects);
  void ReadBackup(ConnectionId connection, uint64_t request,
                  const Backup& asked, Effects* effects);
  void OnBackupRead(const raft::SnapshotRead& read, Effects* effects);
  void OnSnapshotForBackup(std::optional<raft::EntryId> taken,
                           Effects* effects);
  void DropBackups(ConnectionId connection);

  // node_comparison.cc: whether the others have the same state.
  void MarkState();
  void OnStateMarks(const StateMarksReceived& received, Effects* effects);
  void TellStateMarks(Effects* effects);
  void CompareStates(Effects* effects);

  NodeConfig config_;
  raft::Raft raft_;
  StateMachine state_;
  Leases leases_;
  Links links_;
  raft::Time now_;
  // As of the last step of raft_; what pending_ and leases_ belong to.
  raft::Role role_;
  raft::Term term_;

  // Commands of this turn, in order of arrival; proposed at Flush.
  std::vector<PendingEntry> batch_;
  std::vector<raft::Bytes> batch_payloads_;
  LeaseNews batch_news_;  // of leases, in the batch
  // pending_[i] waits for the entry at pending_first_ + i. Only while leading,
  // and only entries of the term led.
  std::deque<PendingEntry> pending_;
  raft::Index pending_first_;
  // By keep-alives of this turn, and there is something to forget.
  std::vector<Acknowledgement> acknowledged_;

  std::map<ConnectionId, Caller> callers_;  // that have shown who they are
  std::string admin_secret_;                // SHA-256; empty: none
  raft::Term admin_secret_proposed_;        // in this term
  std::vector<Audited> audited_;            // kAuditedMax at most
  LostSessions lost_sessions_;
  std::map<AccountId, uint64_t> requests_;  // in the second that ends ...
  raft::Time requests_until_;               // ... then

  std::vector<WaitingRead> turn_reads_;  // of this turn; asked for at Flush
  raft::ReadId last_read_id_;
  std::map<raft::ReadId, AskedReads> asked_reads_;
  // By the index that must be applied first.
  std::multimap<raft::Index, std::vector<WaitingRead>> ready_reads_;
  size_t waiting_reads_ = 0;  // in all three
  // Of read indexes that are not applied yet, when they were asked for; and of
  // the last one that is: all that was committed then is in the state.
  std::deque<std::pair<raft::Index, raft::Time>> complete_soon_;
  std::optional<raft::Time> complete_at_;

  History history_;
  Watchers watchers_;
  Revision registries_seen_;  // by those who wait for one
  // The last change of accounts in the log while it is not applied yet
  // (pending_permissions.h); afterwards the last one that watchers have seen.
  Revision accounts_seen_;
  raft::Time leader_lost_at_ = raft::Time::Never();  // Never: one is known
  std::optional<raft::Time> opens_wait_until_;       // DelaysForIdentity

  WaitingTransfer transfer_asked_;  // while raft_ is asked
  std::vector<WaitingTransfer> transfers_;
  raft::Time transfers_until_;  // then nobody waits any longer

  WaitingChange change_asked_;  // while raft_ is asked
  std::vector<WaitingChange> changes_;

  uint64_t applied_in_turn_ = 0;  // entries
  uint64_t bytes_applied_ = 0;    // of log, since the last snapshot was begun
  std::optional<raft::SnapshotName> taking_;
  raft::Time slice_begun_at_;                  // of that one, the last slice
  raft::Time slice_at_ = raft::Time::Never();  // the next; or: it is written
  raft::Bytes taking_members_;                 // ... its first slice names them
  raft::Version taking_version_ = raft::kFirstVersion;  // and this
  uint64_t bytes_taken_ = 0;                            // of that one
  uint64_t last_snapshot_bytes_ = 0;                    // taken, or loaded
  bool snapshot_unreadable_ = false;      // another one is needed ...
  raft::Time retake_at_;                  // ... but not before this
  int64_t retake_pause_ = 0;              // election timeouts; 0: none
  std::shared_ptr<LoadedState> offered_;  // while raft_ is told of it
  CatchUpLog catch_up_log_{config_.limits.catch_up_bytes};

  std::vector<WaitingBackup> backups_;  // for a snapshot
  std::map<raft::NodeId, BackupReader> backup_reads_;

  Room room_ = Room::kEnough;
  // Of members, and others that came, with a limit; and the least of these.
  std::map<raft::NodeId, uint64_t> memory_;
  uint64_t least_memory_ = UINT64_MAX;
  EarlySnapshot early_;
  StateComparison comparison_;
  bool mark_soon_ = false;  // as a leader, wherever the state stands
  bool states_disputed_ = false;

  Counters counters_;
  raft::Outputs outputs_;  // scratch of StepRaft, empty between steps
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_NODE_H_
