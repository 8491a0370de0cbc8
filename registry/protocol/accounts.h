// The operations on accounts, which identify clients and carry their
// permissions. Permissions are replicated state, so a command is authorized at
// its position in the log, and a read at its revision.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_ACCOUNTS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_ACCOUNTS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/version.h"
#include "registry/protocol/rights.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

inline constexpr size_t kAccountsMax = 1024;
inline constexpr size_t kAccountNameBytesMax = 64;
inline constexpr size_t kSecretHashBytes = 32;  // SHA-256
inline constexpr size_t kCertificatesMax = 8;   // of one account
inline constexpr size_t kCertificateBytesMax = 255;
// The account of clients that present no secret or certificate of an account.
inline constexpr std::string_view kAnonymous = "anonymous";
// The account that gets the secret from the configuration (TakeAdminSecret).
inline constexpr std::string_view kAdministrator = "admin";

// Allows only letters, digits and "._-@", because the name appears unescaped in
// logs and HTTP headers.
bool IsAccountName(std::string_view name);

// The credentials of a connection. It has only the hash of the secret, because
// SecretHider replaces the secret at the member's port.
struct Caller {
  static constexpr std::string_view kName = "Caller";
  std::string secret_sha256;              // empty: none
  std::vector<std::string> certificates;  // the names in its certificate
  bool operator==(const Caller&) const = default;
  RAREGISTRY_FIELDS(secret_sha256, certificates)
};

// Creates an account. Its programs authenticate either with a secret or with
// names in their certificates.
struct CreateAccount {
  static constexpr std::string_view kName = "CreateAccount";
  std::vector<Grant> grants;
  std::string secret_sha256;
  std::vector<std::string> certificates;
  bool operator==(const CreateAccount&) const = default;
  RAREGISTRY_FIELDS(grants, secret_sha256, certificates)
};
// Replaces the account's permissions. The names that it holds stay registered.
struct AllowAccount {
  static constexpr std::string_view kName = "AllowAccount";
  std::vector<Grant> grants;
  bool operator==(const AllowAccount&) const = default;
  RAREGISTRY_FIELDS(grants)
};
// Adds a new secret. The previous secret stays valid until the next renewal.
struct RenewSecret {
  static constexpr std::string_view kName = "RenewSecret";
  std::string secret_sha256;
  bool operator==(const RenewSecret&) const = default;
  RAREGISTRY_FIELDS(secret_sha256)
};
// Removes the account and ends its sessions, which releases its names.
struct RemoveAccount {
  static constexpr std::string_view kName = "RemoveAccount";
  bool operator==(const RemoveAccount&) const = default;
  RAREGISTRY_FIELDS()
};

// Requires an account with Right::kCluster. `anonymous` can never manage
// accounts, whatever its permissions. Otherwise an unauthenticated client could
// create an account before authentication is required, and keep it afterwards.
struct ChangeAccount {
  static constexpr std::string_view kName = "ChangeAccount";
  static constexpr raft::Version kSince{3};
  using What =
      std::variant<CreateAccount, AllowAccount, RenewSecret, RemoveAccount>;
  std::string account;
  What what;
  bool operator==(const ChangeAccount&) const = default;
  RAREGISTRY_FIELDS(account, what)
};

// Makes the hash in the leader's configuration a secret of the account `admin`,
// which gets all permissions. Only the leader may propose this. Each hash is
// accepted only once, so that an old configuration file cannot bring back a
// leaked secret.
struct TakeAdminSecret {
  static constexpr std::string_view kName = "TakeAdminSecret";
  static constexpr raft::Version kSince{3};
  std::string secret_sha256;
  bool operator==(const TakeAdminSecret&) const = default;
  RAREGISTRY_FIELDS(secret_sha256)
};

// Lists the accounts whose names sort after `after`, as many as fit into a
// response.
struct ListAccounts {
  static constexpr std::string_view kName = "ListAccounts";
  static constexpr raft::Version kSince{3};
  std::string after;
  bool operator==(const ListAccounts&) const = default;
  RAREGISTRY_FIELDS(after)
};
struct AccountInfo {
  static constexpr std::string_view kName = "AccountInfo";
  std::string name;
  std::vector<Grant> grants;
  std::vector<std::string> certificates;
  Revision created;       // 0: `anonymous`, which is always there
  uint32_t secrets = 0;   // the number of valid secrets
  uint64_t sessions = 0;  // open ones
  bool operator==(const AccountInfo&) const = default;
  RAREGISTRY_FIELDS(name, grants, certificates, created, secrets, sessions)
};

// The details of kPermissionDenied, in addition to those from WhyDenied.
inline constexpr std::string_view kWithoutSecret = "without a secret: ";
inline constexpr std::string_view kWrongSecret = "no account has this secret";
inline constexpr std::string_view kOtherSession =
    "the session belongs to another account";
// A host tells its callers of its own denial with this text and a permission.
inline constexpr std::string_view kHostLacks = "the host's account lacks ";
inline constexpr std::string_view kNeedsAccount =
    "accounts are managed with the secret of one that has the right cluster";

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_ACCOUNTS_H_
