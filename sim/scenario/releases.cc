#include "sim/scenario/releases.h"

#include <cstdint>
#include <variant>
#include <vector>

#include "raft/base/behavior.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"

namespace raregistry::sim {
namespace {

constexpr uint64_t kOlderReleases = 2;

// `newest` is 0 for the current release, and 1 for the release before it.
raft::Release DrawRelease(uint64_t newest, Draws* draws) {
  const uint64_t age = newest + draws->Below(kOlderReleases + 1 - newest);
  return raft::kReleases[raft::kReleases.size() - 1 - age];
}

void AddChangesOfRelease(Draws* draws, Scenario* scenario) {
  const int64_t heal_us = scenario->plan.heal_at_us;
  if (heal_us <= 0) return;
  Scenario changed = *scenario;
  for (uint64_t count = draws->Below(4); count > 0; --count) {
    const auto node = static_cast<uint32_t>(draws->Below(changed.config.nodes));
    const ChangeRelease change{
        .victim = {draws->Chance(300'000) ? Victim::kLeader : node},
        .down_us = draws->Between(1'000, 300'000),
        .release = DrawRelease(0, draws)};
    AddFault(draws->Between(heal_us / 8, heal_us - 1), change, &changed);
  }
  if (IsAllowed(changed)) *scenario = changed;
}

}  // namespace

void DrawMixedReleases(const SeedOptions& options, bool may_restart,
                       Scenario* scenario) {
  WorldConfig& config = scenario->config;
  Draws draws(options.seed, ShapeKey::kReleases);
  // The rules of degraded runs demand service on slow links, where release 1.5
  // is known to lose leases.
  if (options.standard || options.plan.has_value() || config.nodes < 2 ||
      config.degraded_sync_us > 0 || !draws.Chance(100'000)) {
    return;
  }
  for (uint32_t i = 0; i < config.nodes; ++i) {
    config.releases.push_back(DrawRelease(0, &draws));
  }
  const uint64_t older = draws.Below(config.nodes);
  const uint64_t current = older + 1 + draws.Below(config.nodes - 1);
  config.releases[older] = DrawRelease(1, &draws);
  config.releases[current % config.nodes] = raft::kCurrentRelease;
  for (TimedFault& timed : scenario->plan.faults) {
    if (auto* change = std::get_if<ChangeRelease>(&timed.fault)) {
      change->release = DrawRelease(change->old ? 1 : 0, &draws);
    }
  }
  if (may_restart) AddChangesOfRelease(&draws, scenario);
}

}  // namespace raregistry::sim
