#include "sim/scenario/distance.h"

#include <algorithm>

#include "sim/scenario/scenario.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

// A dial may take a sixth of the lease, and needs two round trips.
constexpr int64_t kRoundTripsPerLease = 12;
// Two each to reach a follower, to reach the leader, to open a session, and to
// commit a write.
constexpr int64_t kRoundTripsPerOperation = 8;
// A candidate needs two to win, and one more to be heard.
constexpr int64_t kRoundTripsPerElection = 3;

}  // namespace

raft::Duration Distance::Lease(raft::Duration nearby) const {
  if (nearby == raft::Duration(0)) return nearby;  // permanent
  return raft::Micros(nearby.value() + kRoundTripsPerLease * round_trip_us);
}

raft::Duration Distance::Timeout(raft::Duration nearby) const {
  return raft::Micros(nearby.value() + kRoundTripsPerOperation * round_trip_us);
}

void Distance::Adapt(registry::ClientOptions* options) const {
  if (round_trip_us == 0) return;
  const registry::ClientOptions defaults;
  options->session_ttl = Lease(options->session_ttl);
  options->deadline = Timeout(options->deadline);
  options->attempt_timeout =
      std::max(options->attempt_timeout, defaults.attempt_timeout);
  options->dial_timeout = defaults.dial_timeout;
  options->backoff_max = defaults.backoff_max;
  options->in_flight_max = defaults.in_flight_max;
  *options = registry::WithLeaderCheck(*options);
}

void DrawDistance(const SeedOptions& options, WorldConfig* config) {
  if (options.profile != Profile::kDistant) return;
  Draws draws(options.seed, ShapeKey::kDistance);
  const int64_t round_trip_us = 1'000 * draws.Between(80, 200);
  config->distance = {round_trip_us, draws.Chance(500'000) ? 3U : 0U};
  config->election_us = std::max(WorldConfig().election_us,
                                 kRoundTripsPerElection * round_trip_us);
  config->heartbeat_us = WorldConfig().heartbeat_us;
  // A tiny window would pass only a few entries per second.
  config->bounds = {};
}

}  // namespace raregistry::sim
