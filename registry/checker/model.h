// Model: what the registry should do, written from docs/internals/operations.md
// and from nothing else. It shares no code with the state machine, and is built
// another way on purpose: every fact keeps all its versions, so that the model
// can be read at any index of the past. That is what judging needs: a follower
// may answer at an index that others have long passed.
#ifndef RAREGISTRY_REGISTRY_CHECKER_MODEL_H_
#define RAREGISTRY_REGISTRY_CHECKER_MODEL_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/checker/versions.h"
#include "registry/protocol/command.h"

namespace raregistry::registry::checker {

// Copyable, deeply. Commands cost O(log n) in what is stored, plus what they
// touch; so do Lookup and Count. Keys walks the keys of its registry.
class Model {
 public:
  // Applies the command of the entry at `index`, higher than any before, and
  // returns what must be answered. Indexes may be left out (entries that carry
  // no command).
  CommandReply Apply(raft::Index index, const Command& command);

  // The cluster has this version from `index` on. A model that is never told
  // has the newest version.
  void SetVersion(raft::Index index, raft::Version version) {
    version4_from_ = version < raft::Version(4)
                         ? raft::Index(UINT64_MAX)
                         : std::min(version4_from_, index);
    checks_callers_ = version >= raft::Version(5);
    version6_ = version >= raft::Version(6);
  }

  // The nodes end their pages at this size instead of the usual one.
  void SetPageBytes(size_t bytes) { page_bytes_ = bytes; }

  // What a read that reflects the entries up to `at` must answer. Requires
  // at >= forgotten().
  ReadReply Read(const ReadOperation& operation, raft::Index at) const;
  // The same, asked by whoever has shown `caller`.
  ReadReply ReadAs(const Caller& caller, const ReadOperation& operation,
                   raft::Index at) const;
  // model_rights.cc. With what the entries of a caller are signed at `at`;
  // nullopt: its secret is nobody's.
  std::optional<Revision> SignatureAt(const Caller& caller,
                                      raft::Index at) const;
  // Whether the caller may call the holders of the names that it reads.
  bool MayCall(const Caller& caller, const ReadOperation& operation,
               raft::Index at) const;
  bool MayRenewAt(const Caller& caller, SessionId session,
                  raft::Index at) const;

  // All changes that answer `asked`, as of `at`, in order, without those that
  // the client knows already. Requires after >= forgotten().
  std::vector<RegistrationChange> ChangesSince(const Changes& asked,
                                               raft::Index at) const;

  // Calls f(key, registration) for all that stand at `at`.
  using SeeRegistration =
      std::function<void(const std::string& key, const Registration&)>;
  void ForEachIn(const std::string& registry, const KeyRange& range,
                 raft::Index at, const SeeRegistration& f) const;

  // Calls f(key, message) for the messages stored at `at`, by key and ID.
  using SeeMessage =
      std::function<void(const std::string& key, const ActorMessage&)>;
  void ForEachMessage(const std::string& type, const KeyRange& range,
                      raft::Index at, const SeeMessage& f) const;
  // Without `longest_wait`, which depends on the node's clock.
  MessageTotals TotalsAt(const std::string& type, raft::Index at) const;

  // The identity that a response must report for a session, open or ended.
  ProgramIdentity IdentityOf(SessionId session) const {
    const auto found = identities_.find(session);
    return found == identities_.end() ? ProgramIdentity() : found->second;
  }

  // The index of the last command.
  raft::Index applied() const { return applied_; }
  bool HasSession(SessionId session) const {
    return sessions_.contains(session);
  }

  // Drops versions that only reads below `index` could see.
  void Forget(raft::Index index);
  raft::Index forgotten() const { return forgotten_; }

 private:
  using Holders = std::vector<Registration>;  // in order of revision
  using Described = std::map<std::string, Registration>;
  using Mailbox = std::map<ActorMessageId, ActorMessage>;
  struct LastInterruption {
    SessionId session;
    ClusterTime time;
    bool cautious;
  };
  struct RegistryModel {
    RegistryKind kind = RegistryKind::kUnique;
    raft::Index created;
    raft::Index dropped;  // 0: it stands
    std::map<std::string, Versions<Holders>> queues;
    Versions<Described> metadata;
    // The value and when it was saved; the default pair if there is no record.
    std::map<std::string, Versions<std::pair<std::string, Revision>>> records;
    std::map<std::string, Versions<Holders>> keys;
    Versions<uint64_t> registrations;
    std::map<raft::Index, std::vector<RegistrationChange>> changes;
    std::map<std::string, Mailbox> mailboxes;  // at present; none is empty
    std::map<MessagePlace, Versions<std::optional<ActorMessage>>> messages;
    std::optional<LastInterruption> interruption;
  };
  struct SessionModel {
    std::string nonce;
    Revision held;      // since when a connection holds it
    uint64_t mark = 0;  // low water
    std::map<uint64_t, CommandReply> replies;
    // The last numbered request through ActFor, from version 6 on.
    std::pair<uint64_t, SendToActor> last_target;
    // Where each process of it may hold something.
    std::map<uint64_t, std::set<std::pair<std::string, std::string>>> places;
    // Where its processes may wait, as (registry, key).
    std::set<std::pair<std::string, std::string>> waits;
    std::set<uint64_t> released;  // every process that it ever released
    // By registry and slot.
    std::map<std::pair<std::string, uint32_t>, SavedCall> receipts;
  };

  struct AccountModel {
    Revision created;
    std::vector<Grant> grants;
    std::vector<std::string> certificates;
    std::vector<std::pair<Revision, std::string>> secrets;  // since, SHA-256
    bool operator==(const AccountModel&) const = default;
  };
  using AccountTable = std::map<std::string, AccountModel>;

  // model_rights.cc. Of an account, when it was created; 0: `anonymous`.
  const std::vector<Grant>& GrantsAt(Revision account, raft::Index at) const;
  std::optional<Revision> AccountAt(Revision by, raft::Index at) const;
  Revision OwnerAt(SessionId session, raft::Index at) const;
  bool OwnsAt(Revision by, SessionId session, raft::Index at) const;
  bool Manages(Revision by, raft::Index at) const;
  // Why it is refused; empty: it is not.
  std::string Denied(Revision by, const Need& need, raft::Index at) const;
  std::string Denied(const Caller& caller, const ReadOperation& operation,
                     raft::Index at) const;
  std::string Denied(const Command& command, raft::Index at) const;
  // Likewise; the session may have another owner from now on.
  std::string Use(raft::Index index, SessionId session, Revision by);
  static bool HasSecret(const AccountTable& table, const std::string& sha256);
  CommandReply Create(raft::Index index, const std::string& name,
                      const CreateAccount& op);
  uint64_t EndSessionsOf(raft::Index index, Revision account);

  static void RaiseMark(SessionModel* session, uint64_t mark);
  CommandReply ApplyInSession(raft::Index index, const Command& command);
  CommandReply Do(raft::Index index, SessionId session,
                  const Operation& operation);
  CommandReply Do(raft::Index index, SessionId, const OpenSession& op);
  CommandReply Do(raft::Index index, SessionId session, const EndSession& op);
  CommandReply Do(raft::Index index, SessionId, const ExpireSessions& op);
  CommandReply Do(raft::Index index, SessionId, const CreateRegistry& op);
  CommandReply Do(raft::Index index, SessionId session, const Register& op);
  CommandReply Do(raft::Index index, SessionId session, const Unregister& op);
  CommandReply Do(raft::Index index, SessionId session, const UpdateValue& op);
  CommandReply Do(raft::Index index, SessionId session, const EndProcess& op);
  // No answer shows how long somebody was silent.
  CommandReply Do(raft::Index, SessionId, const MarkSessions&) { return {}; }
  CommandReply Do(raft::Index, SessionId, const ForgetReplies& op);
  CommandReply Do(raft::Index index, SessionId, const CloseSessions& op);
  CommandReply Do(raft::Index index, SessionId session, const Claim& op);
  CommandReply Do(raft::Index index, SessionId, const SetMetadata& op);
  CommandReply Do(raft::Index index, SessionId, const DropRegistry& op);
  CommandReply Do(raft::Index index, SessionId session, const SetHost& op);
  CommandReply Do(raft::Index index, SessionId session, const ActFor& op);
  CommandReply Do(raft::Index index, SessionId, const ChangeAccount& op);
  CommandReply Do(raft::Index index, SessionId, const TakeAdminSecret& op);
  CommandReply Do(raft::Index index, SessionId session, const SaveRecord& op);
  CommandReply Do(raft::Index index, SessionId session, const ForceRelease& op);
  CommandReply Do(raft::Index index, SessionId session, const SendToActor& op);
  CommandReply Do(raft::Index, SessionId session, const TakeMessages& op);
  CommandReply Do(raft::Index, SessionId, const ResolveMessages& op);
  CommandReply Do(raft::Index, SessionId, const ImportMessages& op);
  std::optional<CommandReply> RefusedByReceipts(raft::Index index,
                                                const SaveRecord& op) const;
  CommandReply ActIn(SessionId id, raft::Index index, const ActFor& op);
  // The refusal of `op` by its `fenced` or its `kind`, if there is one.
  std::optional<CommandReply> RefusedByGuards(SessionId id,
                                              const ActFor& op) const;
  // Whether the process has a name or a queue position now.
  bool IsActive(Pid pid) const;
  CommandReply DoFor(raft::Index, SessionId, const StayOpen&) { return {}; }
  CommandReply DoFor(raft::Index index, SessionId session, const Register& op);
  CommandReply DoFor(raft::Index index, SessionId session,
                     const Unregister& op);
  template <typename T>
  CommandReply DoFor(raft::Index index, SessionId session, const T& op) {
    return Do(index, session, op);
  }

  // model_messages.cc. These act at the entry that is being applied.
  void Store(RegistryModel* type, const std::string& key,
             ActorMessage message) const;
  void Erase(RegistryModel* type, const std::string& key,
             ActorMessageId id) const;
  static const Mailbox& MailboxOf(const RegistryModel& type,
                                  const std::string& key);
  bool WasHosted(const std::string& type) const;
  std::optional<CommandReply> RefusedByMessages(const SaveRecord& op) const;
  void SaveMessages(RegistryModel* type, const SaveRecord& op);
  void Settle(RegistryModel* type, const SaveRecord& op);
  // Returns whether the actor had a delivery, interrupted or not.
  bool CloseIfInterrupted(RegistryModel* type, const std::string& key,
                          Revision token);
  void NoteInterruption(RegistryModel* type, SessionId session) const;
  ActorMessage Interrupted(ActorMessage one) const;
  ActorMessage WithFirstDue(ActorMessage one) const;
  void EraseTimers(RegistryModel* type, const std::string& key,
                   std::optional<std::string> name) const;
  bool MustWaitForOthers(const RegistryModel& type, SessionId session) const;
  bool IsReplaceable(const std::string& type, const std::string& key,
                     const Registration& holder);
  bool Take(SessionId session, const std::string& name,
            const TakeMessages::Actor& actor, Allowance allowance);

  // `why` registrations go, if some do.
  void SetHolders(raft::Index index, RegistryModel* registry,
                  const std::string& name, const std::string& key,
                  Holders holders, Reason why = Reason::kUnregistered);
  uint64_t RemoveProcess(raft::Index index, Pid pid, Reason why);
  void SetQueue(raft::Index index, RegistryModel* registry,
                const std::string& key, Holders queue);
  // The places of one process, or of all.
  void LeaveQueues(raft::Index index, SessionId session,
                   std::optional<uint64_t> process);
  // Names that are free now go to those who wait for them.
  void PassOn(raft::Index index);
  uint64_t RemoveSession(raft::Index index, SessionId session, Reason why);

  ReadReply Answer(const Lookup& op, raft::Index at) const;
  ReadReply Answer(const Count& op, raft::Index at) const;
  ReadReply Answer(const Keys& op, raft::Index at) const;
  ReadReply Answer(const ListRegistries& op, raft::Index at) const;
  ReadReply Answer(const List& op, raft::Index at) const;
  ReadReply Answer(const CountRange& op, raft::Index at) const;
  ReadReply Answer(const CountHeld& op, raft::Index at) const;
  ReadReply Answer(const Changes& op, raft::Index at) const;
  ReadReply Answer(const Queue& op, raft::Index at) const;
  ReadReply Answer(const Metadata& op, raft::Index at) const;
  ReadReply Answer(const Sessions& op, raft::Index at) const;
  ReadReply Answer(const ListAccounts& op, raft::Index at) const;
  ReadReply Answer(const ListRecords& op, raft::Index at) const;
  ReadReply Answer(const ListMessages& op, raft::Index at) const;
  ReadReply DeliveryAt(const ListMessages& op, raft::Index at) const;
  ReadReply Answer(const DueActors&, raft::Index at) const {
    return Answer(Backup(), at);
  }
  ReadReply Answer(const Backup&, raft::Index) const {
    return {.error = Error::kInvalid,
            .detail = "operation"};  // not the state's
  }
  std::string HostAt(SessionId session, raft::Index at) const;
  // The registry if it stood at `at`.
  const RegistryModel* FindAt(const std::string& name, raft::Index at) const;

  raft::Index applied_;
  raft::Index forgotten_;
  raft::Index version4_from_;
  bool checks_callers_ = true;
  bool version6_ = true;
  size_t page_bytes_ = size_t{768} * 1024;
  std::map<SessionId, SessionModel> sessions_;
  std::map<std::string, SessionId> nonces_;
  // Of all that ever were: the ttl, and the end.
  std::map<SessionId, std::pair<raft::Duration, std::optional<raft::Index>>>
      known_;
  std::map<SessionId, Versions<std::string>> hosts_;
  std::map<SessionId, ProgramIdentity> identities_;
  std::map<SessionId, std::string> lives_;
  std::map<std::string, RegistryModel> registries_;
  std::vector<std::pair<std::string, RegistryModel>> dropped_;
  std::set<std::pair<std::string, std::string>> freed_;  // by this command
  uint64_t queued_ = 0;
  Versions<AccountTable> accounts_;
  std::set<std::string> taken_;
  std::map<SessionId, Versions<Revision>> owners_;
  Revision by_;        // of the command that is applied
  ClusterTime stamp_;  // likewise
};

// The limits of docs/internals/operations.md for a command (those checked when
// it is applied): the reply that refuses it, without a revision, or nullopt.
std::optional<CommandReply> RefusedByLimits(const Command& command);
// The same for reads.
std::optional<ReadReply> RefusedByLimits(const ReadOperation& operation);

}  // namespace raregistry::registry::checker

#endif  // RAREGISTRY_REGISTRY_CHECKER_MODEL_H_
