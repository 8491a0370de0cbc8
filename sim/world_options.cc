#include "sim/world_options.h"

#include <algorithm>
#include <variant>

#include "sim/cluster/addresses.h"

namespace raregistry::sim {
namespace {

bool IsOfClocks(const Fault& fault) {
  return std::holds_alternative<WildClock>(fault) ||
         std::holds_alternative<ClockJump>(fault) ||
         std::holds_alternative<CoarseClock>(fault);
}
bool BreaksClocks(const TimedFault& timed) { return IsOfClocks(timed.fault); }

}  // namespace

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
  options.storage.segment_bytes = config.segment_bytes;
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
      .accounts = config.accounts,
      .judge_ages = std::ranges::none_of(scenario.plan.faults, BreaksClocks) &&
                    std::ranges::none_of(scenario.plan.lingering, IsOfClocks),
      .degraded_sync_us = config.degraded_sync_us};
  for (uint32_t i = 0; i < config.nodes; ++i) {
    options.endpoints.push_back(ClientAddress(i));
  }
  return options;
}

}  // namespace raregistry::sim
