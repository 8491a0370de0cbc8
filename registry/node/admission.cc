#include "registry/node/admission.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/limits.h"
#include "registry/node/access/pending_permissions.h"
#include "registry/node/room_checks.h"
#include "registry/protocol/rules.h"
#include "registry/state/anonymous_sessions.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

// Why a command of `anonymous` cannot succeed; empty if it might. The state
// machine would refuse it too, but only after every node has logged it. A
// command that was applied before gets its kept reply.
std::string WhyAnonymousIsDenied(const StateMachine& state,
                                 const Command& command) {
  if (state.HasReply(command.session, command.sequence)) return "";
  Permission permission = RulesOf(command.operation).permission;
  if (permission.kind() == Permission::Kind::kManager) {
    return std::string(kNeedsAccount);
  }
  // The state machine decides whether the target is open, and whose it is.
  if (std::holds_alternative<EndSession>(command.operation)) {
    permission = Permission::OwnSession();
  }
  if (permission.kind() == Permission::Kind::kSession) {
    // Without any permission, only the nonce of an open session is of use.
    const auto* act = std::get_if<ActFor>(&command.operation);
    if (act != nullptr && state.HasNonce(act->nonce) &&
        state.HasSession(command.session) &&
        state.MayRenew(Revision(), command.session)) {
      return "";
    }
    permission = Permission::Any();
  }
  return state.WhyDenied(Revision(), permission.need());
}

// Whether the state machine would get as far as the messages that the save
// sends. Otherwise its host needs the response, such as a duplicate's receipt.
bool ReachesItsMessages(const StateMachine& state, const SaveRecord& save) {
  const Revision type = state.TypeOf(save.registry);
  if (type == Revision()) return false;
  const Record* holder = state.HolderOf(type, save.key);
  const auto allowed = [](SessionId) { return RecordStore::Caller::kAllowed; };
  return holder != nullptr && holder->revision() == save.token &&
         state.mailboxes().AreTaken(type, save) &&
         state.records().ConflictsOf(save, allowed).empty();
}

// A caller can make a handler repeat such a save, and no quota limits that.
std::string WhyMessagesAreDenied(const StateMachine& state,
                                 const SaveRecord& save, Revision by,
                                 const Account& account) {
  for (const OutgoingMessage& out : save.messages.outgoing) {
    if (out.kind != OutgoingMessage::Kind::kSend ||
        Allows(account.grants, {Right::kCall, out.registry})) {
      continue;
    }
    std::string why = state.WhyDenied(
        by, Need{Right::kCall, out.registry, KeyRange::OfKey(out.key)});
    if (!why.empty()) return ReachesItsMessages(state, save) ? why : "";
  }
  return "";
}

// Like WhyAnonymousIsDenied. A retry whose first copy is not applied yet needs
// no search. Without a pending change of accounts, that copy is denied as well,
// unless it had other credentials. Its client then reports an unknown outcome,
// as it would after the state machine's response.
std::string WhyAccountIsDenied(const StateMachine& state,
                               const Command& command, Revision by) {
  if (state.HasReply(command.session, command.sequence)) return "";
  const AccountId id = state.accounts().OwnerOf(by).value_or(AccountId());
  const Session* session = state.FindSession(command.session);
  if (session != nullptr && session->account() != id &&
      (session->account() != AccountId() ||
       !WhyNotInControl(state, state.registries(), *session, by).empty())) {
    return std::string(kOtherSession);
  }
  const Permission permission = RulesOf(command.operation).permission;
  if (permission.kind() == Permission::Kind::kSession) {
    // Without any permission, only the nonce of an open session is of use.
    const auto* act = std::get_if<ActFor>(&command.operation);
    if (act == nullptr || state.HasNonce(act->nonce)) return "";
    return state.WhyDenied(by, Permission::Any().need());
  }
  if (session == nullptr &&
      std::holds_alternative<EndSession>(command.operation)) {
    return "";
  }
  // A permission for all keys is usual, and needs no copy of the key.
  const Account& account = state.accounts().at(id);
  std::string why = Allows(account.grants, permission.need_for_all_keys())
                        ? ""
                        : state.WhyDenied(by, command);
  const auto* save = std::get_if<SaveRecord>(&command.operation);
  if (!why.empty() || save == nullptr) return why;
  return WhyMessagesAreDenied(state, *save, by, account);
}

Failure NeedsVersion(raft::Version since, raft::Version version,
                     const std::vector<raft::VersionHeld>& holders) {
  Failure failure{.error = Error::kUnavailable,
                  .detail = std::string(kNeedsVersion) +
                            std::to_string(since.value()) + ", and this is " +
                            std::to_string(version.value())};
  // For operations of release 1.1, its traces have the text without names.
  for (const raft::VersionHeld& held : holders) {
    if (since <= Claim::kSince || held.versions.allows >= since) continue;
    failure.detail += "; " + ToString(held.node) + " holds it back";
  }
  return failure;
}

Failure Stamp(const Admission::View& view, Admission::Candidate* candidate) {
  if (!view.clock.IsSettled(view.now)) {
    return {Error::kUnavailable, "a new leader"};
  }
  candidate->command.stamp = view.clock.Read(view.now);
  Allowance allowance = Allowance::kUnstamped;
  auto* take = std::get_if<TakeMessages>(&candidate->command.operation);
  if (take != nullptr && view.state.version() >= kSchedulingSince) {
    take->allowance = allowance = candidate->allowance;
  }
  candidate->payload = raft::Bytes(StampedAt(
      candidate->command.stamp, candidate->payload.view(), allowance));
  if (candidate->payload.size() <= raft::kEntryBytesMax) return {Error::kOk};
  return {Error::kTooLarge, "command"};
}

Failure CheckAnonymous(const Admission::View& view,
                       const Admission::Candidate& candidate) {
  if (!view.leading || !HasAccessRulesOfVersion4(view.config.raft) ||
      view.access.SignatureOf(view.state, candidate.connection) != Revision()) {
    return {Error::kOk};
  }
  std::string why = WhyAnonymousIsDenied(view.state, candidate.command);
  return {why.empty() ? Error::kOk : Error::kPermissionDenied, std::move(why)};
}

// While a change of accounts is pending, only the state machine can decide.
Failure CheckAccount(const Admission::View& view,
                     const Admission::Candidate& candidate) {
  const Revision by = view.access.SignatureOf(view.state, candidate.connection)
                          .value_or(Revision());
  if (by == Revision() || !view.leading ||
      !view.config.raft.behavior.denies_accounts_early()) {
    return {Error::kOk};
  }
  const Command& command = candidate.command;
  std::string why = WhyAccountIsDenied(view.state, command, by);
  if (why.empty()) return {Error::kOk};
  // The client must learn that its session has ended, which is final.
  if (command.session != SessionId() &&
      command.session.value() <= view.state.applied().value() &&
      !view.state.HasSession(command.session)) {
    return {Error::kSessionExpired, std::move(why)};
  }
  if (!view.accounts_pending) return {Error::kPermissionDenied, std::move(why)};
  // In the log it would count as pending too, so a stream of such commands
  // could turn this check off for good.
  if (std::holds_alternative<ChangeAccount>(command.operation)) {
    return {Error::kUnavailable, std::string(kPermissionsPending)};
  }
  return {Error::kOk};
}

}  // namespace

Failure Admission::CheckContent(const View& view, Candidate* candidate) {
  raft::Bytes* const payload = &candidate->payload;
  Command* const command = &candidate->command;
  Failure failure;
  failure.error = ParseClientCommand(payload->view(), command, &failure.detail);
  // In a replay or a simulation, a node can emulate an older release. It then
  // refuses a newer operation as undecodable, as that release does.
  if (VersionOf(command->operation) > view.config.raft.versions.understands) {
    *command = Command();
    failure = Failure{.error = Error::kInvalid, .detail = "command"};
  }
  // Every member would apply it as invalid. Its client retries, because the
  // cluster version rises when all members know the operation.
  if (const raft::Version since = VersionOf(command->operation);
      failure.error == Error::kOk && since > view.state.version()) {
    failure =
        NeedsVersion(since, view.state.version(), view.raft.version_held());
  }
  // The version may rise before the entry, and release 1.4 skips no field. So a
  // stray field of a later version must not enter the log at all.
  if (failure.error == Error::kOk) {
    if (auto kept = WithoutLaterFields(payload->view(), view.state.version())) {
      *payload = raft::Bytes(*std::move(kept));
      failure.error =
          ParseClientCommand(payload->view(), command, &failure.detail);
    }
  }
  if (failure.error == Error::kOk &&
      view.state.version() == raft::kFirstVersion &&
      DelaysForIdentity(view, &command->operation)) {
    failure = Failure{.error = Error::kUnavailable, .detail = "a new leader"};
  }
  if (TtlOf(command->operation) > view.config.session_ttl_max) {
    failure = Failure{.error = Error::kInvalid, .detail = "ttl"};
  }
  return failure;
}

Failure Admission::Admit(const View& view, Candidate* candidate,
                         const std::function<uint64_t()>& count_opening) {
  const ConnectionId connection = candidate->connection;
  Command& command = candidate->command;
  const bool open = view.state.accounts().anonymous_may_all();
  if (ChangesMessages(command.operation)) {
    Failure refusal = Stamp(view, candidate);
    if (refusal.error != Error::kOk) return refusal;
  }
  candidate->growth = GrowthOf(view, command);
  if (Failure refusal = CheckRoom(view, *candidate);
      refusal.error != Error::kOk) {
    candidate->lacks_room = refusal.error == Error::kNoSpace;
    return refusal;
  }
  if (!open) {
    Failure refusal = CheckAnonymous(view, *candidate);
    if (refusal.error != Error::kOk) return refusal;
  }
  if (!open || quotas_.enabled()) {
    Failure refusal = quotas_.Refusal(
        view.state, command,
        {.by = view.access.SignatureOf(view.state, connection),
         .leading = view.leading,
         .unverified = !view.leading && view.access.IsCaller(connection),
         .members = view.raft.members().members.size(),
         .now = view.now,
         .count_opening = count_opening});
    if (refusal.error != Error::kOk) return refusal;
  }
  if (!view.access.has_callers()) return {Error::kOk};
  Failure refusal = CheckAccount(view, *candidate);
  candidate->denied = refusal.error != Error::kOk;
  if (!candidate->denied) {
    view.access.Sign(view.state, connection, view.leading, &command,
                     &candidate->payload, &refusal);
  }
  return refusal;
}

// A new cluster begins at version 1, and its first leader raises the version as
// soon as all members have answered. A session that is opened before that would
// have no identity for as long as it lives. So its client has to retry, but
// not if a member is known to hold the version back, and for one election
// timeout at most.
bool Admission::DelaysForIdentity(const View& view, Operation* operation) {
  constexpr raft::Version kSince = ProgramIdentity::kSince;
  const ProgramIdentity* const identity = IdentityIn(operation);
  const raft::Versions own = view.config.raft.versions;
  if (identity == nullptr || identity->empty() || view.raft.needs() >= kSince ||
      std::min(own.understands, own.allows) < kSince) {
    return false;
  }
  for (const raft::VersionHeld& held : view.raft.version_held()) {
    if (held.versions.allows != raft::Version(0)) return false;
  }
  if (!opens_wait_until_) {
    opens_wait_until_ = view.now + view.config.raft.election;
  }
  return view.now < *opens_wait_until_;
}

}  // namespace raregistry::registry
