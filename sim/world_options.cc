#include "sim/world_options.h"

#include <algorithm>
#include <variant>

#include "sim/cluster/addresses.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {

ClusterOptions ClusterOptionsOf(const Scenario& scenario,
                                const FileObserver& files,
                                const NodeObserver& nodes) {
  const WorldConfig& config = scenario.config;
  ClusterOptions options{.seed = scenario.seed,
                         .nodes = config.nodes,
                         .first_voters = config.first_voters,
                         .old_release = config.old_release,
                         .unfounded = config.unfounded,
                         .heartbeat = raft::Micros(config.heartbeat_us),
                         .election = raft::Micros(config.election_us),
                         .storage = raft::storage::StorageOptions::Tiny(),
                         .disk = config.disk,
                         .bounds = config.bounds,
                         .cut = config.cut,
                         .accounts = config.accounts,
                         .lying_disks = config.lying_disks,
                         .beyond_minority = config.beyond_minority,
                         .on_file_operation = files,
                         .observer = nodes};
  options.releases = config.releases;
  options.distant = config.distance.round_trip_us > 0;
  options.lead_after_snapshot = config.lead_after_snapshot;
  options.lease_only = config.lease_only;
  if (config.leader.has_value()) options.first_leader = config.leader->node;
  options.storage.segment_bytes = config.segment_bytes;
  if (!scenario.workloads.empty()) options.spare = SpareProcess(scenario) + 1;
  if (const auto* loss = FindDisaster(scenario)) options.grows = loss->grows;
  if (const WorkloadSpec* rejoin = FindWorkload(scenario, "rejoin")) {
    options.rejoin = raft::Millis(rejoin->Get("silence_ms"));
  }
  for (const WorkloadSpec& spec : scenario.workloads) {
    options.wall_clocks |= KindOf(spec).needs_wall_clocks(scenario, spec);
  }
  const WorkloadSpec* actors = FindWorkload(scenario, "actors");
  options.meters = (actors != nullptr && actors->Has("reports")) ||
                   FindWorkload(scenario, "incidents") != nullptr;
  if (actors != nullptr && actors->Has("messages")) {
    Draws draws(scenario.seed, ShapeKey::kWallClockSpeed);
    if (draws.Chance(250'000)) options.wall_clock_speed = 30;
  }
  if (const raft::Version old(config.old_version); old != raft::Version()) {
    options.old_versions = {old, old};
  }
  return options;
}

WorkloadOptions WorkloadOptionsOf(const Scenario& scenario) {
  const WorldConfig& config = scenario.config;
  WorkloadOptions options{
      .seed = scenario.seed,
      .first_process = config.nodes,
      .clients = config.clients,
      .deadline = raft::Micros(config.call_deadline_us),
      .progress_deadline = raft::Micros(scenario.ProgressUs()),
      .answer = raft::Micros(config.answer_us),
      .lease = raft::Micros(config.lease_us),
      .watches = config.watches || config.watch_us > 0,
      .watch = raft::Micros(config.watch_us),
      // Beside workloads, the clients are anonymous, as the programs are.
      .accounts = config.accounts && scenario.workloads.empty(),
      .degraded_sync_us =
          scenario.workloads.empty() ? config.degraded_sync_us : 0,
      .distance = config.distance,
      .cluster_checks = config.cluster_checks,
      .page_items = config.bounds.node.page_items,
      .page_bytes = config.bounds.node.page_bytes};
  for (uint32_t i = 0; i < config.nodes; ++i) {
    options.endpoints.push_back(ClientAddress(i));
  }
  return options;
}

}  // namespace raregistry::sim
