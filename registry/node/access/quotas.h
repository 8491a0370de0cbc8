// Quotas limits the requests and sessions of each account, so that one program
// cannot take the cluster from the others. Each member applies its own limits
// before a command enters the Raft log. Renewals are never refused, so no name
// is lost because of a quota. An account with the permission `cluster` has no
// quota, because it must be able to repair what a quota blocks. A host does not
// pay for its callers (actor_work.h).
#ifndef RAREGISTRY_REGISTRY_NODE_ACCESS_QUOTAS_H_
#define RAREGISTRY_REGISTRY_NODE_ACCESS_QUOTAS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "raft/raft.h"
#include "registry/protocol/protocol.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// Whether an HTTP front end uses this session for the commands of its clients.
bool IsRelaySession(const StateMachine& state, SessionId id);

class Quotas {
 public:
  // The circumstances in which a command arrives.
  struct Context {
    std::optional<Revision> by;  // see AccessControl::SignatureOf
    bool leading = false;        // the leader has applied an entry of its term
    bool unverified = false;     // the credentials cannot be checked yet
    size_t members = 0;
    raft::Time now;
    // Counts the unapplied commands for which OpensAnonymousSession holds.
    std::function<uint64_t()> count_opening;
  };

  Quotas(const raft::Config& config, uint64_t requests_per_second,
         uint64_t sessions_per_account);

  bool enabled() const {
    return requests_per_second_ > 0 || sessions_per_account_ > 0;
  }
  // Counts a request with the signature `by`.
  bool WithinRate(const StateMachine& state, std::optional<Revision> by,
                  raft::Time now);
  // Likewise, but a host's read for its actors is not counted.
  bool WithinRate(const StateMachine& state, std::optional<Revision> by,
                  const ReadOperation& read, raft::Time now);
  Failure TooManyRequests() const;
  // Counts a command, and returns why it is refused; kOk if it is allowed.
  Failure Refusal(const StateMachine& state, const Command& command,
                  const Context& context);
  static bool OpensAnonymousSession(const StateMachine& state,
                                    const Command& command);

  template <typename F>
  void EachField(F& f) {
    f(requests_, requests_until_);
  }

 private:
  uint64_t requests_per_second_;            // 0: unlimited
  uint64_t sessions_per_account_;           // 0: unlimited
  bool current_rules_;                      // see HasAccessRulesOfVersion4
  bool exempts_actor_work_;                 // see raft::Behavior
  std::map<AccountId, uint64_t> requests_;  // in the current second
  raft::Time requests_until_;               // the end of that second
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ACCESS_QUOTAS_H_
