// The rules of every operation: the permission that it needs, whether a full
// disk refuses it, its audit line, and its number of parts. There is no
// default, so an operation without an entry, or an entry that omits a rule,
// does not compile.
//
// Rules point into their operation and must not outlive it.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_RULES_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_RULES_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/rights.h"

namespace raregistry::registry {

class Permission {
 public:
  enum class Kind : uint8_t {
    kGrant,    // a grant that allows need()
    kSession,  // the command affects only its own session
    kManager,  // `cluster`, in an account other than `anonymous`
    kLeader,   // no client may send it
  };

  static Permission OwnSession() { return {Kind::kSession, Right::kNone}; }
  static Permission Manager() { return {Kind::kManager, Right::kCluster}; }
  static Permission LeaderOnly() { return {Kind::kLeader, Right::kNone}; }
  static Permission Cluster() { return {Kind::kGrant, Right::kCluster}; }
  static Permission Any() { return SomewhereIn(Right::kRead, ""); }
  static Permission ForRegistry(Right right, std::string_view registry) {
    Permission permission(Kind::kGrant, right);
    permission.registry_ = registry;
    return permission;
  }
  static Permission SomewhereIn(Right right, std::string_view registry) {
    Permission permission = ForRegistry(right, registry);
    permission.partly_ = true;
    return permission;
  }
  static Permission ForKey(Right right, std::string_view registry,
                           const std::string& key) {
    Permission permission = ForRegistry(right, registry);
    permission.key_ = &key;
    return permission;
  }
  static Permission ForRange(Right right, std::string_view registry,
                             const KeyRange& range) {
    Permission permission = ForRegistry(right, registry);
    permission.range_ = &range;
    return permission;
  }

  Kind kind() const { return kind_; }
  // Copies the keys, which only a caller with limited permissions pays for.
  Need need() const {
    Need need{.right = right_, .registry = registry_, .partly = partly_};
    if (key_ != nullptr) need.range = KeyRange::OfKey(*key_);
    if (range_ != nullptr) need.range = *range_;
    return need;
  }
  // A stronger need, which copies nothing.
  Need need_for_all_keys() const { return {right_, registry_}; }

 private:
  Permission(Kind kind, Right right) : kind_(kind), right_(right) {}

  Kind kind_;
  Right right_;
  bool partly_ = false;
  std::string_view registry_;
  const std::string* key_ = nullptr;
  const KeyRange* range_ = nullptr;
};

// What a leader does with the operation when its disk, or the memory of a
// voter, is nearly full.
enum class OnFullDisk : uint8_t { kAccept, kRefuse };

// The parts of an audit line that come from the operation. A denied request
// always has a line, whatever this says.
struct AuditRule {
  std::string_view action;  // empty: no line
  std::string_view registry = {};
  std::string_view key = {};
  std::string subject = {};
  std::string detail = {};
};
inline AuditRule NotAudited() { return {}; }

// How many messages, calls and actors the operation lists. A leader estimates
// the work of a command from this count and from the command's size.
struct Parts {
  uint64_t count;
};
inline Parts NoParts() { return {0}; }

struct Rules {
  Rules(Permission needs, OnFullDisk disk, AuditRule line, Parts listed)
      : permission(needs),
        on_full_disk(disk),
        audit(std::move(line)),
        parts(listed) {}
  Permission permission;
  OnFullDisk on_full_disk;
  AuditRule audit;
  Parts parts;
};

// An operation never takes the entry of a type that it converts to.
template <typename T>
Rules RulesOf(const T&) = delete;

// ------------------------------------------------------------------- sessions

// A session is new state, but a client needs one to remove anything, and its
// lease limits how long it lasts.
inline Rules RulesOf(const OpenSession&) {
  return {Permission::Any(), OnFullDisk::kAccept, NotAudited(), NoParts()};
}
// A target that is the command's own session counts as none. An account may
// also end its other sessions.
inline Rules RulesOf(const EndSession& op) {
  if (op.target == SessionId()) {
    return {Permission::OwnSession(), OnFullDisk::kAccept, NotAudited(),
            NoParts()};
  }
  return {
      Permission::Cluster(),
      OnFullDisk::kAccept,
      {.action = "end-session", .subject = std::to_string(op.target.value())},
      NoParts()};
}
inline Rules RulesOf(const EndProcess&) {
  return {Permission::OwnSession(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}
inline Rules RulesOf(const SetHost&) {
  return {Permission::OwnSession(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}
inline Rules RulesOf(const StayOpen&) {
  return {Permission::OwnSession(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}
inline Rules RulesOf(const ExpireSessions&) {
  return {Permission::LeaderOnly(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}
inline Rules RulesOf(const MarkSessions&) {
  return {Permission::LeaderOnly(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}
inline Rules RulesOf(const ForgetReplies&) {
  return {Permission::LeaderOnly(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}
inline Rules RulesOf(const CloseSessions&) {
  return {Permission::LeaderOnly(), OnFullDisk::kAccept, NotAudited(),
          NoParts()};
}

// ------------------------------------------------------- registries and names

inline Rules RulesOf(const CreateRegistry& op) {
  return {Permission::SomewhereIn(Right::kWrite, op.registry),
          OnFullDisk::kRefuse, NotAudited(), NoParts()};
}
inline Rules RulesOf(const SetMetadata& op) {
  return {Permission::ForRegistry(Right::kAdmin, op.registry),
          OnFullDisk::kRefuse,
          {.action = "metadata", .registry = op.registry, .key = op.key},
          NoParts()};
}
inline Rules RulesOf(const DropRegistry& op) {
  return {Permission::ForRegistry(Right::kAdmin, op.registry),
          OnFullDisk::kAccept,
          {.action = "drop", .registry = op.registry},
          NoParts()};
}
inline Rules RulesOf(const Register& op) {
  return {Permission::ForKey(Right::kWrite, op.registry, op.key),
          OnFullDisk::kRefuse, NotAudited(), NoParts()};
}
inline Rules RulesOf(const Claim& op) {
  return {Permission::ForKey(Right::kWrite, op.registry, op.key),
          OnFullDisk::kRefuse, NotAudited(), NoParts()};
}
inline Rules RulesOf(const Unregister& op) {
  if (!op.any_owner) {
    return {Permission::ForKey(Right::kWrite, op.registry, op.key),
            OnFullDisk::kAccept, NotAudited(), NoParts()};
  }
  return {Permission::ForKey(Right::kAdmin, op.registry, op.key),
          OnFullDisk::kAccept,
          {.action = "unregister", .registry = op.registry, .key = op.key},
          NoParts()};
}
// The new value may be smaller, but counters fill the log faster than anything.
inline Rules RulesOf(const UpdateValue& op) {
  return {Permission::ForKey(Right::kWrite, op.registry, op.key),
          OnFullDisk::kRefuse, NotAudited(), NoParts()};
}
// A receipt answers for every key of the registry, so a permission for one key
// is not enough to write it.
inline Rules RulesOf(const SaveRecord& op) {
  const bool by_holder = op.token != Revision();
  const Right right = by_holder ? Right::kWrite : Right::kAdmin;
  const Permission permission =
      op.calls.empty() ? Permission::ForKey(right, op.registry, op.key)
                       : Permission::ForRegistry(right, op.registry);
  // A host must be able to end a delivery.
  const bool shrinks =
      op.value.has_value() ? op.deletes() : op.messages.of_delivery();
  const OnFullDisk disk =
      shrinks && op.calls.empty() && op.messages.outgoing.empty()
          ? OnFullDisk::kAccept
          : OnFullDisk::kRefuse;
  const Parts parts{op.calls.size() + op.messages.outgoing.size() +
                    op.messages.done.size() + op.messages.failed.size()};
  // AccessControl::ToAudit adds the saves of tools that hold the name.
  if (by_holder) return {permission, disk, NotAudited(), parts};
  return {permission,
          disk,
          {.action = op.deletes() ? "record-delete" : "record-put",
           .registry = op.registry,
           .key = op.key},
          parts};
}
inline Rules RulesOf(const ForceRelease& op) {
  const bool deletes = op.record == "";
  const bool writes = op.record.has_value() && !deletes;
  return {Permission::ForKey(Right::kAdmin, op.registry, op.key),
          writes ? OnFullDisk::kRefuse : OnFullDisk::kAccept,
          {.action = writes    ? "record-put"
                     : deletes ? "record-delete"
                               : "unregister",
           .registry = op.registry,
           .key = op.key,
           .detail = op.record.has_value() ? "force" : ""},
          NoParts()};
}
// Has the rules of the wrapped operation, and those of OpenSession if it may
// open a session.
Rules RulesOf(const ActFor& op);

// ------------------------------------------------------------------- messages

inline Rules RulesOf(const SendToActor& op) {
  return {Permission::ForKey(Right::kCall, op.registry, op.key),
          OnFullDisk::kRefuse, NotAudited(), NoParts()};
}
inline Rules RulesOf(const TakeMessages& op) {
  return {Permission::ForRegistry(Right::kWrite, op.registry),
          OnFullDisk::kRefuse, NotAudited(), Parts{op.actors.size()}};
}
Rules RulesOf(const ResolveMessages& op);
Rules RulesOf(const ImportMessages& op);
inline Rules RulesOf(const DueActors& op) {
  return {Permission::ForRegistry(Right::kWrite, op.registry),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const ListMessages& op) {
  return {Permission::ForRange(Right::kWrite, op.registry, op.range),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}

// ------------------------------------------------------------------- accounts

inline AuditRule AuditOf(const CreateAccount& op) {
  return {.action = "account-create", .detail = ToString(op.grants)};
}
inline AuditRule AuditOf(const AllowAccount& op) {
  return {.action = "account-allow",
          .detail = op.grants.empty() ? "none" : ToString(op.grants)};
}
inline AuditRule AuditOf(const RenewSecret&) {
  return {.action = "account-secret"};
}
inline AuditRule AuditOf(const RemoveAccount&) {
  return {.action = "account-remove"};
}
Rules RulesOf(const ChangeAccount& op);
inline Rules RulesOf(const TakeAdminSecret&) {
  return {Permission::LeaderOnly(),
          OnFullDisk::kAccept,
          {.action = "account-secret", .subject = std::string(kAdministrator)},
          NoParts()};
}

// ---------------------------------------------------------------------- reads

inline Rules RulesOf(const Lookup& op) {
  return {Permission::ForKey(Right::kRead, op.registry, op.key),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const Count& op) {
  return {op.key.has_value()
              ? Permission::ForKey(Right::kRead, op.registry, *op.key)
              : Permission::ForRegistry(Right::kRead, op.registry),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
// For a process of the caller's own account, `read` somewhere in the registry
// is enough.
inline Rules RulesOf(const Keys& op) {
  return {Permission::ForRegistry(Right::kRead, op.registry),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
// Programs ask for the kind of a registry before they use it.
inline Rules RulesOf(const ListRegistries&) {
  return {Permission::Any(), OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const List& op) {
  return {Permission::ForRange(Right::kRead, op.registry, op.range),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
// Callers of actors have `read`, and must not bypass the handlers.
inline Rules RulesOf(const ListRecords& op) {
  return {Permission::ForRange(Right::kWrite, op.registry, op.range),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const CountRange& op) {
  return {Permission::ForRange(Right::kRead, op.registry, op.range),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const CountHeld& op) {
  return {Permission::ForRegistry(Right::kRead, op.registry),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const Changes& op) {
  return {Permission::ForRange(Right::kRead, op.registry, op.range),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const Queue& op) {
  return {Permission::ForKey(Right::kRead, op.registry, op.key),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
inline Rules RulesOf(const Metadata& op) {
  return {Permission::SomewhereIn(Right::kRead, op.registry),
          OnFullDisk::kAccept, NotAudited(), NoParts()};
}
// A single session of the caller's own account, or of `anonymous`, needs less.
inline Rules RulesOf(const Sessions&) {
  return {Permission::Cluster(), OnFullDisk::kAccept, NotAudited(), NoParts()};
}
// The line is for the request that begins a backup, not for each piece.
inline Rules RulesOf(const Backup&) {
  return {Permission::Cluster(),
          OnFullDisk::kAccept,
          {.action = "backup"},
          NoParts()};
}
inline Rules RulesOf(const ListAccounts&) {
  return {Permission::Manager(), OnFullDisk::kAccept, NotAudited(), NoParts()};
}

Rules RulesOf(const Operation& operation);
Rules RulesOf(const ReadOperation& operation);

// ------------------------------------------------- requests about the cluster

// A recording contains the requests of every client.
inline Rules RulesOf(const StatusRequest& request) {
  if (request.fetch.has_value()) {
    const FetchRequest& fetch = *request.fetch;
    if (!fetch.open) {
      return {Permission::Cluster(), OnFullDisk::kAccept, NotAudited(),
              NoParts()};
    }
    return {Permission::Cluster(),
            OnFullDisk::kAccept,
            {.action = "fetch", .subject = fetch.id},
            NoParts()};
  }
  if (!request.save_recording) {
    return {Permission::Any(), OnFullDisk::kAccept, NotAudited(), NoParts()};
  }
  return {Permission::Cluster(),
          OnFullDisk::kAccept,
          {.action = "dump"},
          NoParts()};
}
inline Rules RulesOf(const TransferRequest& request) {
  return {Permission::Cluster(),
          OnFullDisk::kAccept,
          {.action = "transfer",
           .subject = request.to.valid() ? raft::ToString(request.to) : "any"},
          NoParts()};
}
// Each node that the request names gets a line.
inline Rules RulesOf(const ChangeMembersRequest&) {
  return {Permission::Cluster(),
          OnFullDisk::kAccept,
          {.action = "member"},
          NoParts()};
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_RULES_H_
