#include "registry/node/access/access_control.h"

#include <string>
#include <utility>

#include "raft/base/limits.h"
#include "registry/node/access/pending_permissions.h"
#include "registry/protocol/rules.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {

namespace {

// More than a signature takes.
constexpr size_t kSignatureBytes = 16;

Failure Denied(std::string why) {
  return {.error = why.empty() ? Error::kOk : Error::kPermissionDenied,
          .detail = std::move(why)};
}

Failure PermissionsPending() {
  return {.error = Error::kUnavailable,
          .detail = std::string(kPermissionsPending)};
}

std::string AccountNameOf(const StateMachine& state,
                          std::optional<Revision> by) {
  const std::optional<AccountId> who =
      by.has_value() ? state.accounts().OwnerOf(*by) : std::nullopt;
  return who.has_value() ? state.accounts().at(*who).name : "?";
}

// A holder's saves are routine, except that two commands of registryctl write
// records as their holders. Both need `admin`, and only `import` saves in a
// permanent session. Returns the action, or nothing for a routine save.
std::string_view ActionOfHolder(const StateMachine& state,
                                const Command& command,
                                const SaveRecord& save) {
  if (!save.calls.empty() || save.extended()) return "";
  const std::optional<Revision> type = state.CreatedOf(save.registry);
  const Record* const holder =
      type.has_value() ? state.HolderOf(*type, save.key) : nullptr;
  if (holder == nullptr || holder->revision() != save.token) return "";
  const bool restores = holder->value() == ValueView(kUndoHolderValue);
  if (!restores && !state.IsPermanent(command.session)) return "";
  const Need admin{Right::kAdmin, save.registry, KeyRange::OfKey(save.key)};
  if (!state.WhyDenied(command.by, admin).empty()) return "";
  return restores ? "past-apply" : "record-import";
}

bool MayMerge(const Audited& a, const Audited& b) {
  return a.count > 0 && b.count > 0 && a.connection == b.connection &&
         a.account == b.account && a.action == b.action &&
         a.registry == b.registry && a.error == b.error;
}

}  // namespace

std::optional<Revision> AccessControl::SignatureOf(
    const StateMachine& state, ConnectionId connection) const {
  if (callers_.empty()) return Revision();
  const auto found = callers_.find(connection);
  if (found == callers_.end()) return Revision();
  return state.accounts().Find(found->second);
}

// Not before this leader has applied what the ones before have committed:
//   n1 creates an account, answers, and dies; n2 leads, and is asked by the
//   program that has got the secret; it would take it for a wrong one
bool AccessControl::Sign(const StateMachine& state, ConnectionId connection,
                         bool leading, Command* command, raft::Bytes* payload,
                         Failure* failure) const {
  if (!callers_.contains(connection)) return true;
  if (!leading) {
    *failure = {.error = Error::kUnavailable, .detail = "a new leader"};
    return false;
  }
  const std::optional<Revision> by = SignatureOf(state, connection);
  if (!by.has_value()) {
    *failure = Denied(std::string(kWrongSecret));
    return false;
  }
  if (*by == Revision()) return true;
  if (payload->size() + kSignatureBytes > raft::kEntryBytesMax) {
    *failure = {.error = Error::kTooLarge, .detail = "command"};
    return false;
  }
  command->by = *by;
  *payload = raft::Bytes(SignedBy(*by, payload->view()));
  return true;
}

bool AccessControl::MayRenew(const StateMachine& state, ConnectionId connection,
                             SessionId session) const {
  if (callers_.empty() && state.accounts().open()) return true;
  const std::optional<Revision> by = SignatureOf(state, connection);
  return by.has_value() && state.MayRenew(*by, session);
}

ReadReply AccessControl::Read(const StateMachine& state,
                              ConnectionId connection,
                              const ReadOperation& operation, bool identities,
                              size_t page_bytes) const {
  const std::optional<Revision> by = SignatureOf(state, connection);
  if (by.has_value() && !identities) {
    return state.ReadAs(*by, operation, page_bytes);
  }
  if (by.has_value()) {
    ReadReply reply = state.ReadAs(*by, operation, page_bytes);
    state.Identify(*by, operation, &reply);
    return reply;
  }
  return {.error = Error::kPermissionDenied,
          .detail = std::string(kWrongSecret),
          .revision = state.applied()};
}

bool AccessControl::DeniesCall(const StateMachine& state,
                               ConnectionId connection,
                               const ReadOperation& operation) const {
  if (state.accounts().anonymous_may_all() && !IsCaller(connection)) {
    return false;
  }
  const auto* list = std::get_if<List>(&operation);
  if (!std::holds_alternative<Lookup>(operation) &&
      (list == nullptr || !list->range.one())) {
    return false;
  }
  const std::optional<Revision> by = SignatureOf(state, connection);
  const std::optional<AccountId> who =
      by.has_value() ? state.accounts().OwnerOf(*by) : std::nullopt;
  const Rules rules = RulesOf(operation);
  Need need = rules.permission.need();
  need.right = Right::kCall;
  return who.has_value() && !Allows(state.accounts().at(*who).grants, need);
}

// In an outage an operator needs the status of a node that has restarted. The
// secret in the node's own configuration gets it.
Failure AccessControl::Refusal(const View& view, ConnectionId connection,
                               const Need& need) const {
  if (PermissionsAreOutdated(view.raft, view.state.applied(),
                             view.accounts_seen)) {
    const auto caller = callers_.find(connection);
    if (admin_secret_.empty() || caller == callers_.end() ||
        caller->second.secret_sha256 != admin_secret_ ||
        MayAffectAdministrator(view.raft, view.state.applied(),
                               admin_secret_)) {
      return PermissionsPending();
    }
  }
  const std::optional<Revision> by = SignatureOf(view.state, connection);
  if (!by.has_value()) return Denied(std::string(kWrongSecret));
  return Denied(view.state.WhyDenied(*by, need));
}

Failure AccessControl::Refusal(const View& view, ConnectionId connection,
                               const ReadOperation& operation) const {
  if (PermissionsAreOutdated(view.raft, view.state.applied(),
                             view.accounts_seen)) {
    return PermissionsPending();
  }
  const std::optional<Revision> by = SignatureOf(view.state, connection);
  if (!by.has_value()) return Denied(std::string(kWrongSecret));
  return Denied(view.state.WhyDenied(*by, operation));
}

void AccessControl::SetAdminSecret(const std::string& secret_sha256) {
  admin_secret_ = secret_sha256;
  admin_secret_proposed_ = raft::Term();
}

std::optional<TakeAdminSecret> AccessControl::TakeProposal(
    const StateMachine& state, raft::Term term) {
  if (admin_secret_.empty() || admin_secret_proposed_ == term ||
      state.version() < TakeAdminSecret::kSince ||
      state.accounts().taken().contains(admin_secret_)) {
    return std::nullopt;
  }
  admin_secret_proposed_ = term;
  return TakeAdminSecret{admin_secret_};
}

std::string AccessControl::AccountOf(const StateMachine& state,
                                     ConnectionId connection) const {
  return AccountNameOf(state, SignatureOf(state, connection));
}

void AccessControl::Audit(const StateMachine& state, ConnectionId connection,
                          Audited what) {
  const bool denied = what.error == Error::kPermissionDenied;
  if (denied && audited_.size() >= kAuditedMax) return;
  what.connection = connection;
  if (what.account.empty()) what.account = AccountOf(state, connection);
  // A burst of changes in one registry is merged, which leaves room for the
  // changes to accounts and members.
  const size_t room = what.registry.empty() ? kAuditedMax : kAuditedMax / 2;
  if (audited_.size() >= kAuditedMax + room) {
    what = {.account = "-", .action = "omitted", .count = 1};
  } else if (audited_.size() >= kAuditedMax && !what.registry.empty()) {
    what.count = 1;
  }
  if (audited_.empty() || !MayMerge(audited_.back(), what)) {
    return audited_.push_back(std::move(what));
  }
  Audited& first = audited_.back();
  first.count += what.count;
  first.key.clear();
  first.subject.clear();
  if (first.detail != what.detail) first.detail.clear();
}

// The signature names the account, because the connection may have closed.
std::optional<Audited> AccessControl::ToAudit(const StateMachine& state,
                                              const Command& command) {
  Rules rules = RulesOf(command.operation);
  const auto* save = std::get_if<SaveRecord>(&command.operation);
  const bool by_holder = save != nullptr && save->token != Revision();
  if (by_holder) {
    rules.audit = {ActionOfHolder(state, command, *save), save->registry,
                   save->key};
  }
  if (rules.audit.action.empty()) return std::nullopt;
  const auto* end = std::get_if<EndSession>(&command.operation);
  if (end != nullptr && end->target == command.session) return std::nullopt;
  const bool of_leader = rules.permission.kind() == Permission::Kind::kLeader;
  return Audited{
      .account = of_leader ? "configuration" : AccountNameOf(state, command.by),
      .action = rules.audit.action,
      .registry = std::string(rules.audit.registry),
      .key = std::string(rules.audit.key),
      .subject = std::move(rules.audit.subject),
      .detail = std::move(rules.audit.detail),
      .count = by_holder ? 1U : 0U};
}

void AccessControl::SetCaller(ConnectionId connection, const Caller& caller) {
  callers_[connection] = caller;
}

void AccessControl::Drop(ConnectionId connection) {
  callers_.erase(connection);
}

bool AccessControl::IsCaller(ConnectionId connection) const {
  return callers_.contains(connection);
}

std::vector<Audited> AccessControl::TakeAudited() {
  return std::exchange(audited_, {});
}

}  // namespace raregistry::registry
