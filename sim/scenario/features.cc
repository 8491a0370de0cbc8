#include "sim/scenario/features.h"

#include <algorithm>
#include <cstdint>

#include "sim/scenario/accounts.h"
#include "sim/scenario/extremes.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

enum class Feature : uint8_t {
  kSnapshots,
  kEveryFewEntries,
  kMembers,
  kAccounts,
  kSmallPages,
  kSmallBatches
};

// A test that brings its own plan, or asks for the defaults, gets no feature.
bool HasFeature(const SeedOptions& options, Feature feature, uint32_t chance) {
  return !options.standard && !options.plan.has_value() &&
         Draws(options.seed, ShapeKey::kFeatures, feature).Chance(chance);
}

// A node waits for at most twice these bytes, which are one to five entries.
void DrawSnapshotsEveryFewEntries(uint64_t seed, registry::Limits* limits) {
  limits->snapshot_bytes =
      Draws(seed, ShapeKey::kFrequentSnapshots).Between(1, 150);
  limits->snapshot_soonest_bytes = limits->snapshot_bytes;
}

// Snapshots are taken in slices of a few bytes, which go to followers one by
// one or together.
void DrawSnapshotBounds(uint64_t seed, registry::Limits* limits) {
  Draws draws(seed, ShapeKey::kSnapshotBounds);
  const uint64_t every[] = {200, 1'000, 4'000, 16'000};
  limits->snapshot_bytes = every[draws.Below(4)];
  const uint64_t slices[] = {40, 300, 2'000, registry::kSnapshotSliceBytes};
  limits->snapshot_slice_bytes = slices[draws.Below(4)];
  const uint64_t messages[] = {1, 100, 500, raft::kSnapshotPieceBytesMax};
  limits->snapshot_message_bytes = messages[draws.Below(4)];
  const uint64_t kept[] = {1, 2'000, 20'000, registry::kCatchUpBytesMax};
  limits->catch_up_bytes = kept[draws.Below(4)];
  if (draws.Chance(125'000)) {
    limits->snapshot_syncs = uint64_t{4} << draws.Below(3);
    limits->snapshot_gap_syncs = draws.Below(5);
    limits->snapshot_surge_bytes = limits->snapshot_bytes;
  }
}

void DrawWalkOfMembers(Walk walk, Scenario* scenario) {
  const WorldConfig& config = scenario->config;
  const uint64_t seed = scenario->seed;
  const int64_t heal_us = scenario->plan.heal_at_us;
  AddOperations(DrawTransfers(seed, config.nodes, config.clients, heal_us),
                scenario);
  // The heal settles which nodes may stay faulty. A later change could give one
  // of them a vote, and so stop the others.
  const int64_t last_us = heal_us - config.call_deadline_us;
  AddOperations(walk == Walk::kRandom
                    ? DrawChanges(seed, config.nodes, config.clients, last_us)
                    : DrawLongWalk(walk, seed, config.clients, last_us),
                scenario);
}

void DrawSnapshots(const SeedOptions& options, registry::Limits* limits) {
  DrawSnapshotBounds(options.seed, limits);
  if (!HasFeature(options, Feature::kEveryFewEntries, 200'000)) return;
  DrawSnapshotsEveryFewEntries(options.seed, limits);
  // Smaller slices would make each snapshot last for many entries.
  limits->snapshot_slice_bytes = registry::kSnapshotSliceBytes;
}

// A page has from one to about ten items.
void DrawPages(const SeedOptions& options, registry::Limits* limits) {
  if (!HasFeature(options, Feature::kSmallPages, 200'000)) return;
  limits->page_bytes = Draws(options.seed, ShapeKey::kPages).Between(1, 800);
}

void DrawAccounts(const SeedOptions& options, Scenario* scenario) {
  if (options.profile != Profile::kAccounts &&
      !HasFeature(options, Feature::kAccounts, 120'000)) {
    return;
  }
  scenario->config.accounts = true;
  AddOperations(DrawAccountChanges(options.seed, scenario->config.clients,
                                   scenario->EndUs() * 85 / 100),
                scenario);
}

void DrawMembers(const SeedOptions& options, Scenario* scenario) {
  if (!HasFeature(options, Feature::kMembers, 500'000)) return;
  WorldConfig& config = scenario->config;
  config.first_voters = static_cast<uint32_t>(
      Draws(options.seed, ShapeKey::kFirstVoters).Between(2, config.nodes));
  DrawWalkOfMembers(Walk::kRandom, scenario);
}

}  // namespace

void DrawShape(uint64_t seed, WorldConfig* config) {
  const SeedOptions options{.seed = seed};
  registry::Limits& limits = config->bounds.node;
  DrawPages(options, &limits);
  // Slow disks have no time for further syncs.
  if (limits.snapshot_bytes == registry::kSnapshotEveryBytes &&
      config->degraded_sync_us <= kMillisecond &&
      HasFeature(options, Feature::kSnapshots, 500'000)) {
    DrawSnapshots(options, &limits);
  }
}

void DrawFeaturesOfScript(const SeedOptions& options, Scenario* scenario) {
  if (options.standard) return;
  DrawShape(options.seed, &scenario->config);
  if (IsQuiet(options) || !IsOfLeases(options)) return;
  DrawAccounts(options, scenario);
  DrawMembers(options, scenario);
}

void DrawFeatures(const SeedOptions& options, Walk walk, Scenario* scenario) {
  WorldConfig& config = scenario->config;
  const bool walks = options.profile == Profile::kMembership;
  if ((walks && !options.standard) ||
      HasFeature(options, Feature::kSnapshots, 650'000)) {
    DrawSnapshots(options, &config.bounds.node);
  }
  DrawPages(options, &config.bounds.node);
  DrawAccounts(options, scenario);
  if (walks) {
    DrawWalkOfMembers(walk, scenario);
  } else {
    DrawMembers(options, scenario);
  }
}

void DrawFeaturesOfWorkloads(const SeedOptions& options, Scenario* scenario) {
  // The time limits of these runs assume the usual throughput.
  if (scenario->config.degraded_sync_us > 0 ||
      scenario->config.distance.round_trip_us > 0) {
    return;
  }
  if (HasFeature(options, Feature::kEveryFewEntries, 60'000)) {
    DrawSnapshotsEveryFewEntries(options.seed, &scenario->config.bounds.node);
  }
  if (!HasHeavyLoad(*scenario)) {
    DrawPages(options, &scenario->config.bounds.node);
  }
  for (WorkloadSpec& spec : scenario->workloads) {
    if (spec.name == "actors" &&
        HasFeature(options, Feature::kSmallBatches, 200'000)) {
      spec.Set("batch_bytes",
               Draws(options.seed, ShapeKey::kBatchBytes).Between(1, 100));
    }
  }
  if (ChangesMembers(*scenario) ||
      FindWorkload(*scenario, "rejoin") != nullptr ||
      !HasFeature(options, Feature::kMembers, 100'000)) {
    return;
  }
  Scenario changed = *scenario;
  AddMemberChanges(&changed);
  if (IsAllowed(changed)) *scenario = changed;
}

}  // namespace raregistry::sim
