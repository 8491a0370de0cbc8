// Admission decides whether the leader lets a client's command enter the Raft
// log. A refused command certainly has no effect. The checks run in this order,
// and the first refusal counts: content, time stamp, room, the permissions of
// `anonymous`, quotas, the permissions of an account, and credentials. A quota
// therefore also slows down an account whose commands are denied.
#ifndef RAREGISTRY_REGISTRY_NODE_ADMISSION_H_
#define RAREGISTRY_REGISTRY_NODE_ADMISSION_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "raft/raft.h"
#include "registry/node/access/access_control.h"
#include "registry/node/access/quotas.h"
#include "registry/node/memory_limits.h"
#include "registry/node/messages/cluster_clock.h"
#include "registry/node/node_config.h"
#include "registry/node/pending_load.h"
#include "registry/protocol/protocol.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class Admission {
 public:
  // What the leader knows; valid for one command.
  struct View {
    const NodeConfig& config;
    const raft::Raft& raft;
    const StateMachine& state;
    const AccessControl& access;
    const ClusterClock& clock;
    const PendingLoad& load;
    const MemoryLimits& memory;
    Room room = Room::kEnough;
    bool leading = false;  // it has applied an entry of its term
    raft::Time now;
    bool accounts_pending = false;  // it has accepted a change of accounts

    MemoryLimits::Use memory_use() const {
      return {raft.members(), state.memory(), load.record_growth()};
    }
  };
  // A command on its way into the log. The checks complete its fields.
  struct Candidate {
    ConnectionId connection;
    raft::Bytes payload;
    Command command;
    uint64_t growth = 0;  // of the memory for records and messages
    bool lacks_room = false;
    bool denied = false;  // for its account's permissions
    Allowance allowance = Allowance::kUnstamped;  // the caller's, for a Take
  };

  explicit Admission(const NodeConfig& config)
      : quotas_(config.raft, config.limits.requests_per_second,
                config.limits.sessions_per_account) {}

  // Parses the payload, and checks what does not depend on the caller or on the
  // load. Both functions return kOk, or the refusal.
  Failure CheckContent(const View& view, Candidate* candidate);
  // Runs the other checks, and stamps and signs the command. For
  // `count_opening`, see Quotas::Context.
  Failure Admit(const View& view, Candidate* candidate,
                const std::function<uint64_t()>& count_opening);

  // Reads count toward the same quotas.
  Quotas& quotas() { return quotas_; }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(quotas_, opens_wait_until_);
  }

 private:
  bool DelaysForIdentity(const View& view, Operation* operation);

  Quotas quotas_;
  std::optional<raft::Time> opens_wait_until_;  // see DelaysForIdentity
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ADMISSION_H_
