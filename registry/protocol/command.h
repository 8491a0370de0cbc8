// The registry's vocabulary: commands, which enter the log, and their replies,
// as plain values. This header includes reads.h. The wire form is
// registry.proto; what each operation means is docs/internals/operations.md.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_COMMAND_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_COMMAND_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/bytes.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/base/variant.h"
#include "raft/base/version.h"
#include "registry/protocol/accounts.h"
#include "registry/protocol/error.h"
#include "registry/protocol/identity.h"
#include "registry/protocol/key_range.h"
#include "registry/protocol/messages.h"
#include "registry/protocol/reads.h"
#include "registry/protocol/records.h"
#include "registry/protocol/reply_parts.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

// -------------------------------------------------------------- commands

// Opens a session, once per nonce: a repeated nonce of a live session gives
// the same session. ttl 0 is a permanent session.
struct OpenSession {
  static constexpr std::string_view kName = "OpenSession";
  std::string nonce;
  raft::Duration ttl;
  ProgramIdentity identity = {};
  bool operator==(const OpenSession&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("nonce", nonce), f("ttl", ttl);
    // Unknown to release 1.2: traces hold digests of this.
    if (!identity.empty()) f("identity", identity);
  }
};

// Ends the command's own session and all its registrations, or, when `target`
// is set, another one (an administrator's removal of a permanent session).
struct EndSession {
  static constexpr std::string_view kName = "EndSession";
  SessionId target;  // 0: the command's own
  bool operator==(const EndSession&) const = default;
  RAREGISTRY_FIELDS(target)
};

// Proposed by the leader only; refused from a client. Ends each session that
// is still open.
struct ExpireSessions {
  static constexpr std::string_view kName = "ExpireSessions";
  std::vector<SessionId> sessions;
  bool operator==(const ExpireSessions&) const = default;
  RAREGISTRY_FIELDS(sessions)
};

struct CreateRegistry {
  static constexpr std::string_view kName = "CreateRegistry";
  std::string registry;
  RegistryKind kind = RegistryKind::kUnique;
  bool operator==(const CreateRegistry&) const = default;
  RAREGISTRY_FIELDS(registry, kind)
};

struct Register {
  static constexpr std::string_view kName = "Register";
  std::string registry;
  std::string key;
  Value value;
  uint64_t process = 0;
  bool operator==(const Register&) const = default;
  RAREGISTRY_FIELDS(registry, key, value, process)
};

// `any_owner`: act on whoever holds the key (an administrator's right).
struct Unregister {
  static constexpr std::string_view kName = "Unregister";
  std::string registry;
  std::string key;
  uint64_t process = 0;
  bool any_owner = false;
  bool operator==(const Unregister&) const = default;
  RAREGISTRY_FIELDS(registry, key, process, any_owner)
};

struct SetValue {
  static constexpr std::string_view kName = "SetValue";
  Value value;
  bool operator==(const SetValue&) const = default;
  RAREGISTRY_FIELDS(value)
};
// Adds to an integer value; out_of_range on overflow, invalid on text.
struct AddValue {
  static constexpr std::string_view kName = "AddValue";
  int64_t amount = 0;
  bool operator==(const AddValue&) const = default;
  RAREGISTRY_FIELDS(amount)
};

// Atomic: compare (when `expected_modified` is set), compute and store happen
// in one entry; at no revision is the name absent.
struct UpdateValue {
  static constexpr std::string_view kName = "UpdateValue";
  std::string registry;
  std::string key;
  std::variant<SetValue, AddValue> change;
  std::optional<Revision> expected_modified;
  uint64_t process = 0;
  bool any_owner = false;
  bool operator==(const UpdateValue&) const = default;
  RAREGISTRY_FIELDS(registry, key, change, expected_modified, process,
                    any_owner)
};

// Removes every registration of one process of the session.
struct EndProcess {
  static constexpr std::string_view kName = "EndProcess";
  uint64_t process = 0;
  bool operator==(const EndProcess&) const = default;
  RAREGISTRY_FIELDS(process)
};

// Proposed by the leader only; refused from a client. Nobody has heard of these
// sessions for `eighths` of their TTLs more; or, 0, each has been heard of
// again and is silent for no time. See Leases.
struct MarkSessions {
  static constexpr std::string_view kName = "MarkSessions";
  static constexpr raft::Version kSince{2};
  uint32_t eighths = 0;
  std::vector<SessionId> sessions;
  bool operator==(const MarkSessions&) const = default;
  RAREGISTRY_FIELDS(eighths, sessions)
};

// The client of `session` has the answer to every sequence below `below`.
struct Acknowledgement {
  SessionId session;
  Sequence below;
  bool operator==(const Acknowledgement&) const = default;
  RAREGISTRY_FIELDS(session, below)
};

// Proposed by the leader only; refused from a client. The replies that idle
// clients have acknowledged by their keep-alives are forgotten.
struct ForgetReplies {
  static constexpr std::string_view kName = "ForgetReplies";
  static constexpr raft::Version kSince{2};
  std::vector<Acknowledgement> acknowledged;
  bool operator==(const ForgetReplies&) const = default;
  RAREGISTRY_FIELDS(acknowledged)
};

// Proposed by the leader only; refused from a client. Ends each session that
// is still open: its client has closed its connection (Links).
struct CloseSessions {
  static constexpr std::string_view kName = "CloseSessions";
  static constexpr raft::Version kSince{2};
  std::vector<SessionId> sessions;
  bool operator==(const CloseSessions&) const = default;
  RAREGISTRY_FIELDS(sessions)
};

// Registers the name, or takes a place in its queue. Of a unique registry.
struct Claim {
  static constexpr std::string_view kName = "Claim";
  static constexpr raft::Version kSince{2};
  std::string registry;
  std::string key;
  Value value;
  uint64_t process = 0;
  bool operator==(const Claim&) const = default;
  RAREGISTRY_FIELDS(registry, key, value, process)
};

// What a registry says about itself, under `key`. No value: it says nothing.
struct SetMetadata {
  static constexpr std::string_view kName = "SetMetadata";
  static constexpr raft::Version kSince{2};
  std::string registry;
  std::string key;
  std::optional<Value> value;
  bool operator==(const SetMetadata&) const = default;
  RAREGISTRY_FIELDS(registry, key, value)
};

// Removes a registry that has no names and no records.
struct DropRegistry {
  static constexpr std::string_view kName = "DropRegistry";
  static constexpr raft::Version kSince{2};
  std::string registry;
  bool operator==(const DropRegistry&) const = default;
  RAREGISTRY_FIELDS(registry)
};

// Where the session's program takes messages for its processes. The newest
// address counts.
struct SetHost {
  static constexpr std::string_view kName = "SetHost";
  static constexpr raft::Version kSince{2};
  std::string address;
  bool operator==(const SetHost&) const = default;
  RAREGISTRY_FIELDS(address)
};

// That its session stands, and nothing else.
struct StayOpen {
  static constexpr std::string_view kName = "StayOpen";
  bool operator==(const StayOpen&) const = default;
  RAREGISTRY_FIELDS()
};

// What a member does for a client of its HTTP port. The client names a session
// of its own by the nonce, and may come back to any member. So the command
// belongs to a session of the member, which repeats it without doing it twice;
// with a sequence that all members share, one would get the reply of another.
// To know the nonce is the right to act: only the client does.
struct ActFor {
  static constexpr std::string_view kName = "ActFor";
  static constexpr raft::Version kSince{3};
  // With `kind`, `fenced` or a SaveRecord it is another operation on the wire,
  // which a member of an older release cannot mistake for the plain one.
  static constexpr raft::Version kGuardedSince{4};
  // Registrations are one for each process and key, in duplicate registries
  // too, so that a request may be repeated.
  using What = std::variant<StayOpen, Register, Claim, Unregister, UpdateValue,
                            EndSession, EndProcess, SaveRecord, SendToActor>;

  std::string nonce;
  // Opens the session, if none is open.
  std::optional<raft::Duration> ttl;
  // From this revision on, a connection to the member holds the session. When
  // it closes, the member ends the session with `held`, which does nothing if
  // the client came back before:
  //   the client's link to n1 breaks; it goes on at n2; n1 notices the end
  bool holds = false;
  Revision held;  // 0: whatever holds it
  // The client's own rising number for an UpdateValue, SaveRecord or
  // SendToActor, which is then done once, whichever members are asked. 0: none.
  Sequence sequence;
  What what;
  // For Register and Claim: a registry of the other kind refuses the command
  // before anything changes.
  std::optional<RegistryKind> kind;
  // The process of `what` is released by EndProcess, and by an Unregister after
  // which it has no name and no queue position. From then on Register, Claim
  // and UpdateValue are refused for it:
  //   a client sends Claim through n1, which is slow; it gives up, and sends
  //   Unregister through n2; then the Claim arrives, and nobody releases it
  bool fenced = false;
  ProgramIdentity identity = {};  // of the session, if this opens it

  bool guarded() const {
    return kind.has_value() || fenced ||
           std::holds_alternative<SaveRecord>(what) ||
           std::holds_alternative<SendToActor>(what);
  }
  bool operator==(const ActFor&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("nonce", nonce), f("ttl", ttl), f("holds", holds), f("held", held),
        f("sequence", sequence), f("what", what);
    // Unknown to release 1.2: traces hold digests of this.
    if (kind.has_value()) f("kind", kind);
    if (fenced) f("fenced", fenced);
    if (!identity.empty()) f("identity", identity);
  }
};

// The `detail` of the kConflict that refuses a command for a released process.
inline constexpr std::string_view kProcessReleased = "process";

// The process that the command acts for; 0 if it names none.
uint64_t ProcessOf(const ActFor& act);

// Releases a name from its holder, and optionally replaces its record in the
// same step, so that the next holder loads the new record.
struct ForceRelease {
  static constexpr std::string_view kName = "ForceRelease";
  static constexpr raft::Version kSince{5};
  std::string registry;
  std::string key;
  // Releases only the registration with this fencing token, which makes a
  // repeated request harmless. 0: any holder.
  Revision token;
  std::optional<std::string> record;  // absent: unchanged; empty: deleted
  // The write that follows the release.
  SaveRecord save() const { return {registry, key, Revision(), record}; }
  bool operator==(const ForceRelease&) const = default;
  RAREGISTRY_FIELDS(registry, key, token, record)
};

struct Operation
    : std::variant<OpenSession, EndSession, ExpireSessions, CreateRegistry,
                   Register, Unregister, UpdateValue, EndProcess, MarkSessions,
                   ForgetReplies, CloseSessions, Claim, SetMetadata,
                   DropRegistry, SetHost, ActFor, ChangeAccount,
                   TakeAdminSecret, SaveRecord, ForceRelease, SendToActor,
                   TakeMessages, ResolveMessages, ImportMessages> {
  RAREGISTRY_DECLARE_VARIANT(Operation);
};

// What only a leader proposes: it is refused from a client.
inline bool IsOfLeader(const Operation& operation) {
  return std::holds_alternative<ExpireSessions>(operation) ||
         std::holds_alternative<MarkSessions>(operation) ||
         std::holds_alternative<CloseSessions>(operation) ||
         std::holds_alternative<TakeAdminSecret>(operation) ||
         std::holds_alternative<ForgetReplies>(operation);
}
// What stands outside of sessions: its command names none, and no sequence.
inline bool IsSessionless(const Operation& operation) {
  return std::holds_alternative<OpenSession>(operation) ||
         IsOfLeader(operation);
}

// The lease of the session that the operation may open; 0: it opens none, or
// one without a lease.
inline raft::Duration TtlOf(const Operation& operation) {
  if (const auto* open = std::get_if<OpenSession>(&operation)) return open->ttl;
  const auto* act = std::get_if<ActFor>(&operation);
  return act == nullptr ? raft::Duration(0)
                        : act->ttl.value_or(raft::Duration(0));
}

// The identity of the session that the operation may open; nullptr if it is of
// a kind that opens none.
inline ProgramIdentity* IdentityIn(Operation* operation) {
  if (auto* open = std::get_if<OpenSession>(operation)) return &open->identity;
  auto* act = std::get_if<ActFor>(operation);
  return act == nullptr ? nullptr : &act->identity;
}

// The cluster version that an operation came with. A new meaning is a new
// operation, never a new field of an old one, which an older leader would log
// as it is, and an older member would not see:
//   static constexpr raft::Version kSince{2};
// ProgramIdentity is the exception, because a command is also valid without it.
raft::Version VersionOf(const Operation& operation);

// The message that the operation sends, also within an ActFor; or nullptr.
const SendToActor* SendIn(const Operation& operation);
// Whether the leader stamps the command.
bool ChangesMessages(const Operation& operation);

// One log entry. (session, sequence) names it for ever: applied once, however
// often it is sent. Every sequence below `acknowledged` has been answered to
// the client and its kept reply may be forgotten.
struct Command {
  static constexpr std::string_view kName = "Command";
  SessionId session;  // 0 if IsSessionless
  Sequence sequence;  // likewise
  Sequence acknowledged;
  Operation operation;
  // Who asks: since when there is the secret, or the account with the
  // certificate, that its connection has shown. 0: neither. The leader adds it,
  // and no client may.
  Revision by;
  ClusterTime stamp = {};  // set by the leader if ChangesMessages
  bool operator==(const Command&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("session", session), f("sequence", sequence),
        f("acknowledged", acknowledged), f("operation", operation);
    // Unknown to release 1.1: traces hold digests of this.
    if (by != Revision()) f("by", by);
    if (stamp != ClusterTime()) f("stamp", stamp);
  }
};

// What applying a command answered; kept in the replicated state for retries.
// `revision` is the index of the entry that did it (so a retry returns the
// first one's). Other fields are set where the operation says so in
// docs/internals/operations.md.
struct CommandReply {
  static constexpr std::string_view kName = "CommandReply";
  Error error = Error::kOk;
  std::string detail;
  Revision revision;
  SessionId session;                    // OpenSession, ActFor
  std::optional<Registration> current;  // the registration, or the holder
  std::optional<Value> previous;  // UpdateValue, SetMetadata: the value before
  uint64_t removed = 0;           // Unregister, EndProcess, EndSession
  // Of `current`, unless the command has just written it. The node adds it to
  // the response; a kept reply never has it.
  SessionIdentities identities = {};
  std::vector<CallConflict> conflicts = {};  // SaveRecord
  // After a successful Register: the registry that has this name now. The node
  // adds it to the response, and may omit it; a kept reply never has it.
  std::optional<RegistryOrigin> origin = {};
  bool operator==(const CommandReply&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("error", error), f("detail", detail), f("revision", revision),
        f("session", session), f("current", current), f("previous", previous),
        f("removed", removed);
    // Unknown to release 1.2: traces and the state hold digests of this.
    if (!conflicts.empty()) f("conflicts", conflicts);
    if (!identities.empty()) f("identities", identities);
    if (origin.has_value()) f("origin", origin);
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_COMMAND_H_
