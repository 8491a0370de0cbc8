#include "sim/scenario/scenario.h"

#include <algorithm>
#include <initializer_list>

#include "raft/base/check.h"
#include "registry/client/client_options.h"
#include "sim/scenario/aims.h"
#include "sim/scenario/coincidences.h"
#include "sim/scenario/extremes.h"
#include "sim/scenario/features.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/releases.h"
#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

// What lingers ends after the last call that must be answered in spite of it.
constexpr int64_t kLingerMarginUs = 300'000;

// From the return of the clients of a quiet world to their first call that must
// be answered.
constexpr int64_t kClientsReturnUs = 300'000;

// Chance, per million, that damage to disks may take a majority.
constexpr uint32_t kBeyondMinority = 60'000;
// ... and that the cluster is not founded yet.
constexpr uint32_t kUnfounded = 200'000;
// ... and that clients watch.
constexpr uint32_t kWatches = 500'000;

uint32_t DrawNodes(uint64_t seed) {
  return Draws(seed, ShapeKey::kNodes).Chance(500'000) ? 3 : 5;
}

// Swarm: in most seeds what ships, in the others a random few made small.
constexpr uint32_t kTinyBounds = 400'000;

Bounds DrawBounds(uint64_t seed) {
  Draws draws(seed, ShapeKey::kBounds);
  Bounds bounds;
  if (!draws.Chance(kTinyBounds)) return bounds;
  const auto shrink = [&draws](uint64_t* bound,
                               std::initializer_list<uint64_t> values) {
    const bool small = draws.Chance(300'000);
    const uint64_t which = draws.Below(values.size());
    if (small) *bound = values.begin()[which];
  };
  // Small appends or a small window, not both: a leader that has a single entry
  // on its way at a time brings about one through in a round trip and, where
  // every third message is lost, a few in a second. That is no fault to survive
  // but less than what the clients ask for.
  raft::Limits& raft = bounds.raft;
  if (draws.Chance(500'000)) {
    shrink(&raft.append_bytes, {1, 200, 2'000});
    shrink(&raft.append_entries, {1, 2, 5});
  } else {
    shrink(&raft.inflight_appends, {1, 2, 4});
    shrink(&raft.inflight_bytes, {1, 500, 4'000});
  }
  shrink(&raft.uncommitted_bytes, {200, 1'000, 5'000});
  shrink(&bounds.node.waiting_reads, {2, 4, 8});
  shrink(&bounds.node.leases_per_check, {1, 2});
  // Not less: what a queue drops is the end of what a window sent, and only the
  // next heartbeat finds out. With room for one entry a follower gets two of
  // them a heartbeat, fewer than the clients write.
  shrink(&bounds.peer_queue_bytes, {2'000, 8'000});
  shrink(&bounds.client_queue_bytes, {500, 4'000});
  shrink(&bounds.inputs_per_turn, {1, 2, 3});
  shrink(&bounds.node.snapshot_copy_bytes, {1, 300});
  shrink(&raft.apply_lag, {1, 10, 50});
  // A single member must have room for all that watch.
  shrink(&bounds.node.watchers, {8});
  shrink(&bounds.node.history_changes, {2, 10, 50});
  shrink(&bounds.node.history_drops, {1, 2});
  // From one item for each job in a turn to a few.
  if (draws.Chance(600'000)) {
    bounds.node.work_per_turn = uint64_t{1'000} << draws.Below(9);
  }
  shrink(&bounds.node.request_bytes, {4'000, 16'000});
  // An answer that alone is too much for the queue would break every link.
  bounds.node.changes_bytes =
      std::min(bounds.node.changes_bytes, bounds.client_queue_bytes / 2);
  return bounds;
}

WorldConfig DrawConfig(const SeedOptions& options) {
  Draws draws(options.seed, Stream::kShape);
  WorldConfig config;
  config.length_us = options.LengthUs();
  config.nodes = options.nodes.value_or(DrawNodes(options.seed));
  config.clients = static_cast<uint32_t>(draws.Between(4, 8));
  if (options.standard) return config;
  DrawTimers(&draws, &config);
  const uint64_t segment_kib[] = {2, 4, 16, 64};
  config.segment_bytes = segment_kib[draws.Below(4)] << 10;
  config.disk.job_us = draws.Between(50, 400);
  config.disk.jitter_us = draws.Between(10, 200);
  config.disk.tail = static_cast<uint32_t>(draws.Between(0, 5'000));
  config.disk.tail_us = draws.Between(1'000, 50'000);
  DrawLinks(&draws, &config);
  config.bounds = DrawBounds(options.seed);
  // Simulated loads are too light for the real thresholds of the SyncPacer.
  if (Draws pacing(options.seed, ShapeKey::kSyncPacing);
      options.profile == Profile::kDisk && pacing.Chance(250'000)) {
    config.bounds.node.sync_spacing_us =
        static_cast<uint64_t>(pacing.Between(2'000, 20'000));
    config.bounds.node.sync_stall_us = 0;
  }
  return config;
}

// See Scenario::ProgressUs. The round trips are the pre-vote, the vote, the
// first entry, the client's redirection, its request, and the commit.
int64_t DelaysCallsForUs(const Fault& fault, const WorldConfig& config) {
  constexpr int64_t kRoundTripsToServe = 6;
  if (const auto* weather = std::get_if<NodeWeather>(&fault)) {
    return weather->profile.drop > 0 ? weather->length_us : 0;
  }
  const auto* flap = std::get_if<Flap>(&fault);
  const bool too_brief =
      flap != nullptr &&
      flap->whole_us < kRoundTripsToServe * config.distance.round_trip_us;
  return too_brief ? flap->length_us : 0;
}

}  // namespace

int64_t Scenario::LeaderDueUs() const {
  return plan.heal_at_us + kElectionsToLeader * 2 * config.election_us;
}

int64_t Scenario::SilentUntilUs() const {
  return LeaderDueUs() - kClientsReturnUs;
}

int64_t Scenario::ProgressDueUs() const { return LeaderDueUs() + kProgressUs; }

int64_t Scenario::ProgressUs() const {
  int64_t progress_us = kProgressUs;
  for (const Fault& fault : plan.lingering) {
    const int64_t length_us = DelaysCallsForUs(fault, config);
    if (length_us == 0) continue;
    const int64_t ends_us = plan.heal_at_us + length_us;
    progress_us = std::max(progress_us, ends_us - LeaderDueUs() + kProgressUs);
  }
  // A distant client has the default options. It may try every node that is no
  // member, and backs off after each.
  if (config.distance.round_trip_us > 0 &&
      (config.first_voters > 0 || ChangesMembers(*this))) {
    progress_us +=
        (config.nodes - 1) * registry::ClientOptions().backoff_max.value();
  }
  return progress_us;
}

int64_t Scenario::EndUs() const {
  return std::max(config.length_us,
                  plan.lingering.empty() ? LeaderDueUs() : ProgressDueUs());
}

namespace {

// A cluster that is upgraded begins as one of the release before.
void DrawBeginning(const SeedOptions& options, Scenario* scenario) {
  WorldConfig& config = scenario->config;
  config.old_release =
      std::ranges::any_of(scenario->plan.faults, [](const TimedFault& timed) {
        return std::holds_alternative<ChangeRelease>(timed.fault);
      });
  config.unfounded =
      !config.old_release && !options.plan.has_value() &&
      Draws(options.seed, ShapeKey::kUnfounded).Chance(kUnfounded);
}

// From one voter to all: the others are there to join.
void DrawFirstVoters(uint64_t seed, Walk walk, WorldConfig* config) {
  Draws draws(seed, ShapeKey::kFirstVoters);
  const uint32_t fixed = FirstVotersOf(walk);
  if (fixed > 0) config->nodes = kWalkNodes;
  config->first_voters =
      fixed > 0 ? fixed : 1 + static_cast<uint32_t>(draws.Below(config->nodes));
}

// The operations after the heal come late enough for the rules of service.
void DrawLateOperations(const SeedOptions& options, Scenario* scenario) {
  constexpr int64_t kLaterUs = 3'300'000;
  if (options.standard || options.plan.has_value() ||
      !scenario->plan.lingering.empty() ||
      !Draws(options.seed, ShapeKey::kCalm).Chance(300'000)) {
    return;
  }
  for (TimedOperation& operation : scenario->operations) {
    if (operation.at_us > scenario->plan.heal_at_us)
      operation.at_us += kLaterUs;
  }
  scenario->config.length_us = scenario->EndUs() * 85 / 100 + kLaterUs;
}

}  // namespace

Scenario DrawScenario(const SeedOptions& options) {
  Scenario scenario{.seed = options.seed, .config = DrawConfig(options)};
  DrawDistance(options, &scenario.config);
  if (IsQuiet(options) || IsOfLeases(options)) {
    scenario = IsQuiet(options) ? DrawQuiet(options, scenario.config)
                                : DrawLeases(options, scenario.config);
    DrawFeaturesOfScript(options, &scenario);
    DrawMixedReleases(options, /*may_restart=*/false, &scenario);
    return scenario;
  }
  if (IsOfCorners(options) ||
      (options.profile == Profile::kDegraded && !options.plan.has_value())) {
    scenario = IsOfCorners(options) ? DrawCorner(options, scenario.config)
                                    : DrawDegraded(options, scenario.config);
    DrawFeaturesOfScript(options, &scenario);
    return scenario;
  }
  const Walk walk = options.nodes.value_or(kWalkNodes) == kWalkNodes
                        ? DrawWalk(options.seed)
                        : Walk::kRandom;
  if (options.profile == Profile::kMembership) {
    DrawFirstVoters(options.seed, walk, &scenario.config);
  }
  scenario.config.beyond_minority =
      !options.plan.has_value() &&
      Draws(options.seed, ShapeKey::kBeyondMinority).Chance(kBeyondMinority);
  if (options.plan.has_value()) {
    scenario.plan = *options.plan;
  } else {
    scenario.plan.heal_at_us = scenario.config.length_us * 60 / 100;
    scenario.plan = DrawFaultPlan({.seed = options.seed,
                                   .profile = options.profile,
                                   .nodes = scenario.config.nodes,
                                   .clients = scenario.config.clients,
                                   .election_us = scenario.config.election_us,
                                   .heal_at_us = scenario.plan.heal_at_us,
                                   .linger_us = scenario.LeaderDueUs() -
                                                scenario.plan.heal_at_us +
                                                kProgressUs + kLingerMarginUs});
  }
  DrawBeginning(options, &scenario);
  scenario.config.watches =
      !options.plan.has_value() &&
      Draws(options.seed, ShapeKey::kWatches).Chance(kWatches);
  Draws draws(options.seed, ShapeKey::kOperationRate);
  const int64_t drawn = draws.Between(40, 70);
  const int64_t operations =
      options.operations_per_second.value_or(drawn) * options.seconds;
  scenario.operations = DrawOperations(options.seed, scenario.config.clients,
                                       operations, scenario.EndUs() * 85 / 100);
  DrawCoincidences(options, &scenario);
  DrawFeatures(options, walk, &scenario);
  DrawMixedReleases(options, HasCrashes(options.profile), &scenario);
  DrawExtremes(options, &scenario);
  DrawLateOperations(options, &scenario);
  DrawMagnitudes(options, &scenario);
  DrawSmallCache(options, &scenario);
  DrawAims(options, &scenario);
  return scenario;
}

}  // namespace raregistry::sim
