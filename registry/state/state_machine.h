// StateMachine: the replicated state of all registries and sessions. Apply
// looks at its arguments and nothing else, so that every member gets the same
// state: no clock, no liveness question, no node identity. Copyable, deeply.
//
// What every command and read means, and what it answers, is
// docs/internals/operations.md.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_MACHINE_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_MACHINE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "raft/base/behavior.h"
#include "raft/base/fields.h"
#include "raft/base/version.h"
#include "raft/io/message.h"
#include "registry/protocol/command.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/state/accounts.h"
#include "registry/state/change_log.h"
#include "registry/state/mailboxes.h"
#include "registry/state/record_store.h"
#include "registry/state/registry.h"
#include "registry/state/session.h"
#include "registry/state/snapshot_cut.h"
#include "registry/state/state_digest.h"
#include "registry/state/state_tables.h"

namespace raregistry::registry {

// A session that an entry opened, ended or marked.
struct SessionChange {
  static constexpr std::string_view kName = "SessionChange";
  SessionId session;
  raft::Duration ttl;   // 0: a permanent session
  bool opened = false;  // false: ended or expired
  // Set: nothing but this has changed, Session::silent.
  std::optional<uint32_t> silent;
  bool operator==(const SessionChange&) const = default;
  RAREGISTRY_FIELDS(session, ttl, opened, silent)
};

// Why the last command was not executed. For checkers and tests; not part of
// the state.
enum class NotExecuted : uint8_t {
  kNo = 0,  // it was, or it was invalid
  kSessionOver,
  kRepeated,  // answered by the reply kept
  kCompacted,
};

class StateMachine : private StateTables {
 public:
  // Defined in the source file, because they take seconds to compile.
  StateMachine();
  StateMachine(const StateMachine&);
  StateMachine(StateMachine&&) noexcept;
  StateMachine& operator=(StateMachine&&) noexcept;
  ~StateMachine();
  StateMachine& operator=(const StateMachine&) = default;

  // Applies the command entry at `index`, which must follow applied() (a
  // gap or a second time is our bug, not the client's: CHECK). An undecodable
  // payload answers kInvalid and changes nothing, on every replica alike: no
  // entry can poison the log.
  CommandReply Apply(raft::Index index, std::string_view payload);
  CommandReply Apply(raft::Index index, Command command);
  // An entry without a command: the no-op of a new leader.
  void ApplyNoop(raft::Index index);
  // Any entry, by its kind. Only a command has an answer.
  CommandReply Apply(const raft::Entry& entry);

  // The next entry is the one behind `index`, which lies ahead: a cluster that
  // is recovered goes on far behind its last entry (registry/recovery).
  void GoOnFrom(raft::Index index);

  // Answers from the state at applied(); whether that is recent enough is the
  // caller's question (ReadIndex). A page ends before it exceeds `page_bytes`.
  ReadReply Read(const ReadOperation& operation,
                 size_t page_bytes = kLookupBytesMax) const;

  // ---- costs. None of this is part of the state or its digest.

  // From here on, a process with more names than this is freed step by step, as
  // a session is.
  void BoundCosts(uint64_t process_names_max) {
    process_names_max_ = process_names_max;
  }
  static uint64_t ProcessNamesMax(const TurnBudget& budget) {
    return budget.share() / WorkOf(16, 0);
  }
  // Without Behavior::budgets_turns, processes are freed at once, sessions are
  // freed in order and without holds(), and memory() omits text_bytes().
  void set_behavior(raft::Behavior behavior) { behavior_ = behavior; }
  // The work of all entries and all freeing so far, as TurnBudget counts it.
  uint64_t work() const { return work_; }
  // The session and the operation of the last command.
  const WorkCause& last_command() const { return last_command_; }
  // For estimates. nullptr: there is no such registry.
  const Registry* FindRegistry(std::string_view name) const;
  // Whether its session or process has ended, so that it only waits to be
  // freed.
  bool Ended(const Record& record) const {
    return freeing() && FindEnd(record) != nullptr;
  }

  // ---- machines and programs (state_machine_identities.cc)

  // nullptr: the session has no identity, or is not open.
  const ProgramIdentity* FindIdentity(SessionId session) const;
  bool has_identities() const { return identity_bytes_ > 0; }
  // Adds the identities to the reply that ReadAs has just returned. A page is
  // shortened if they do not fit; a lookup gets as many as fit.
  void Identify(Revision by, const ReadOperation& operation,
                ReadReply* reply) const;
  // Adds the identity of the holder that has refused or queued a command.
  void IdentifyHolder(CommandReply* reply) const;

  // ---- records and receipts (state_machine_records.cc)

  const RecordStore& records() const { return records_; }
  // Returns nullptr if there is none. The next entry invalidates the result.
  const StoredRecord* FindRecord(std::string_view registry,
                                 std::string_view key) const {
    return records_.FindRecord(TypeOf(registry), key);
  }

  // ---- messages and timers (state_machine_messages.cc)

  // Requires that the registry exists.
  const std::string& NameOf(Revision registry) const {
    return registries_.at(registry).name();
  }
  const Mailboxes& mailboxes() const { return mailboxes_; }
  const MessageStore& messages() const { return mailboxes_.store(); }
  // Of the types that have messages.
  std::map<std::string, MessageTotals> MessageTotalsByType(
      ClusterTime now) const;
  // Returns nullptr if the name is free. The type must exist.
  const Record* HolderOf(Revision type, std::string_view key) const;
  // Whether a TakeMessages may take the name from this holder.
  bool MayReplace(const Record& holder) const;

  // ---- who may do what (state_machine_accounts.cc)

  // Read, for whoever signs with `by` (Accounts::Find).
  ReadReply ReadAs(Revision by, const ReadOperation& operation,
                   size_t page_bytes = kLookupBytesMax) const;

  const Accounts& accounts() const { return accounts_; }
  // The last entry since the start that changed an account.
  Revision accounts_changed() const { return accounts_changed_; }
  // Why an answer at applied() is refused to whoever signs with `by`; empty: it
  // is not.
  std::string WhyDenied(Revision by, const ReadOperation& operation) const;
  std::string WhyDenied(Revision by, const Need& need) const;
  // The same for a command, whose session must be open and for `by` to use.
  std::string WhyDenied(Revision by, const Command& command) const;
  // Whether it may keep the session alive. Those of `anonymous` anybody may,
  // who knows them, also when `anonymous` may do nothing else any more.
  bool MayRenew(Revision by, SessionId session) const;

  raft::Index applied() const { return applied_; }
  // The cluster version: an operation that came with a later one is invalid,
  // whatever this program knows. So members of two releases agree.
  raft::Version version() const { return version_; }
  NotExecuted not_executed() const { return not_executed_; }
  StateDigest digest() const { return digest_; }
  // The digest from nothing, O(state): equal to digest() or we are wrong.
  StateDigest RecomputeDigest() const;

  // ---- snapshots

  // From here on the state as it is now, at applied(), can be taken slice by
  // slice while further commands are applied. Requires !snapshotting().
  void BeginSnapshot();
  bool snapshotting() const { return cut_.has_value(); }
  // Of the snapshot. Requires snapshotting().
  raft::Index snapshot_index() const { return cut_->index; }
  StateDigest snapshot_digest() const { return cut_->digest; }
  // Appends its next bytes to *out, at most `bytes_max`; what they are, and how
  // they become a state again: snapshot_loader.h. False when these were the
  // last; then snapshotting() is over. Requires snapshotting(). O(bytes).
  bool TakeSlice(size_t bytes_max, std::string* out);
  void AbandonSnapshot() { cut_.reset(); }
  // Bytes that wait for TakeSlice, mostly old copies of what has changed.
  uint64_t snapshot_backlog() const { return cut_ ? cut_->waiting() : 0; }

  // The revision that created a registry; nullopt: there is none.
  std::optional<Revision> CreatedOf(std::string_view registry) const;
  // The same, but 0 if there is none.
  Revision TypeOf(std::string_view registry) const {
    return CreatedOf(registry).value_or(Revision());
  }
  bool HasSession(SessionId session) const;
  // Whether the session is open and has no lease.
  bool IsPermanent(SessionId session) const {
    const auto found = sessions_.find(session);
    return found != sessions_.end() && found->second.ttl() == raft::Duration(0);
  }
  // Returns nullptr unless it is open. The next entry invalidates the result.
  const Session* FindSession(SessionId session) const;
  bool HasNonce(std::string_view nonce) const;
  // Whether the answer to that command is kept: it was applied.
  bool HasReply(SessionId session, Sequence sequence) const;
  // Whether a reply is kept for the session that its client has acknowledged,
  // if it has the answer to every sequence below `mark`.
  bool KeepsReplyBelow(SessionId session, Sequence mark) const;
  // Calls f(SessionId, raft::Duration ttl, uint32_t silent) for each leased
  // session (ttl > 0) in id order. O(sessions): for a state that was loaded.
  template <typename F>
  void ForEachLeasedSession(F&& f) const {
    for (const auto& [id, session] : sessions_) {
      if (session.ttl() > raft::Duration(0)) {
        f(id, session.ttl(), session.silent());
      }
    }
  }
  // Sessions opened, ended and marked by the entries since the last call, in
  // order, so that the node need not scan. Not part of the state or its digest.
  std::vector<SessionChange> TakeSessionChanges();

  // ---- changes, for watches. Not part of the state or its digest.

  // From here on, what entries do to registrations is kept for TakeChanges.
  void TellChanges() { telling_ = true; }
  // Those since the last call of ClearChanges, in order of revision; what an
  // ended session held follows as it is freed.
  const ChangeLog& changes() const { return changes_; }
  // Of the sessions with registrations that have ended in the same time.
  const std::vector<EndedIdentity>& ended_identities() const {
    return ended_identities_;
  }
  const std::vector<SessionDeparture>& departures() const {
    return departures_;
  }
  const std::vector<ChangeHold>& holds() const { return holds_; }
  void ClearChanges() {
    holds_.clear();
    departures_.clear();
    changes_.Clear();
    ended_identities_.clear();
  }
  // The registries that were dropped since the last call.
  std::vector<RegistryDrop> TakeDrops();
  // The last entry since the start that created or dropped a registry.
  Revision registries_changed() const { return registries_changed_; }
  // The changes of all revisions up to this one have been told.
  raft::Index told_through() const;

  // ---- ended sessions (state_machine_ends.cc)

  // At the revision of its end, all that a session held is free, for every
  // answer and for the digest. To take a million registrations out of memory
  // lasts longer than anybody should wait, so the host does that in steps: at
  // most `most` registrations, receipts and replies in each, and until
  // `work_max` is used. How far a replica has come shows in nothing but its
  // speed.
  void FreeEnded(uint64_t most, uint64_t work_max = UINT64_MAX);
  bool freeing() const { return !freeing_.empty(); }
  // Whose names are freed next. Requires freeing().
  SessionId freeing_session() const { return freeing_.front().session; }

  uint64_t session_count() const { return sessions_.size(); }
  uint64_t registration_count() const { return registrations_; }
  uint64_t registry_count() const { return registry_of_name_.size(); }
  // The revisions that created the dropped registries that are still in memory.
  const std::vector<Revision>& dropped_registries() const { return dropped_; }
  uint64_t queued_count() const { return queued_; }
  // About so many bytes of memory. Not part of the state: what ended sessions
  // held counts until it is freed.
  uint64_t memory() const {
    return registration_bytes_ + kRecordIndexBytes * registrations_ +
           kPlaceBytes * queued_ + kSessionBytes * sessions_.size() +
           identity_bytes_ + records_.record_bytes() +
           records_.receipt_bytes() + messages().bytes() +
           (legacy_scheduling() ? 0 : text_bytes_);
  }
  uint64_t text_bytes() const { return text_bytes_; }
  // The share of memory() that a registry's names have.
  static uint64_t MemoryOfNames(const Registry& registry) {
    return registry.bytes() + kRecordIndexBytes * registry.registrations();
  }
  // Includes the dropped registries that are still in memory.
  const absl::btree_map<Revision, Registry>& registries() const {
    return registries_;
  }

 private:
  // Measured, beside the records themselves: a registration in the tree of its
  // registry and among those of its session; a place in a queue, on both sides;
  // a session with a few replies.
  static constexpr uint64_t kRecordIndexBytes = 110;
  static constexpr uint64_t kPlaceBytes = 500;
  static constexpr uint64_t kSessionBytes = 700;

  // Where a command stands: its entry, and on whose behalf it acts.
  struct Context {
    raft::Index index;
    SessionId session;
    Revision by;
  };

  // An end whose registrations are not all freed.
  struct End {
    SessionId session;
    std::optional<uint64_t> process;  // absent: the whole session
    raft::Index at;
  };

  bool legacy_scheduling() const { return !behavior_.budgets_turns(); }
  // Everything except registrations, records, receipts and messages.
  StateDigest DigestOfTheRest() const;
  StateUpdate Update() {
    return {applied_, stamp_, digest_, work_, cut_ ? &*cut_ : nullptr,
            version_};
  }
  void Advance(raft::Index index);
  void Rise(raft::Version version);
  CommandReply ApplyOnce(raft::Index index, Command&& command);

  CommandReply Execute(const Context& at, Operation&& operation);
  CommandReply Decide(const Context& at, OpenSession&& operation);
  CommandReply Decide(const Context& at, EndSession&& operation);
  CommandReply Decide(const Context& at, ExpireSessions&& operation);
  CommandReply Decide(const Context& at, CreateRegistry&& operation);
  CommandReply Decide(const Context& at, Register&& operation);
  CommandReply Decide(const Context& at, Unregister&& operation);
  CommandReply Decide(const Context& at, UpdateValue&& operation);
  CommandReply Decide(const Context& at, EndProcess&& operation);
  CommandReply Decide(const Context& at, MarkSessions&& operation);
  CommandReply Decide(const Context& at, ForgetReplies&& operation);
  CommandReply Decide(const Context& at, CloseSessions&& operation);
  CommandReply Decide(const Context& at, Claim&& operation);
  CommandReply Decide(const Context& at, SetMetadata&& operation);
  CommandReply Decide(const Context& at, DropRegistry&& operation);
  CommandReply Decide(const Context& at, SetHost&& operation);
  CommandReply Decide(const Context& at, ActFor&& operation);
  CommandReply Decide(const Context& at, ChangeAccount&& operation);
  CommandReply Decide(const Context& at, TakeAdminSecret&& operation);
  CommandReply Decide(const Context& at, SaveRecord&& operation);
  CommandReply Decide(const Context& at, ForceRelease&& operation);
  CommandReply Decide(const Context& at, SendToActor&& operation);
  CommandReply Decide(const Context& at, TakeMessages&& operation);
  CommandReply Decide(const Context& at, ResolveMessages&& operation);
  CommandReply Decide(const Context& at, ImportMessages&& operation);
  CommandReply EndAll(const Context& at, std::vector<SessionId> sessions,
                      Reason reason);

  ReadReply Answer(const Lookup& operation) const;
  ReadReply Answer(const Count& operation) const;
  ReadReply Answer(const Keys& operation) const;
  ReadReply Answer(const ListRegistries& operation) const;
  ReadReply Answer(const List& operation, size_t page_bytes) const;
  ReadReply Answer(const CountRange& operation) const;
  ReadReply Answer(const CountHeld& operation) const;
  // Not the state's: see History.
  ReadReply Answer(const Changes& operation) const;
  ReadReply Answer(const Queue& operation, size_t page_bytes) const;
  ReadReply Answer(const Metadata& operation) const;
  ReadReply Answer(const Sessions& operation) const;
  ReadReply Answer(const ListAccounts& operation, size_t page_bytes) const;
  ReadReply Answer(const ListRecords& operation, size_t page_bytes) const;
  ReadReply Answer(const ListMessages& operation, size_t page_bytes) const;
  // Nor these: see Node.
  ReadReply Answer(const Backup& operation) const;
  ReadReply Answer(const DueActors& operation) const;
  void NameHosts(ReadReply* reply) const;

  Registry* FindRegistry(std::string_view name);

  // The only mutators of registrations: each keeps the registry, the owner's
  // reverse index, the count and the digest in step.
  // `passed_on` and `early`: the entry makes its changes in any order.
  void AddRegistration(Registry* registry, std::string_view key,
                       const Registration& registration,
                       bool passed_on = false);
  void RemoveRegistration(Registry* registry, Record* record, Reason reason,
                          bool early = false);
  void ChangeValue(Record* record, const Value& value, Revision modified);
  // RemoveRegistration without the owner's reverse index.
  void DropFromRegistry(Registry* registry, Record* record, Reason reason,
                        bool early = false);
  // What has changed about a record: `gone`, or the value `before`, or it is
  // new.
  void Tell(const Record& record, const std::optional<ValueView>& before,
            Reason gone, bool early = false) {
    work_ += WorkOf(1, record.size());
    if (!telling_) return;
    changes_.Add({.registry = record.registry(),
                  .revision = applied_,
                  .key = record.key(),
                  .registration = record.view(),
                  .before = before,
                  .gone = gone,
                  .early = early});
  }
  uint64_t RemoveProcess(Session* session, uint64_t process);

  void AddSession(SessionId id, Revision by, OpenSession&& operation);

  // state_machine_identities.cc. The caller of SetIdentity adjusts the digest.
  void SetIdentity(Session* session, ProgramIdentity identity);
  void RemoveIdentity(SessionId id, const Session& session);

  // state_machine_accounts.cc
  std::string WhyDenied(const Context& at, const Operation& operation) const;
  bool MayManage(Revision by) const;
  bool Owns(Revision by, SessionId session) const;
  // Why a session is not for whoever signs with `by`; empty: it is.
  std::string Enter(SessionId id, Session* session, Revision by);
  CommandReply Create(const Context& at, std::string name,
                      CreateAccount operation);

  // state_machine_queues.cc
  void AddPlace(Registry* registry, const std::string& key, Registration place);
  Registration RemovePlace(Registry* registry, const std::string& key,
                           Revision revision);
  // Also tells the holder's session if nobody waits anymore.
  void LeaveQueue(Registry* registry, const std::string& key,
                  Revision revision);
  // Removes the places of one process, or of all.
  void LeaveQueues(const Session& session, std::optional<uint64_t> process);
  void NoteAwaited(const Registry& registry, const std::string& key);
  // Gives each name that this entry has freed to the first in its queue.
  void PassOn(Revision index);

  // state_machine_acting.cc
  CommandReply ActIn(const Context& at, ActFor&& operation);
  // The refusal by `kind` or `fenced`, if there is one.
  std::optional<CommandReply> CheckGuards(const Context& at,
                                          const ActFor& operation) const;
  void ReleaseProcess(SessionId id, Session* session, uint64_t process);
  CommandReply DecideFor(const Context& at, StayOpen&&);
  CommandReply DecideFor(const Context& at, Register&& operation);
  CommandReply DecideFor(const Context& at, Unregister&& operation);
  template <typename T>
  CommandReply DecideFor(const Context& at, T&& operation) {
    return Decide(at, std::move(operation));
  }

  // state_machine_records.cc
  std::optional<CommandReply> ApplyExtension(const Context& at, Revision type,
                                             SaveRecord* save);

  // state_machine_messages.cc
  // Returns nullptr if the type was never hosted.
  const Registry* FindHosts(std::string_view type) const;
  // The refusal of a save for its messages, if there is one.
  std::optional<CommandReply> CheckMessages(const Context& at, Revision type,
                                            const SaveRecord& save) const;
  bool TakeActor(const Context& at, Registry* registry,
                 const TakeMessages::Actor& actor, Allowance allowance);

  // state_machine_registries.cc
  void ForgetDropped();

  // state_machine_ends.cc
  // Ends an open session and all it holds; returns how many registrations.
  uint64_t RemoveSession(SessionId id, Reason reason, bool by_holder = false);
  uint64_t RemoveLargeProcess(Pid pid);
  void BeginFreeing(const End& end, const Session& holder);
  Session& SessionOf(const End& end);
  // `position` is in `freeing_`. FreeStep returns the steps that it has taken.
  uint64_t FreeStep(size_t position);
  void EndFreeing(size_t position, const Session& holder);
  void FreeUnblocked(uint64_t work_max);
  void Free(Record* record, bool early);
  // The holder of a key in a unique registry; nullptr: the key is free, and
  // what an ended session left there is gone.
  Record* MakeRoom(Registry* registry, std::string_view key);
  bool EndedBy(raft::Index index, const Record& record) const;
  // The first registration under a key, or nullptr if nobody holds it.
  const Record* FindHolder(const Registry& registry,
                           std::string_view key) const;
  Record* FindHolder(const Registry& registry, std::string_view key) {
    return const_cast<Record*>(std::as_const(*this).FindHolder(registry, key));
  }

  void KeepReply(SessionId id, Session* session, Sequence sequence,
                 const CommandReply& reply);
  void RaiseLowWater(SessionId id, Session* session, Sequence mark);

  // state_machine_snapshot.cc. The Cut functions are called before an entry of
  // the state is changed or removed.
  void CutRegistration(const Record& held);
  void CutSession(SessionId id, const Session& session);
  void CutPlace(const Registry& registry, std::string_view key,
                const Registration& place);
  void CutMetadata(const Registry& registry, std::string_view key,
                   const Registration& entry);
  void WriteAccounts();
  void EmitSession(SessionId id, const Session& session);
  void WriteQueue(const Registry& registry, std::string_view key,
                  wire::SnapshotRecord* record);
  static bool DroppedBy(raft::Index index, const Registry& registry) {
    return registry.dropped() != Revision(0) && registry.dropped() <= index;
  }
  void WalkOn(size_t bytes_wanted);
  void WalkRegistrations(size_t bytes_wanted);
  void WalkRecords(size_t bytes_wanted);
  void WalkMessages(size_t bytes_wanted);
  void WalkReceipts(size_t bytes_wanted);

  raft::Index applied_;
  raft::Version version_ = raft::kFirstVersion;
  std::deque<End> freeing_;  // in the order of the ends
  uint64_t process_names_max_ = ProcessNamesMax(TurnBudget());
  raft::Behavior behavior_;
  uint64_t work_ = 0;
  WorkCause last_command_;
  uint64_t text_bytes_ = 0;  // of kept replies, queue positions and metadata
  absl::btree_map<std::string, SessionId, std::less<>> session_of_nonce_;
  absl::btree_map<std::string, Revision, std::less<>> registry_of_name_;
  uint64_t registrations_ = 0;
  uint64_t registration_bytes_ = 0;
  uint64_t queued_ = 0;          // places in all queues
  uint64_t hosts_ = 0;           // sessions with an address
  uint64_t identity_bytes_ = 0;  // the memory of the open sessions' identities
  // Names with a queue that this entry has freed, as (registry, key).
  std::vector<std::pair<Revision, std::string>> freed_;
  std::vector<Revision> dropped_;  // registries that are to be forgotten
  NotExecuted not_executed_ = NotExecuted::kNo;
  StateDigest digest_;
  std::vector<SessionChange> session_changes_;
  bool telling_ = false;
  ChangeLog changes_;
  std::vector<EndedIdentity> ended_identities_;
  std::vector<SessionDeparture> departures_;
  std::vector<ChangeHold> holds_;
  std::vector<RegistryDrop> drops_;
  Revision registries_changed_;
  Accounts accounts_;
  Revision accounts_changed_;
  RecordStore records_;
  Mailboxes mailboxes_;
  ClusterTime stamp_;               // of the command that is being applied
  std::optional<SnapshotCut> cut_;  // not part of the state

  friend class SnapshotLoader;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_MACHINE_H_
