#include "sim/elections.h"

#include <algorithm>
#include <optional>

namespace raregistry::sim {

int64_t OldSplitVotesUs(const Cluster& cluster, int64_t round_trip_us) {
  uint32_t old_nodes = 0;
  for (uint32_t node = 0; node < cluster.size(); ++node) {
    if (!cluster.up(node)) continue;
    const raft::Config& config = cluster.replica(node)->node().raft().config();
    old_nodes += config.versions.understands < raft::Version(6);
  }
  if (old_nodes < 2) return 0;
  const int64_t campaign_us = 2 * round_trip_us;
  int64_t total_us = 0;
  for (int64_t retry_us = 14'000; retry_us < campaign_us; retry_us *= 2) {
    total_us += campaign_us + retry_us;
  }
  return total_us;
}

bool IsHandingOver(const Cluster& cluster) {
  for (uint32_t node = 0; node < cluster.size(); ++node) {
    if (!cluster.up(node)) continue;
    const raft::Raft& raft = cluster.replica(node)->node().raft();
    if (raft.role() == raft::Role::kCandidate &&
        raft.campaign() == raft::Campaign::kOrdered) {
      return true;
    }
  }
  return false;
}

void RecentLeader::Observe(const Cluster& cluster, Instant now) {
  const std::optional<uint32_t> leader = cluster.leader();
  if (!leader.has_value()) return;
  led_at_ = now;
  if (node_ != *leader) clock_stood_ = false;
  clock_stood_ |= cluster.LeaderClockStands();
  if (cluster.LeaderClockStands()) clock_stood_at_ = now;
  node_ = *leader;
}

bool RecentLeader::MayHaveJustGone(const FaultInjector& injector,
                                   const ClusterChecker& checker,
                                   Instant since) const {
  if (led_at_ <= since) return false;
  // A leader whose clock stands still sends heartbeats only when its clients
  // ask, so a follower deposes it whenever they pause for an election timeout.
  if (injector.restless() || clock_stood_) return true;
  // A membership change has removed a faulty leader, and its request to take
  // over may have been lost.
  const uint32_t bit = uint32_t{1} << node_;
  return (injector.sick() & bit) != 0 &&
         std::ranges::none_of(checker.electorates(), [bit](Electorate voters) {
           return (voters & bit) != 0;
         });
}

void FoundingDelay::Observe(const Cluster& cluster,
                            const FaultInjector& injector, Instant now) {
  const uint32_t founders = first_voters_ == 0 ? cluster.size() : first_voters_;
  bool faulty = false;
  bool waits = false;
  for (uint32_t node = 0; node < founders; ++node) {
    if ((injector.sick() >> node & 1) != 0) {
      faulty = true;
    } else if (cluster.up(node)) {
      if (cluster.replica(node)->node().raft().config().founded) return;
      waits = true;
    }
  }
  if (faulty && waits && !injector.IsIdle()) until_ = now;
}

}  // namespace raregistry::sim
