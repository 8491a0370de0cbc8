// Availability demands that a client can write whenever the network and the
// processes allow it. It does not ask any node who leads.
#ifndef RAREGISTRY_SIM_CLUSTER_AVAILABILITY_H_
#define RAREGISTRY_SIM_CLUSTER_AVAILABILITY_H_

#include <cstdint>
#include <vector>

#include "sim/cluster/fault_injector.h"

namespace raregistry::sim {

class Availability {
 public:
  // Both outlive this object.
  Availability(const FaultInjector* faults, const WorldConfig& config)
      : faults_(faults),
        config_(config),
        cut_off_at_(config.clients, Instant(kDegradedFromUs)) {}

  // Call this regularly, while all clients keep writing.
  void Check(Violations* violations);

 private:
  const FaultInjector* const faults_;
  const WorldConfig& config_;
  // When each client last reached no whole majority, or else began to write.
  std::vector<Instant> cut_off_at_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_AVAILABILITY_H_
