// Distance separates the processes of a world into sites, and adapts the short
// leases and timeouts of simulated clients to the round trip between the sites.
#ifndef RAREGISTRY_SIM_SCENARIO_DISTANCE_H_
#define RAREGISTRY_SIM_SCENARIO_DISTANCE_H_

#include <cstdint>

#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "registry/client/client_options.h"

namespace raregistry::sim {

// Without a round trip, these functions change nothing.
struct Distance {
  int64_t round_trip_us = 0;
  uint32_t sites = 0;  // process p is at site p % sites; 0: each has its own

  raft::Duration Lease(raft::Duration nearby) const;
  // The time that a caller allows for an operation.
  raft::Duration Timeout(raft::Duration nearby) const;
  // Extends the lease and the deadline. The limits that users cannot set get
  // their defaults.
  void Adapt(registry::ClientOptions* options) const;

  bool operator==(const Distance&) const = default;
  RAREGISTRY_FIELDS(round_trip_us, sites)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_DISTANCE_H_
