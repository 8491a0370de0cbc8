#include "sim/service_watch.h"

#include <algorithm>
#include <utility>

namespace raregistry::sim {
namespace {

// A call to an actor that is moving may wait for two activations.
constexpr int64_t kRoundTripsPerCall = 20;

// Calm's settling times allow for this election timeout.
constexpr int64_t kUsualElectionUs = 400'000;

// With more jitter, the workloads' short leases expire without a fault.
constexpr int64_t kMostJitterUs = 5 * kMillisecond;

Calm::Options CalmOptionsOf(const WorldConfig& config) {
  const LinkProfile& links = config.links;
  const DiskProfile& disk = config.disk;
  const int64_t step_us =
      config.distance.round_trip_us + 2 * (links.delay_us + links.jitter_us) +
      disk.job_us + disk.jitter_us +
      static_cast<int64_t>(config.bounds.node.sync_spacing_us);
  const int64_t tail_us =
      (links.tail > 0 ? links.tail_us : 0) + (disk.tail > 0 ? disk.tail_us : 0);
  return {.slack_us = kRoundTripsPerCall * step_us + 4 * tail_us,
          .elections_us =
              8 * std::max<int64_t>(0, config.election_us - kUsualElectionUs),
          .quota = config.bounds.node.requests_per_second,
          .distance_us = config.distance.round_trip_us,
          .small_queues =
              config.bounds.all_client_queues_bytes > 0 ||
              config.bounds.client_queue_bytes < Bounds().client_queue_bytes};
}

// The injector does not know of these faults, which last for the whole run.
bool HasBuiltInFault(const WorldConfig& config) {
  const LinkProfile& links = config.links;
  return config.cut.at != 0 || links.bytes_per_second > 0 || links.drop > 0 ||
         links.corrupt > 0 || links.jitter_us > kMostJitterUs;
}

}  // namespace

ServiceWatch::ServiceWatch(const WorldConfig& config,
                           const Scheduler* scheduler, Violations* violations)
    : rules_(Calm(scheduler, CalmOptionsOf(config)), violations),
      judges_(!HasBuiltInFault(config)) {}

void ServiceWatch::Poll(const FaultInjector& faults,
                        const ClusterChecker& checker,
                        const WorkloadSet* programs) {
  Calm& calm = rules_.calm();
  next_at_ = calm.now() + kPeriodUs;
  const Cluster& cluster = *faults.injection().cluster;
  bool healthy = faults.IsIdle();
  uint64_t changes = checker.configurations();
  for (uint32_t node = 0; node < cluster.size(); ++node) {
    healthy &= cluster.up(node) || !cluster.IsMember(node);
    changes += cluster.boots(node);
  }
  // Nothing is demanded until the first election.
  const std::optional<uint32_t> leader = cluster.leader();
  if (!std::exchange(has_formed_, has_formed_ || leader.has_value())) {
    changes_ = changes;
    return;
  }
  // A disk that is lost before the first commit can stall the cluster
  // (registry/enrollment/README.md).
  const RejoinEffects& disks = cluster.rejoin_effects();
  healthy &= disks.disk_wiped + disks.blank_image_restored == 0 ||
             checker.state().applied() != raft::Index();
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
