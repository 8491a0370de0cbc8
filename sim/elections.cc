#include "sim/elections.h"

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

}  // namespace raregistry::sim
