// Accounts stores each account's secrets, certificate names and permissions. It
// is part of StateMachine, which includes it in the digest and in snapshots.
#ifndef RAREGISTRY_REGISTRY_STATE_ACCOUNTS_H_
#define RAREGISTRY_REGISTRY_STATE_ACCOUNTS_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "raft/base/fields.h"
#include "registry/protocol/accounts.h"

namespace raregistry::registry {

// The revision that created an account. It is never reused. 0 is `anonymous`.
using AccountId = Revision;

struct Account {
  struct Secret {
    Revision since;
    std::string sha256;
    bool operator==(const Secret&) const = default;
    RAREGISTRY_FIELDS(since, sha256)
  };
  std::string name;
  std::vector<Grant> grants;
  std::vector<std::string> certificates;
  std::vector<Secret> secrets;  // the older one first; two at most
  // The account's open sessions. This is derived from the sessions, so it is
  // not an entry of the state.
  absl::btree_set<SessionId> sessions = {};

  bool MayAll() const { return Allows(grants, {.right = Right::kCluster}); }
  RAREGISTRY_FIELDS(name, grants, certificates, secrets)
};

// The total size of the account's strings.
size_t BytesOf(const Account& account);

class Accounts {
 public:
  Accounts();

  // Whether no account exists and `anonymous` has all permissions.
  bool open() const { return accounts_.size() == 1 && anonymous_may_all_; }
  bool anonymous_may_all() const { return anonymous_may_all_; }

  // The value that identifies a caller in its commands (Command::by): the
  // revision that created its secret, or its account if it uses a certificate.
  // Returns 0 if it presented no account's credentials or no account exists,
  // and nullopt for a secret that no account has.
  std::optional<Revision> Find(const Caller& caller) const;
  // The account that such a value identifies; nullopt if it is no longer valid.
  std::optional<AccountId> OwnerOf(Revision by) const;
  const Account& at(AccountId id) const;
  bool Has(AccountId id) const;
  std::optional<AccountId> FindNamed(std::string_view name) const;

  // Calls f(AccountId, const Account&) in order of name, starting after
  // `after`.
  template <typename F>
  void ForEachAfter(std::string_view after, F&& f) const {
    for (auto it = by_name_.upper_bound(after); it != by_name_.end(); ++it) {
      if (!f(it->second, accounts_.at(it->second))) return;
    }
  }
  size_t size() const { return accounts_.size(); }
  // The hashes that TakeAdminSecret has already accepted.
  const absl::btree_set<std::string>& taken() const { return taken_; }

  // Whether a usable account other than `but` has all permissions.
  bool HasAdministratorBeside(AccountId but) const;
  // Whether another account has the secret, or one of the certificates.
  bool IsTaken(const CreateAccount& account) const;

  void Add(AccountId id, Account account);
  void Remove(AccountId id);
  void Allow(AccountId id, std::vector<Grant> grants);
  // An account keeps two secrets, so a third replaces the oldest.
  void AddSecret(AccountId id, Account::Secret secret);
  void Take(std::string sha256);
  void AddSession(AccountId id, SessionId session);
  void RemoveSession(AccountId id, SessionId session);

 private:
  absl::btree_map<AccountId, Account> accounts_;
  absl::btree_map<std::string, AccountId, std::less<>> by_name_;
  absl::btree_map<Revision, AccountId> by_signature_;  // Command::by
  absl::btree_map<std::string, Revision> by_secret_;
  absl::btree_map<std::string, Revision> by_certificate_;
  absl::btree_set<std::string> taken_;
  bool anonymous_may_all_ = true;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_ACCOUNTS_H_
