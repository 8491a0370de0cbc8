// Checks permissions: for a command at its position in the log, and for a read
// at the revision of its response.
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "registry/protocol/rules.h"
#include "registry/state/anonymous_sessions.h"
#include "registry/state/reply.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

Need AnyRight() { return Permission::Any().need(); }
Need AllRights() { return Permission::Cluster().need(); }

}  // namespace

std::string StateMachine::WhyDenied(Revision by, const Need& need) const {
  const std::optional<AccountId> who = accounts_.OwnerOf(by);
  if (!who.has_value()) return std::string(kWrongSecret);
  const std::vector<Grant>& grants = accounts_.at(*who).grants;
  if (need.right == Right::kNone || Allows(grants, need)) return "";
  return (*who == AccountId() ? std::string(kWithoutSecret) : std::string()) +
         registry::WhyDenied(grants, need);
}

std::string StateMachine::WhyDenied(Revision by,
                                    const ReadOperation& operation) const {
  const Permission permission = RulesOf(operation).permission;
  if (permission.kind() == Permission::Kind::kManager) {
    return MayManage(by) ? "" : std::string(kNeedsAccount);
  }
  if (by == Revision() && accounts_.anonymous_may_all()) return "";
  // A program looks after its own sessions, and after those of its lives
  // before.
  if (const auto* keys = std::get_if<Keys>(&operation);
      keys != nullptr && keys->process.has_value() &&
      Owns(by, keys->process->session)) {
    return WhyDenied(
        by, Permission::SomewhereIn(Right::kRead, keys->registry).need());
  }
  if (const auto* sessions = std::get_if<Sessions>(&operation);
      sessions != nullptr && sessions->limit == 1) {
    const auto next = sessions_.upper_bound(sessions->after);
    if (next != sessions_.end() && Owns(by, next->first)) return "";
    // An HTTP client of `anonymous` needs the lease of its session, at any
    // node.
    if (next != sessions_.end() && next->first - 1 == sessions->after &&
        next->second.account() == AccountId() &&
        version_ >= kAnonymousSessionRulesSince &&
        WhyDenied(by, AnyRight()).empty()) {
      return "";
    }
  }
  return WhyDenied(by, permission.need());
}

ReadReply StateMachine::ReadAs(Revision by, const ReadOperation& operation,
                               size_t page_bytes) const {
  if (by == Revision() && accounts_.anonymous_may_all() &&
      RulesOf(operation).permission.kind() != Permission::Kind::kManager) {
    return Read(operation, page_bytes);
  }
  std::string why = WhyDenied(by, operation);
  std::string limit;
  if (!why.empty() && ValidateRead(operation, &limit) == Error::kOk) {
    return {.error = Error::kPermissionDenied,
            .detail = std::move(why),
            .revision = applied_};
  }
  ReadReply reply = Read(operation, page_bytes);
  for (SessionInfo& session : reply.sessions) {
    if (Owns(by, session.session) || WhyDenied(by, AllRights()).empty()) break;
    session.host.clear();
    session.life.clear();
  }
  if (reply.hosts.empty()) return reply;
  // Where servers take messages is for those who may call them.
  Need calls = RulesOf(operation).permission.need();
  calls.right = Right::kCall;
  if (!WhyDenied(by, calls).empty()) reply.hosts.clear();
  return reply;
}

std::string StateMachine::WhyDenied(const Context& at,
                                    const Operation& operation) const {
  Permission permission = RulesOf(operation).permission;
  if (permission.kind() == Permission::Kind::kLeader) return "";
  if (permission.kind() == Permission::Kind::kManager) {
    return MayManage(at.by) ? "" : std::string(kNeedsAccount);
  }
  if (at.by == Revision() && accounts_.anonymous_may_all()) return "";
  if (const auto* end = std::get_if<EndSession>(&operation);
      end != nullptr && end->target != SessionId()) {
    if (end->target == at.session) {
      permission = Permission::OwnSession();
    } else if (Owns(at.by, end->target)) {
      return WhyDenied(at.by, Need());
    }
  }
  // The caller of an ActFor has shown the nonce.
  if (permission.kind() == Permission::Kind::kSession &&
      !std::holds_alternative<ActFor>(operation)) {
    return WhyNotInControl(*this, registries_, sessions_.at(at.session), at.by);
  }
  return WhyDenied(at.by, permission.need());
}

std::string StateMachine::WhyDenied(Revision by, const Command& command) const {
  return WhyDenied(Context{.session = command.session, .by = by},
                   command.operation);
}

bool StateMachine::MayManage(Revision by) const {
  const std::optional<AccountId> who = accounts_.OwnerOf(by);
  return who.has_value() && *who != AccountId() && accounts_.at(*who).MayAll();
}

// `anonymous` owns no session, because its clients are unrelated. A session
// that has ended counts as owned by every caller.
bool StateMachine::Owns(Revision by, SessionId session) const {
  const std::optional<AccountId> who = accounts_.OwnerOf(by);
  const auto found = sessions_.find(session);
  return found == sessions_.end() || (who.has_value() && *who != AccountId() &&
                                      found->second.account() == *who);
}

bool StateMachine::MayRenew(Revision by, SessionId session) const {
  const auto found = sessions_.find(session);
  return found == sessions_.end() || found->second.account() == AccountId() ||
         accounts_.OwnerOf(by) == found->second.account();
}

// A session of `anonymous` passes to the first account that uses it: so a
// program that gets its secret while it runs keeps its names.
std::string StateMachine::Enter(SessionId id, Session* session, Revision by) {
  const std::optional<AccountId> who = accounts_.OwnerOf(by);
  if (!who.has_value()) return std::string(kWrongSecret);
  if (session->account() == *who) return "";
  if (session->account() != AccountId()) return std::string(kOtherSession);
  if (cut_) CutSession(id, *session);
  session->set_account(*who);
  digest_ += OwnerDigest(id, *who);
  accounts_.AddSession(*who, id);
  return "";
}

CommandReply StateMachine::Decide(const Context& at,
                                  ChangeAccount&& operation) {
  accounts_changed_ = at.index;
  // All others are in this one. So `anonymous`, as it is at first, is no entry
  // of the state.
  const auto simplify = [](std::vector<Grant>* grants) {
    if (Allows(*grants, AllRights())) *grants = {{.right = Right::kCluster}};
  };
  if (auto* allowed = std::get_if<AllowAccount>(&operation.what)) {
    simplify(&allowed->grants);
  } else if (auto* made = std::get_if<CreateAccount>(&operation.what)) {
    simplify(&made->grants);
  }
  if (auto* create = std::get_if<CreateAccount>(&operation.what)) {
    return Create(at, std::move(operation.account), std::move(*create));
  }
  const std::optional<AccountId> id = accounts_.FindNamed(operation.account);
  if (!id.has_value()) return Reply(at.index, Error::kNotFound, "account");
  const auto* allow = std::get_if<AllowAccount>(&operation.what);
  if (*id == AccountId() && allow == nullptr) {
    return Reply(at.index, Error::kInvalid, "account");
  }
  // Else nobody could manage accounts any more.
  const bool stays =
      allow != nullptr ? Allows(allow->grants, {.right = Right::kCluster})
                       : !std::holds_alternative<RemoveAccount>(operation.what);
  if (*id != AccountId() && accounts_.at(*id).MayAll() && !stays &&
      !accounts_.HasAdministratorBeside(*id)) {
    return Reply(at.index, Error::kConflict, "last");
  }
  if (auto* renew = std::get_if<RenewSecret>(&operation.what)) {
    if (accounts_.IsTaken({.secret_sha256 = renew->secret_sha256})) {
      return Reply(at.index, Error::kConflict, "secret");
    }
    digest_ -= DigestOf(*id, accounts_.at(*id));
    accounts_.AddSecret(*id, {at.index, std::move(renew->secret_sha256)});
    digest_ += DigestOf(*id, accounts_.at(*id));
    return Reply(at.index);
  }
  if (allow != nullptr) {
    digest_ -= DigestOf(*id, accounts_.at(*id));
    accounts_.Allow(*id, allow->grants);
    digest_ += DigestOf(*id, accounts_.at(*id));
    return Reply(at.index);
  }
  const auto& sessions = accounts_.at(*id).sessions;
  CommandReply reply =
      EndAll(at, {sessions.begin(), sessions.end()}, Reason::kSessionEnded);
  digest_ -= DigestOf(*id, accounts_.at(*id));
  accounts_.Remove(*id);
  return reply;
}

CommandReply StateMachine::Create(const Context& at, std::string name,
                                  CreateAccount operation) {
  if (accounts_.FindNamed(name).has_value()) {
    return Reply(at.index, Error::kConflict, "account");
  }
  if (accounts_.size() >= kAccountsMax) {
    return Reply(at.index, Error::kNoSpace, "accounts");
  }
  if (accounts_.IsTaken(operation)) {
    return Reply(at.index, Error::kConflict, "secret");
  }
  Account account{.name = std::move(name),
                  .grants = std::move(operation.grants),
                  .certificates = std::move(operation.certificates)};
  if (!operation.secret_sha256.empty()) {
    account.secrets = {{at.index, std::move(operation.secret_sha256)}};
  }
  digest_ += DigestOf(at.index, account);
  accounts_.Add(at.index, std::move(account));
  return Reply(at.index);
}

CommandReply StateMachine::Decide(const Context& at,
                                  TakeAdminSecret&& operation) {
  if (accounts_.taken().contains(operation.secret_sha256)) {
    return Reply(at.index, Error::kConflict, "taken");
  }
  accounts_changed_ = at.index;
  digest_ += TakenDigest(operation.secret_sha256);
  accounts_.Take(operation.secret_sha256);
  if (accounts_.IsTaken({.secret_sha256 = operation.secret_sha256})) {
    return Reply(at.index, Error::kConflict, "secret");
  }
  const std::vector<Grant> all = {{.right = Right::kCluster}};
  const std::optional<AccountId> id = accounts_.FindNamed(kAdministrator);
  Account::Secret secret{at.index, std::move(operation.secret_sha256)};
  if (!id.has_value()) {
    Account account{.name = std::string(kAdministrator),
                    .grants = all,
                    .secrets = {std::move(secret)}};
    digest_ += DigestOf(at.index, account);
    accounts_.Add(at.index, std::move(account));
    return Reply(at.index);
  }
  digest_ -= DigestOf(*id, accounts_.at(*id));
  accounts_.Allow(*id, all);
  accounts_.AddSecret(*id, std::move(secret));
  digest_ += DigestOf(*id, accounts_.at(*id));
  return Reply(at.index);
}

ReadReply StateMachine::Answer(const ListAccounts& operation,
                               size_t page_bytes) const {
  ReadReply reply;
  size_t bytes = 0;
  accounts_.ForEachAfter(operation.after, [&](AccountId id,
                                              const Account& account) {
    AccountInfo info{.name = account.name,
                     .grants = account.grants,
                     .certificates = account.certificates,
                     .created = id,
                     .secrets = static_cast<uint32_t>(account.secrets.size()),
                     .sessions = account.sessions.size()};
    bytes += kRegistrationBytes + BytesOf(account);
    reply.more = bytes > page_bytes && !reply.accounts.empty();
    if (!reply.more) reply.accounts.push_back(std::move(info));
    return !reply.more;
  });
  return reply;
}

}  // namespace raregistry::registry
