// Applies SaveRecord and ForceRelease. It checks the fencing token and the
// callers' permissions, and RecordStore then stores the records and receipts.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "registry/state/reply.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {
namespace {

constexpr raft::Version kCallersCheckedSince{5};

// `holder` is nullptr if the name is free. The token prevents this:
//   A loses the name; B registers it and loads the record
//   A's save commits; B overwrites it
Error CheckToken(const Record* holder, SessionId session, Revision token) {
  if (token == Revision()) {
    return holder == nullptr ? Error::kOk : Error::kAlreadyRegistered;
  }
  const bool holds = holder != nullptr && holder->revision() == token &&
                     holder->pid().session == session;
  return holds ? Error::kOk : Error::kNotOwner;
}

// A host does not know the accounts of its callers. The check prevents this:
//   a caller connects to a host; its account loses the `call` permission
//   the caller keeps writing through the open connection
bool MayCall(const Accounts& accounts, AccountId caller,
             const SaveRecord& save) {
  const std::vector<Grant>& grants = accounts.at(caller).grants;
  // A permission for the whole type is usual, and needs no copy of the key.
  return Allows(grants, {Right::kCall, save.registry}) ||
         Allows(grants,
                {Right::kCall, save.registry, KeyRange::OfKey(save.key)});
}

CommandReply ConflictReply(raft::Index index,
                           std::vector<CallConflict> conflicts) {
  const bool only_duplicates =
      std::ranges::all_of(conflicts, [](const CallConflict& conflict) {
        return conflict.kind == CallConflict::Kind::kDuplicate;
      });
  CommandReply reply = Reply(index, Error::kConflict,
                             only_duplicates ? "duplicate" : "obsolete");
  reply.conflicts = std::move(conflicts);
  return reply;
}

}  // namespace

CommandReply StateMachine::Decide(const Context& at, SaveRecord&& operation) {
  const Registry* const registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  if (registry->kind() != RegistryKind::kUnique) {
    return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
  }
  const Record* const holder = FindHolder(*registry, operation.key);
  CommandReply reply =
      Reply(at.index, CheckToken(holder, at.session, operation.token));
  if (reply.error != Error::kOk) {
    if (holder != nullptr) reply.current = ToRegistration(holder->view());
    return reply;
  }
  const auto caller_of = [this, &operation](SessionId id) {
    const auto caller = sessions_.find(id);
    if (caller == sessions_.end() ||
        caller->second.ttl() == raft::Duration(0)) {
      return RecordStore::Caller::kWithoutLease;
    }
    return version_ < kCallersCheckedSince ||
                   MayCall(accounts_, caller->second.account(), operation)
               ? RecordStore::Caller::kAllowed
               : RecordStore::Caller::kDenied;
  };
  std::vector<CallConflict> conflicts =
      records_.ConflictsOf(operation, caller_of);
  if (!conflicts.empty()) return ConflictReply(at.index, std::move(conflicts));
  if (operation.extended()) {
    auto refusal = ApplyExtension(at, registry->created(), &operation);
    if (refusal.has_value()) return *std::move(refusal);
  }

  RecordKey key(registry->created(), std::move(operation.key));
  if (operation.deletes()) {
    reply.removed = records_.DeleteRecord(key, Update()) ? 1 : 0;
  } else if (operation.value.has_value()) {
    records_.PutRecord(
        std::move(key),
        {*std::move(operation.value), at.index, operation.base != Revision()},
        Update());
  }
  for (SavedCall& call : operation.calls) {
    records_.PutReceipt(
        {call.session, operation.registry, call.slot},
        {call.sequence, call.failed, std::move(call.response), at.index},
        Update());
  }
  return reply;
}

// Applies a patch in place or replaces it with its result, and changes the
// messages. Nothing may refuse the save after that.
std::optional<CommandReply> StateMachine::ApplyExtension(const Context& at,
                                                         Revision type,
                                                         SaveRecord* save) {
  if (auto refusal = CheckMessages(at, type, *save)) return refusal;
  if (save->base != Revision()) {
    if (const Error error = records_.Patch(type, save, Update());
        error != Error::kOk) {
      return Reply(at.index, error,
                   error == Error::kConflict ? "base" : "patch");
    }
  }
  mailboxes_.Save(
      type, save, [this](std::string_view name) { return TypeOf(name); },
      Update());
  return std::nullopt;
}

CommandReply StateMachine::Decide(const Context& at, ForceRelease&& operation) {
  Registry* const registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  if (registry->kind() != RegistryKind::kUnique) {
    return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
  }
  const Record* const holder = FindHolder(*registry, operation.key);
  const bool names_holder = operation.token != Revision();
  // A free name does not do: a later holder may have written the record.
  if (names_holder && holder == nullptr) {
    return Reply(at.index, Error::kNotFound, "key");
  }
  if (names_holder && holder->revision() != operation.token) {
    CommandReply reply = Reply(at.index, Error::kAlreadyRegistered, "token");
    reply.current = ToRegistration(holder->view());
    return reply;
  }
  RecordKey key(registry->created(), operation.key);
  CommandReply reply = Decide(at, Unregister{.registry = operation.registry,
                                             .key = operation.key,
                                             .any_owner = true});
  if (!operation.record.has_value()) return reply;
  if (operation.record->empty()) {
    records_.DeleteRecord(key, Update());
  } else {
    records_.PutRecord(std::move(key), {*std::move(operation.record), at.index},
                       Update());
  }
  return reply.error == Error::kOk ? reply : Reply(at.index);
}

}  // namespace raregistry::registry
