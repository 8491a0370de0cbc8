// The nodes' wall clocks, and the rule that one wrong clock is harmless.
#include "sim/cluster/cluster.h"
#include "sim/cluster/cluster_internal.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr registry::ClusterTime kWallClockStart(1'800'000'000 * kSecond);
constexpr int64_t kWallClockSkewUs = 200'000;
// Covers the skew, and the drift of a silent voter's extrapolated clock.
constexpr raft::Duration kClusterTimeLeadMax = raft::Millis(10'000);

}  // namespace

registry::ClusterTime Cluster::WallTime() const {
  return kWallClockStart +
         raft::Micros(scheduler_->now().value() * options_.wall_clock_speed);
}

void Cluster::ReadWallClock(uint32_t node) {
  Node& reader = at(node);
  const Instant now = scheduler_->now();
  if (now < reader.wall_clock_due ||
      reader.versions.understands < registry::kMessagesSince) {
    return;
  }
  reader.wall_clock_due = now + registry::kClockReadingInterval.value();
  int64_t error_us = Draws(options_.seed, Stream::kWallClock, node, 0)
                         .Between(-kWallClockSkewUs, kWallClockSkewUs);
  Draws draws(options_.seed, Stream::kWallClock);
  if (draws.Below(uint64_t{2} * size()) == node) {
    const int64_t jumps = draws.Chance(500'000) ? now.value() / 2'500'000 : 0;
    const int64_t errors_s[] = {-86'400, -20, 0, 20, 3'600};
    error_us +=
        kSecond *
        errors_s[Draws(options_.seed, Stream::kWallClock, node, 1 + jumps)
                     .Below(5)];
  }
  reader.replica->OnWallClock(WallTime() + raft::Micros(error_us));
}

void Cluster::CheckClusterTime(uint32_t node,
                               const registry::ClockReading& reading) {
  Node& told = at(node);
  const registry::Node& state = told.replica->node();
  const raft::Membership& members = state.raft().members();
  std::erase_if(told.clocks_heard, [&members](raft::NodeId one) {
    return members.Find(one) == nullptr;
  });
  told.clocks_heard.insert(reading.node);
  const auto known =
      std::ranges::count_if(members.members, [&told](const raft::Member& one) {
        return one.after == raft::Standing::kVoter &&
               told.clocks_heard.contains(one.node);
      });
  // A node extrapolates with its monotonic clock.
  const TimeEffects& faults = told.turns.time_effects();
  if (known < 3 || faults.turns_wild + faults.turns_stopped +
                           faults.turns_coarse + faults.turns_after_jump >
                       0) {
    return;
  }
  const raft::Duration lead = state.cluster_time() - WallTime();
  if (lead <= kClusterTimeLeadMax) return;
  violations_->Add(Violation::Kind::kSafety, "never_early",
                   ToString(id(node)) + " has a cluster time that is " +
                       std::to_string(lead.value()) + " us ahead");
}

}  // namespace raregistry::sim
