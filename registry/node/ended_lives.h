// EndedLives finds the sessions of a program that was killed together with its
// embedded node. If that node led, no other member has seen the program's own
// connections close (links.h). ReplicaConnections provides the evidence.
//
// A proxy between the nodes leaves the same evidence when it dies. The leader
// therefore waits for the sessions first, and HolderConnections makes a living
// program contact it. Otherwise:
//   1. A embeds the leader and holds a name. The sidecar of its node restarts.
//   2. The new leader ends A's session, and B gets the name.
//   3. A relies on the name until its next keep-alive.
#ifndef RAREGISTRY_REGISTRY_NODE_ENDED_LIVES_H_
#define RAREGISTRY_REGISTRY_NODE_ENDED_LIVES_H_

#include <string>
#include <vector>

#include "raft/base/behavior.h"
#include "raft/base/types.h"
#include "registry/node/leases.h"
#include "registry/node/links.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// A copy is independent of the original.
class EndedLives {
 public:
  // Older evidence is ignored, and the leases decide.
  static constexpr raft::Duration kEvidenceLasts = raft::Millis(5'000);

  explicit EndedLives(raft::Behavior behavior)
      : waits_(behavior.waits_for_holders()) {}

  // With `ended` false, this takes earlier evidence back.
  void Note(const std::string& life, bool ended, raft::Time now);
  // Whether Take has sessions left to examine. Requires leases.leading().
  // The wait needs no timer, because a leader has a turn for each heartbeat.
  bool IsDue(const Leases& leases, raft::Time now) const;
  // Examines a page of sessions. Returns those of an ended life, except the
  // sessions that this leader has heard, whose own connections decide.
  std::vector<SessionId> Take(const StateMachine& state, const Leases& leases,
                              const Links& links, raft::Time now,
                              size_t page_items = kKeysPageMax);

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(evidence_, leadership_, cursor_, finished_);
  }

 private:
  struct Evidence {
    std::string life;
    raft::Time until;
  };

  // When the wait for all suspected programs ends.
  raft::Time WaitEnd(const Leases& leases) const;
  bool IsValid(const Evidence& evidence, const Leases& leases,
               raft::Time now) const;

  bool waits_;
  std::vector<Evidence> evidence_;
  // The scan: the start of its leadership, and the last session it examined.
  raft::Time leadership_;
  SessionId cursor_;
  bool finished_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ENDED_LIVES_H_
