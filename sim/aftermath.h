// Aftermath is the last phase of a run. All clients have left, and the wall
// clocks are correct again. The nodes must then return to normal
// (checkers/normal_state.h).
#ifndef RAREGISTRY_SIM_AFTERMATH_H_
#define RAREGISTRY_SIM_AFTERMATH_H_

#include "sim/cluster/cluster.h"

namespace raregistry::sim {

class Aftermath {
 public:
  // With `until_empty`, this also waits for the clients' leases to expire, and
  // for the nodes to forget those clients.
  Aftermath(Cluster* cluster, Violations* violations, Instant now,
            bool until_empty);

  // Returns whether the phase is over, with or without a violation.
  bool Poll(Instant now);

 private:
  struct Abnormal {
    std::string checker;
    std::string text;
  };
  bool IsLost(raft::NodeId member) const;
  bool WaitsForPromotion(const raft::Membership& members) const;
  Abnormal Examine(uint32_t node) const;

  Cluster* const cluster_;
  Violations* const violations_;
  const Instant deadline_;
  const bool until_empty_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_AFTERMATH_H_
