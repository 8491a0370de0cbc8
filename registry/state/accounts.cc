#include "registry/state/accounts.h"

#include <algorithm>

#include "raft/base/check.h"

namespace raregistry::registry {

size_t BytesOf(const Account& account) {
  size_t bytes = account.name.size();
  for (const Grant& grant : account.grants) {
    bytes += grant.registry.size() + grant.prefix.size() + 16;
  }
  for (const std::string& name : account.certificates) bytes += name.size();
  return bytes;
}

Accounts::Accounts() {
  Add(AccountId(), {.name = std::string(kAnonymous),
                    .grants = {{.right = Right::kCluster}}});
}

std::optional<Revision> Accounts::Find(const Caller& caller) const {
  // A cluster without accounts takes programs that have a secret from
  // elsewhere.
  if (accounts_.size() == 1) return Revision();
  if (!caller.secret_sha256.empty()) {
    const auto found = by_secret_.find(caller.secret_sha256);
    if (found == by_secret_.end()) return std::nullopt;
    return found->second;
  }
  for (const std::string& name : caller.certificates) {
    const auto found = by_certificate_.find(name);
    if (found != by_certificate_.end()) return found->second;
  }
  return Revision();
}

std::optional<AccountId> Accounts::OwnerOf(Revision by) const {
  if (by == Revision()) return AccountId();
  const auto found = by_signature_.find(by);
  if (found == by_signature_.end()) return std::nullopt;
  return found->second;
}

std::optional<AccountId> Accounts::FindNamed(std::string_view name) const {
  const auto found = by_name_.find(name);
  if (found == by_name_.end()) return std::nullopt;
  return found->second;
}

bool Accounts::HasAdministratorBeside(AccountId but) const {
  return std::ranges::any_of(accounts_, [but](const auto& one) {
    return one.first != AccountId() && one.first != but && one.second.MayAll();
  });
}

bool Accounts::IsTaken(const CreateAccount& account) const {
  return by_secret_.contains(account.secret_sha256) ||
         std::ranges::any_of(account.certificates,
                             [this](const std::string& name) {
                               return by_certificate_.contains(name);
                             });
}

void Accounts::Add(AccountId id, Account account) {
  CHECK(by_name_.emplace(account.name, id).second);
  for (const std::string& name : account.certificates) {
    by_certificate_.emplace(name, id);
    by_signature_.emplace(id, id);
  }
  for (const Account::Secret& secret : account.secrets) {
    by_secret_.emplace(secret.sha256, secret.since);
    by_signature_.emplace(secret.since, id);
  }
  const bool added = accounts_.emplace(id, std::move(account)).second;
  CHECK(added);
}

void Accounts::Remove(AccountId id) {
  const auto found = accounts_.find(id);
  const Account& account = found->second;
  by_name_.erase(account.name);
  by_signature_.erase(id);
  for (const std::string& name : account.certificates) {
    by_certificate_.erase(name);
  }
  for (const Account::Secret& secret : account.secrets) {
    by_secret_.erase(secret.sha256);
    by_signature_.erase(secret.since);
  }
  accounts_.erase(found);
}

void Accounts::Allow(AccountId id, std::vector<Grant> grants) {
  Account& account = accounts_.at(id);
  account.grants = std::move(grants);
  if (id == AccountId()) anonymous_may_all_ = account.MayAll();
}

void Accounts::AddSecret(AccountId id, Account::Secret secret) {
  std::vector<Account::Secret>& secrets = accounts_.at(id).secrets;
  by_secret_.emplace(secret.sha256, secret.since);
  by_signature_.emplace(secret.since, id);
  secrets.push_back(std::move(secret));
  if (secrets.size() <= 2) return;
  by_secret_.erase(secrets.front().sha256);
  by_signature_.erase(secrets.front().since);
  secrets.erase(secrets.begin());
}

const Account& Accounts::at(AccountId id) const { return accounts_.at(id); }

bool Accounts::Has(AccountId id) const { return accounts_.contains(id); }

void Accounts::Take(std::string sha256) { taken_.insert(std::move(sha256)); }

void Accounts::AddSession(AccountId id, SessionId session) {
  accounts_.at(id).sessions.insert(session);
}

void Accounts::RemoveSession(AccountId id, SessionId session) {
  accounts_.at(id).sessions.erase(session);
}

}  // namespace raregistry::registry
