// SecretChecks decides whether the secret of an HTTP request belongs to an
// account. The front checks this before it opens a client for the secret, so
// that clients with wrong secrets cannot displace those of accounts. Members
// still authorize every request. It does no I/O.
//
// The node's copy of the accounts can lag:
//   1. An account is created through n1, and its program immediately sends a
//      request to n2.
//   2. n2 has not applied the entry yet, and would reject the secret.
// So a secret counts as wrong only after the copy has reached the revision of a
// linearizable read that began after the request arrived. All waiting requests
// share one read.
#ifndef RAREGISTRY_NET_HTTP_SECRET_CHECKS_H_
#define RAREGISTRY_NET_HTTP_SECRET_CHECKS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "registry/http_api/dispatcher.h"
#include "registry/state/accounts.h"

namespace raregistry::net {

enum class SecretStatus : uint8_t {
  kNone,     // the request has no secret
  kAccount,  // an account has it
  kIgnored,  // the cluster has no accounts, and accepts any secret as none
  kWrong,
  kUnknown,  // this node cannot tell, so the members have to
};

// After this time without confirmation, a secret is kUnknown.
inline constexpr raft::Duration kSecretCheckTimeout = raft::Millis(2'000);
// Bounds the reads that a flood of wrong secrets causes.
inline constexpr raft::Duration kBetweenSecretReads = raft::Millis(10);

class SecretChecks {
 public:
  struct Result {
    registry::HttpRequestId request;
    SecretStatus status = SecretStatus::kUnknown;
  };

  // The accounts at the revision `applied`. Null means that there are none.
  void SetAccounts(std::shared_ptr<const registry::Accounts> accounts,
                   registry::Revision applied);
  // False until the node has read its log.
  bool started() const { return applied_.has_value(); }
  // Uses only the local copy, so it never returns kWrong. `sha256` is empty if
  // there is no secret. With kAccount, it sets `account` to the name.
  SecretStatus StatusOf(const std::string& sha256,
                        std::string_view* account = nullptr) const;

  // Produces exactly one Result, after kSecretCheckTimeout at the latest.
  void Confirm(registry::HttpRequestId request, std::string sha256,
               raft::Time now);
  // If this returns true, the host starts a linearizable read, and reports its
  // revision to OnRead, or nullopt if the read has failed.
  bool StartsRead(raft::Time now);
  void OnRead(std::optional<registry::Revision> revision);
  void OnTime(raft::Time now);
  raft::Time NextDeadline() const;

  std::vector<Result> TakeResults() { return std::exchange(results_, {}); }
  bool waiting() const { return !checks_.empty(); }

 private:
  struct Check {
    registry::HttpRequestId request;
    std::string sha256;
    raft::Time deadline;
    uint64_t reads_before = 0;  // reads that began too early to count
    std::optional<registry::Revision> needs;
  };

  bool WantsRead() const;
  void FinishConfirmed();

  std::shared_ptr<const registry::Accounts> accounts_;
  std::optional<registry::Revision> applied_;
  std::deque<Check> checks_;  // in the order of arrival
  std::vector<Result> results_;
  uint64_t reads_ = 0;
  bool reading_ = false;
  raft::Time next_read_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_SECRET_CHECKS_H_
