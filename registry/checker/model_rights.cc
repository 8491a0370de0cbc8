// Models accounts and their permissions, as docs/internals/operations.md
// defines them. Each revision has a table of all accounts. The table contains
// `anonymous` once that account's permissions are restricted.
#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "registry/checker/model.h"
#include "registry/checker/model_rules.h"

namespace raregistry::registry::checker {
namespace {

constexpr size_t kAccounts = 1024;  // with `anonymous`
const std::vector<Grant> kAllRights = {{.right = Right::kCluster}};

bool HasAll(const std::vector<Grant>& grants) {
  return std::ranges::any_of(
      grants, [](const Grant& one) { return one.right == Right::kCluster; });
}

// Whether every key of the range begins so.
bool AllBegin(const std::string& prefix, const KeyRange& range) {
  if (prefix.empty()) return true;
  if (!range.from.starts_with(prefix)) return false;
  std::string other = prefix;  // the first text behind it that does not
  while (!other.empty() && other.back() == '\xff') other.pop_back();
  if (other.empty()) return true;
  ++other.back();
  return range.to.has_value() && *range.to <= other;
}

template <typename T, typename... Ts>
constexpr bool kIsOneOf = (std::is_same_v<T, Ts> || ...);

// Every operation is named here or in ReadNeeds: a new one does not compile.
template <typename T>
Need NeedsFor(const T& op) {
  if constexpr (std::is_same_v<T, OpenSession>) {
    return {.right = Right::kRead, .partly = true};
  } else if constexpr (kIsOneOf<T, SetMetadata, DropRegistry, ResolveMessages,
                                ImportMessages>) {
    return {.right = Right::kAdmin, .registry = op.registry};
  } else if constexpr (std::is_same_v<T, CreateRegistry>) {
    return {.right = Right::kWrite, .registry = op.registry, .partly = true};
  } else if constexpr (kIsOneOf<T, Register, Claim, Unregister, UpdateValue>) {
    bool takes_away = false;
    if constexpr (std::is_same_v<T, Unregister>) takes_away = op.any_owner;
    return {.right = takes_away ? Right::kAdmin : Right::kWrite,
            .registry = op.registry,
            .range = KeyRange::OfKey(op.key)};
  } else if constexpr (std::is_same_v<T, ForceRelease>) {
    return {.right = Right::kAdmin,
            .registry = op.registry,
            .range = KeyRange::OfKey(op.key)};
  } else if constexpr (std::is_same_v<T, SaveRecord>) {
    return {.right = op.token == Revision(0) ? Right::kAdmin : Right::kWrite,
            .registry = op.registry,
            .range = op.calls.empty() ? KeyRange::OfKey(op.key) : KeyRange()};
  } else if constexpr (std::is_same_v<T, SendToActor>) {
    return {.right = Right::kCall,
            .registry = op.registry,
            .range = KeyRange::OfKey(op.key)};
  } else if constexpr (std::is_same_v<T, TakeMessages>) {
    return {.right = Right::kWrite, .registry = op.registry};
  } else if constexpr (std::is_same_v<T, ActFor>) {
    Need inside =
        std::visit([](const auto& what) { return NeedsFor(what); }, op.what);
    if (inside.right != Right::kNone || !op.ttl.has_value()) return inside;
    return {.right = Right::kRead, .partly = true};
  } else if constexpr (std::is_same_v<T, ChangeAccount>) {
    return {.right = Right::kCluster};
  } else {
    static_assert(
        kIsOneOf<T, StayOpen, EndSession, EndProcess, SetHost, ExpireSessions,
                 MarkSessions, CloseSessions, ForgetReplies, TakeAdminSecret>);
    return {};
  }
}

template <typename T>
Need ReadNeeds(const T& op) {
  if constexpr (std::is_same_v<T, ListRegistries>) {
    return {.right = Right::kRead, .partly = true};
  } else if constexpr (std::is_same_v<T, DueActors>) {
    return {.right = Right::kWrite, .registry = op.registry};
  } else if constexpr (kIsOneOf<T, ListRecords, ListMessages>) {
    return {.right = Right::kWrite, .registry = op.registry, .range = op.range};
  } else if constexpr (kIsOneOf<T, Sessions, Backup, ListAccounts>) {
    return {.right = Right::kCluster};
  } else {
    static_assert(kIsOneOf<T, Lookup, Count, Keys, List, CountRange, CountHeld,
                           Changes, Queue, Metadata>);
    Need need{.right = Right::kRead, .registry = op.registry};
    if constexpr (std::is_same_v<T, Metadata>) need.partly = true;
    if constexpr (requires { op.range; }) need.range = op.range;
    if constexpr (std::is_same_v<T, Count>) {
      if (op.key.has_value()) need.range = KeyRange::OfKey(*op.key);
    } else if constexpr (requires { op.key; }) {
      need.range = KeyRange::OfKey(op.key);
    }
    return need;
  }
}

}  // namespace

const std::vector<Grant>& Model::GrantsAt(Revision account,
                                          raft::Index at) const {
  const AccountTable& table = accounts_.At(at);
  const auto found = std::ranges::find_if(table, [account](const auto& one) {
    return one.second.created == account;
  });
  return found == table.end() ? kAllRights : found->second.grants;
}

std::optional<Revision> Model::AccountAt(Revision by, raft::Index at) const {
  if (by == Revision()) return Revision();
  for (const auto& [name, account] : accounts_.At(at)) {
    const bool certified =
        account.created == by && !account.certificates.empty();
    if (certified || std::ranges::count(account.secrets, by, [](const auto& s) {
          return s.first;
        })) {
      return account.created;
    }
  }
  return std::nullopt;
}

// Returns nullopt if no account has the caller's secret.
std::optional<Revision> Model::SignatureAt(const Caller& caller,
                                           raft::Index at) const {
  const AccountTable& table = accounts_.At(at);
  if (table.size() == table.count("anonymous")) return Revision();
  for (const auto& [name, account] : table) {
    for (const auto& [since, sha256] : account.secrets) {
      if (sha256 == caller.secret_sha256) return since;
    }
  }
  if (!caller.secret_sha256.empty()) return std::nullopt;
  for (const std::string& shown : caller.certificates) {
    for (const auto& [name, account] : accounts_.At(at)) {
      if (std::ranges::count(account.certificates, shown) > 0) {
        return account.created;
      }
    }
  }
  return Revision();
}

std::string Model::Denied(Revision by, const Need& need, raft::Index at) const {
  const std::optional<Revision> account = AccountAt(by, at);
  if (!account.has_value()) return "no account has this secret";
  const std::vector<Grant>& grants = GrantsAt(*account, at);
  const bool allowed =
      need.right == Right::kNone ||
      std::ranges::any_of(grants, [&need](const Grant& grant) {
        if (grant.right < need.right) return false;
        if (grant.registry.empty()) return true;
        if (need.partly) {
          return need.registry.empty() || grant.registry == need.registry;
        }
        return grant.registry == need.registry &&
               AllBegin(grant.prefix, need.range);
      });
  if (allowed) return "";
  return (*account == Revision() ? "without a secret: " : "") +
         WhyDenied(grants, need);
}

Revision Model::OwnerAt(SessionId session, raft::Index at) const {
  const auto found = owners_.find(session);
  return found == owners_.end() ? Revision() : found->second.At(at);
}

bool Model::OwnsAt(Revision by, SessionId session, raft::Index at) const {
  const auto known = known_.find(session);
  const bool open = known != known_.end() && session.value() <= at.value() &&
                    !(known->second.second && *known->second.second <= at);
  const std::optional<Revision> account = AccountAt(by, at);
  return !open || (account.has_value() && *account != Revision() &&
                   OwnerAt(session, at) == *account);
}

std::string Model::Denied(const Caller& caller, const ReadOperation& operation,
                          raft::Index at) const {
  const std::optional<Revision> by = SignatureAt(caller, at);
  if (!by.has_value()) return "no account has this secret";
  if (std::holds_alternative<ListAccounts>(operation)) {
    return Manages(*by, at) ? "" : std::string(kNeedsAccount);
  }
  const auto* keys = std::get_if<Keys>(&operation);
  if (keys != nullptr && keys->process.has_value() &&
      OwnsAt(*by, keys->process->session, at)) {
    return Denied(
        *by,
        {.right = Right::kRead, .registry = keys->registry, .partly = true},
        at);
  }
  const auto* sessions = std::get_if<Sessions>(&operation);
  if (sessions != nullptr && sessions->limit == 1) {
    const ReadReply next = Answer(*sessions, at);
    if (!next.sessions.empty() &&
        OwnsAt(*by, next.sessions.front().session, at)) {
      return "";
    }
    if (at >= version4_from_ && !next.sessions.empty() &&
        next.sessions.front().session.value() == sessions->after.value() + 1 &&
        OwnerAt(next.sessions.front().session, at) == Revision() &&
        Denied(*by, {.right = Right::kRead, .partly = true}, at).empty()) {
      return "";
    }
  }
  return Denied(
      *by, std::visit([](const auto& op) { return ReadNeeds(op); }, operation),
      at);
}

ReadReply Model::ReadAs(const Caller& caller, const ReadOperation& operation,
                        raft::Index at) const {
  ReadReply reply = Read(operation, at);
  if (RefusedByLimits(operation).has_value()) return reply;
  if (std::string denied = Denied(caller, operation, at); !denied.empty()) {
    return {.error = Error::kPermissionDenied,
            .detail = std::move(denied),
            .revision = at};
  }
  const Revision by = *SignatureAt(caller, at);
  for (SessionInfo& session : reply.sessions) {
    if (!OwnsAt(by, session.session, at) &&
        !Denied(by, {.right = Right::kCluster}, at).empty()) {
      session.host = session.life = "";
    }
  }
  // Only a caller that may call a server may read the server's address.
  if (!MayCall(caller, operation, at)) reply.hosts.clear();
  return reply;
}

bool Model::MayCall(const Caller& caller, const ReadOperation& operation,
                    raft::Index at) const {
  const std::optional<Revision> by = SignatureAt(caller, at);
  Need calls =
      std::visit([](const auto& op) { return ReadNeeds(op); }, operation);
  calls.right = Right::kCall;
  return by.has_value() && Denied(*by, calls, at).empty();
}

bool Model::MayRenewAt(const Caller& caller, SessionId session,
                       raft::Index at) const {
  const Revision owner = OwnerAt(session, at);
  if (owner == Revision()) return true;
  // By a secret that it got since, if not by the one that it had.
  for (const raft::Index when : {at, applied_}) {
    const std::optional<Revision> by = SignatureAt(caller, when);
    if (by.has_value() && AccountAt(*by, when) == owner) return true;
  }
  return false;
}

bool Model::Manages(Revision by, raft::Index at) const {
  const std::optional<Revision> account = AccountAt(by, at);
  return account.has_value() && *account != Revision() &&
         HasAll(GrantsAt(*account, at));
}

std::string Model::Denied(const Command& command, raft::Index at) const {
  const Operation& operation = command.operation;
  if (std::holds_alternative<TakeAdminSecret>(operation) ||
      std::holds_alternative<ExpireSessions>(operation) ||
      std::holds_alternative<MarkSessions>(operation) ||
      std::holds_alternative<CloseSessions>(operation) ||
      std::holds_alternative<ForgetReplies>(operation)) {
    return "";
  }
  if (std::holds_alternative<ChangeAccount>(operation)) {
    return Manages(command.by, at) ? "" : std::string(kNeedsAccount);
  }
  Need need =
      std::visit([](const auto& op) { return NeedsFor(op); }, operation);
  const auto* end = std::get_if<EndSession>(&operation);
  if (end != nullptr && end->target != SessionId() &&
      end->target != command.session && !OwnsAt(command.by, end->target, at)) {
    need = {.right = Right::kCluster};
  }
  const bool controls = (end != nullptr && (end->target == SessionId() ||
                                            end->target == command.session)) ||
                        std::holds_alternative<EndProcess>(operation) ||
                        std::holds_alternative<SetHost>(operation);
  if (!controls || at < version4_from_ ||
      OwnerAt(command.session, at) != Revision()) {
    return Denied(command.by, need, at);
  }
  std::map<raft::Index, std::string> used;  // registries, as they were created
  for (const auto& [process, places] : sessions_.at(command.session).places) {
    for (const auto& [name, key] : places) {
      const RegistryModel* registry = FindAt(name, at);
      if (registry == nullptr || !registry->keys.contains(key)) continue;
      for (const Registration& holder : registry->keys.at(key).Latest()) {
        if (holder.pid.session == command.session) {
          used[registry->created] = name;
        }
      }
    }
  }
  for (const auto& [created, name] : used) {
    std::string denied =
        Denied(command.by,
               {.right = Right::kWrite, .registry = name, .partly = true}, at);
    if (!denied.empty()) return denied;
  }
  return Denied(command.by, {.right = Right::kRead, .partly = true}, at);
}

std::string Model::Use(raft::Index index, SessionId session, Revision by) {
  const std::optional<Revision> account = AccountAt(by, index);
  if (!account.has_value()) return "no account has this secret";
  const Revision owner = OwnerAt(session, index);
  if (owner == *account) return "";
  if (owner != Revision()) return "the session belongs to another account";
  owners_[session].Set(index, *account);
  return "";
}

// Whether one of them has the secret.
bool Model::HasSecret(const AccountTable& table, const std::string& sha256) {
  return std::ranges::any_of(table, [&sha256](const auto& one) {
    return std::ranges::count(one.second.secrets, sha256,
                              [](const auto& s) { return s.second; }) > 0;
  });
}

CommandReply Model::Create(raft::Index index, const std::string& name,
                           const CreateAccount& op) {
  AccountTable table = accounts_.Latest();
  if (table.contains(name) || name == "anonymous") {
    return Refuse(Error::kConflict, "account");
  }
  if (table.size() + (table.contains("anonymous") ? 0 : 1) >= kAccounts) {
    return Refuse(Error::kNoSpace, "accounts");
  }
  for (const auto& [other, account] : table) {
    for (const std::string& shown : op.certificates) {
      if (std::ranges::count(account.certificates, shown) > 0) {
        return Refuse(Error::kConflict, "secret");
      }
    }
  }
  if (HasSecret(table, op.secret_sha256)) {
    return Refuse(Error::kConflict, "secret");
  }
  AccountModel account{index, op.grants, op.certificates, {}};
  if (HasAll(op.grants)) account.grants = kAllRights;
  if (!op.secret_sha256.empty()) {
    account.secrets.emplace_back(index, op.secret_sha256);
  }
  table.emplace(name, std::move(account));
  accounts_.Set(index, std::move(table));
  return {};
}

CommandReply Model::Do(raft::Index index, SessionId, const ChangeAccount& op) {
  if (const auto* create = std::get_if<CreateAccount>(&op.what)) {
    return Create(index, op.account, *create);
  }
  AccountTable table = accounts_.Latest();
  const auto* allow = std::get_if<AllowAccount>(&op.what);
  const bool keeps_all = allow != nullptr && HasAll(allow->grants);
  if (op.account == "anonymous") {
    if (allow == nullptr) return Refuse(Error::kInvalid, "account");
    table["anonymous"] = {Revision(), allow->grants, {}, {}};
    if (keeps_all) table.erase("anonymous");
    accounts_.Set(index, std::move(table));
    return {};
  }
  const auto found = table.find(op.account);
  if (found == table.end()) return Refuse(Error::kNotFound, "account");
  AccountModel& account = found->second;
  const bool removes = std::holds_alternative<RemoveAccount>(op.what);
  const bool loses = removes || (allow != nullptr && !keeps_all);
  const bool others = std::ranges::any_of(table, [&op](const auto& one) {
    return one.first != op.account && one.first != "anonymous" &&
           HasAll(one.second.grants);
  });
  if (HasAll(account.grants) && loses && !others) {
    return Refuse(Error::kConflict, "last");
  }
  CommandReply reply;
  if (const auto* renew = std::get_if<RenewSecret>(&op.what)) {
    if (HasSecret(table, renew->secret_sha256)) {
      return Refuse(Error::kConflict, "secret");
    }
    account.secrets.emplace_back(index, renew->secret_sha256);
    if (account.secrets.size() > 2) {
      account.secrets.erase(account.secrets.begin());
    }
  } else if (allow != nullptr) {
    account.grants = keeps_all ? kAllRights : allow->grants;
  } else {
    reply.removed = EndSessionsOf(index, account.created);
    table.erase(found);
  }
  accounts_.Set(index, std::move(table));
  return reply;
}

uint64_t Model::EndSessionsOf(raft::Index index, Revision account) {
  std::vector<SessionId> ending;
  for (const auto& [session, state] : sessions_) {
    if (OwnerAt(session, index) == account) ending.push_back(session);
  }
  uint64_t removed = 0;
  for (const SessionId session : ending) {
    removed += RemoveSession(index, session, Reason::kSessionEnded);
  }
  return removed;
}

CommandReply Model::Do(raft::Index index, SessionId,
                       const TakeAdminSecret& op) {
  if (!taken_.insert(op.secret_sha256).second) {
    return Refuse(Error::kConflict, "taken");
  }
  AccountTable table = accounts_.Latest();
  for (const auto& [name, account] : table) {
    for (const auto& [since, sha256] : account.secrets) {
      if (sha256 == op.secret_sha256) {
        return Refuse(Error::kConflict, "secret");
      }
    }
  }
  const auto [admin, is_new] = table.try_emplace("admin");
  if (is_new) admin->second.created = index;
  admin->second.grants = kAllRights;
  admin->second.secrets.emplace_back(index, op.secret_sha256);
  if (admin->second.secrets.size() > 2) {
    admin->second.secrets.erase(admin->second.secrets.begin());
  }
  accounts_.Set(index, std::move(table));
  return {};
}

ReadReply Model::Answer(const ListAccounts& op, raft::Index at) const {
  AccountTable table = accounts_.At(at);
  table.try_emplace("anonymous", AccountModel{{}, kAllRights, {}, {}});
  ReadReply reply;
  size_t bytes = 0;
  for (auto& [name, account] : table) {
    if (name <= op.after) continue;
    bytes += 64 + name.size();
    for (const Grant& grant : account.grants) {
      bytes += grant.registry.size() + grant.prefix.size() + 16;
    }
    for (const std::string& one : account.certificates) bytes += one.size();
    reply.more = bytes > page_bytes_ && !reply.accounts.empty();
    if (reply.more) break;
    AccountInfo info{.name = name,
                     .grants = account.grants,
                     .certificates = account.certificates,
                     .created = account.created,
                     .secrets = static_cast<uint32_t>(account.secrets.size())};
    for (const auto& [session, owner] : owners_) {
      const std::optional<raft::Index>& ended = known_.at(session).second;
      info.sessions += account.created != Revision() &&
                       owner.At(at) == account.created &&
                       !(ended.has_value() && *ended <= at);
    }
    reply.accounts.push_back(std::move(info));
  }
  return reply;
}

}  // namespace raregistry::registry::checker
