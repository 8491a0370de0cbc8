// ClientContract checks one life of a registry::Client.
//   client        It sends only the commands that its caller has issued, and
//                 gives each call one result, by the call's deadline. It calls
//                 a command unavailable only if every attempt was refused. It
//                 warns of a second cluster only if it has met one.
//   lease_belief  It relies on a lease for 95% of the TTL, counted from when it
//                 sent the last keep-alive that succeeded.
//   untouched_requests_succeed  See calm.h.
#ifndef RAREGISTRY_SIM_CONTRACTS_CLIENT_CONTRACT_H_
#define RAREGISTRY_SIM_CONTRACTS_CLIENT_CONTRACT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "registry/client/client_witness.h"
#include "sim/contracts/calm.h"

namespace raregistry::sim {

class ClientContract : public registry::ClientWitness {
 public:
  // The pointers outlive this object.
  ClientContract(Process process, raft::Time now, Calm* calm,
                 Violations* violations)
      : process_(process), calm_(calm), violations_(violations), now_(now) {}

  void OnClientStep(const registry::Client& client,
                    const registry::ClientEvent& event,
                    const registry::ClientEffects& effects) override;
  // The client believes that the session lives until this time.
  void CheckBelief(registry::SessionId session, raft::Time valid_until);

 private:
  using CommandName = std::pair<registry::SessionId, registry::Sequence>;
  struct Call {
    Instant began;
    raft::Time deadline;
    bool must_succeed = false;  // unless a fault touches it
    bool waits = false;         // for a change, or for due messages
    uint32_t session = 0;
    std::optional<registry::Operation> operation = {};
    std::optional<CommandName> sent_as = {};
    uint64_t attempts = 0;  // that no node has refused
  };
  struct Lease {
    raft::Duration ttl;
    raft::Time alive_at;
  };

  void OnStart(const registry::Client& client,
               const registry::StartCall& start);
  void OnSent(const registry::Client& client,
              const registry::ClientRequest& request);
  void OnCommandSent(const registry::Client& client, uint64_t request,
                     const registry::Command& command);
  void OnResponse(const registry::ClientResponse& response);
  void OnDone(const registry::CallDone& done, bool canceled);
  void Fail(const char* rule, const std::string& text);

  const Process process_;
  Calm* const calm_;
  Violations* const violations_;
  raft::Time now_;
  bool met_old_release_ = false;
  Instant overloaded_at_;  // when a node last refused a request for its load
  std::set<raft::FoundingId> foundings_;  // that nodes have stated
  std::map<registry::CallId, Call> calls_;
  std::set<std::pair<raft::Time, registry::CallId>> deadlines_;
  std::set<registry::CallId> unsent_;  // commands
  std::map<CommandName, registry::CallId> sent_;
  // These three are by the ID of the request.
  std::map<uint64_t, registry::CallId> attempts_;
  std::map<uint64_t, std::pair<registry::SessionId, raft::Time>> keep_alives_;
  std::map<uint64_t, Lease> opens_;
  // Any attempt may be the one that opens a session, so the first one counts.
  std::map<std::string, raft::Time> first_opens_;  // by nonce
  std::optional<Lease> opened_;                    // by the current response
  std::map<registry::SessionId, Lease> leases_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_CLIENT_CONTRACT_H_
