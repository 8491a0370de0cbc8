#include "sim/service_watch.h"

#include <algorithm>
#include <utility>

namespace raregistry::sim {
namespace {

// A call to an actor that is moving may wait for two activations.
constexpr int64_t kRoundTripsPerCall = 20;

int64_t SlackUs(const WorldConfig& config) {
  return kRoundTripsPerCall *
         (config.distance.round_trip_us + 2 * config.links.delay_us +
          config.disk.job_us + config.bounds.node.sync_spacing_us);
}

}  // namespace

// An enumerated crash point is a fault that the injector does not know.
ServiceWatch::ServiceWatch(const WorldConfig& config,
                           const Scheduler* scheduler, Violations* violations)
    : rules_(Calm(scheduler, SlackUs(config),
                  config.bounds.node.requests_per_second),
             violations),
      judges_(config.cut.at == 0) {}

void ServiceWatch::Poll(const FaultInjector& faults,
                        const ClusterChecker& checker,
                        const WorkloadSet* programs) {
  Calm& calm = rules_.calm();
  next_at_ = calm.now() + kPeriodUs;
  const Cluster& cluster = *faults.injection().cluster;
  bool healthy = faults.IsIdle();
  uint64_t changes = checker.configurations();
  for (uint32_t node = 0; node < cluster.size(); ++node) {
    healthy &= cluster.up(node) && cluster.IsMember(node);
    changes += cluster.boots(node);
  }
  // Nothing is demanded until the first election.
  const std::optional<uint32_t> leader = cluster.leader();
  if (!std::exchange(has_formed_, has_formed_ || leader.has_value())) {
    changes_ = changes;
    return;
  }
  if (std::exchange(changes_, changes) != changes || !healthy) {
    calm.Disturb();
  }
  if (const Instant late = faults.injection().network->last_duplicate();
      late != Instant()) {
    calm.Disturb(late);
  }
  const std::optional<Instant> until =
      programs == nullptr ? std::nullopt : programs->FaultyUntil();
  if (until.has_value()) {
    calm.Disturb(*until);
  }
  if (judges_ && healthy && until < calm.now()) {
    calm.Begin();
  }
  if (calm.begun() && leader.has_value()) {
    rules_.Examine(checker.state(),
                   cluster.replica(*leader)->node().cluster_time());
  }
}

}  // namespace raregistry::sim
