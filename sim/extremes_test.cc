// Checks that seeds set every option of a node, and that the draws of
// scenario/extremes.h take effect in every world.
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <vector>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "raft/testing/long_suite.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/scenario/worlds.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

using NameSet = std::set<std::string>;

// A real node gets all of its limits through ReplicaOptions. Seeds must change
// every field of that struct, except these.
NameSet OptionsThatNoSeedSets() {
  return {
      // An operator names initial members that will never start. The simulated
      // operators do not.
      "absent",
      // Replaces the addresses in the Raft log. Simulated members never move.
      "listed",
      // Only refuses a start, which Cluster::TryWrongDirectory checks.
      "self",
      // Only the world `proxies` sets it.
      "lease_only",
      // Only replays of releases before 1.5 read it.
      "limits.freed_per_turn",
      // Only the scenario output_reserve fits it to small queues.
      "limits.reserved_response_bytes",
      // A small value would hide corrupt lengths.
      "limits.frame_progress_bytes",
      // Replica overwrites it with `versions`.
      "storage.understands",
  };
}

template <typename T, typename F>
void VisitOptions(const T& value, const F& visit) {
  value.Fields(visit);
}

// If this does not compile, the struct has a new field. List the field below,
// and let some seeds draw it.
#define VISIT_OPTIONS(Type, ...)                                               \
  template <typename F>                                                        \
  void VisitOptions(const Type& value, const F& visit) {                       \
    const auto& [__VA_ARGS__] = value;                                         \
    const std::vector<std::string> names = absl::StrSplit(#__VA_ARGS__, ", "); \
    auto name = names.begin();                                                 \
    std::apply([&](const auto&... field) { (visit(*name++, field), ...); },    \
               std::tie(__VA_ARGS__));                                         \
  }
VISIT_OPTIONS(raft::storage::StorageOptions, segment_bytes, block_bytes,
              zero_ahead_bytes, understands)
VISIT_OPTIONS(registry::ReplicaOptions, data_dir, self, members, listed, absent,
              founding_wait, peer_address, cluster, heartbeat, election,
              session_ttl_max, lease_only, room_retry, versions, seed, boot,
              storage, raft_limits, limits, peer_queue_bytes_max,
              client_queue_bytes_max, all_client_queues_bytes_max, clients_max,
              clients_max_text, life, dial_backoff_min, dial_backoff_max,
              handshake, frame_timeout, memory, release, behavior)
#undef VISIT_OPTIONS

using OptionDigests = std::map<std::string, uint64_t>;

template <typename T>
OptionDigests DigestsOf(const T& options, const std::string& prefix = "") {
  OptionDigests digests;
  VisitOptions(
      options, [&]<typename Field>(std::string_view name, const Field& field) {
        const std::string path = prefix + std::string(name);
        if constexpr (std::is_same_v<Field, raft::storage::StorageOptions> ||
                      (raft::HasFields<Field> &&
                       !std::is_same_v<Field, raft::NodeId>)) {
          digests.merge(DigestsOf(field, path + "."));
        } else if constexpr (std::is_same_v<Field, raft::Behavior>) {
          digests[path] = static_cast<uint64_t>(field.release());
        } else {
          digests[path] = raft::DigestOf(field);
        }
      });
  return digests;
}

template <typename T>
void AddChanged(const T& options, NameSet* changed) {
  const OptionDigests defaults = DigestsOf(T());
  for (const auto& [name, digest] : DigestsOf(options)) {
    if (digest != defaults.at(name)) changed->insert(name);
  }
}

// Returns the counters that are not zero.
NameSet RunAndCount(const Scenario& scenario, const Observers& observers = {}) {
  const SimulationResult result = Simulate(scenario, observers);
  for (const Violation& violation : result.violations) {
    ADD_FAILURE() << "seed " << scenario.seed << ", " << violation.checker
                  << ": " << violation.text;
  }
  NameSet seen;
  for (const auto* counters : {&result.faults, &result.counts}) {
    for (const auto& [name, count] : *counters) {
      if (count > 0) seen.insert(name);
    }
  }
  return seen;
}

TEST(ExtremesTest, SeedsSetEveryOptionOfANode) {
  NameSet changed;
  Observers observers;
  observers.nodes.on_boot = [&](const registry::ReplicaOptions& options) {
    AddChanged(options, &changed);
  };
  NameSet drawn;
  for (const char* world : {kClusterWorld, "names", kMixedWorld}) {
    SCOPED_TRACE(world);
    for (uint64_t seed = 1; seed <= 200; ++seed) {
      // To save time, a seed runs only if it draws something new.
      const Scenario scenario = DrawWorld(world, {.seed = seed, .seconds = 3});
      const size_t before = drawn.size();
      AddChanged(scenario.config.bounds, &drawn);
      if (scenario.config.embedded) drawn.insert("embedded");
      if (scenario.config.old_release) drawn.insert("old_release");
      if (!scenario.config.releases.empty()) drawn.insert("releases");
      if (const LoseCluster* loss = FindDisaster(scenario)) {
        drawn.emplace(ToString(loss->way_back));
      }
      if (drawn.size() > before) RunAndCount(scenario, observers);
    }
  }
  NameSet unchanged;
  for (const auto& [name, digest] : DigestsOf(registry::ReplicaOptions())) {
    if (!changed.contains(name)) unchanged.insert(name);
  }
  EXPECT_EQ(unchanged, OptionsThatNoSeedSets())
      << "Draw each new option in sim/scenario/extremes.cc.";
}

TEST(MixedReleasesTest, BothOlderAndNewerNodesLead) {
  for (const char* world : {kClusterWorld, kMixedWorld}) {
    NameSet missing = {"turns_of_older_leader", "turns_of_newer_leader",
                       "releases_changed"};
    for (uint64_t seed = 1; seed <= 100 && !missing.empty(); ++seed) {
      const Scenario scenario = DrawWorld(world, {.seed = seed, .seconds = 3});
      if (scenario.config.releases.empty()) continue;
      for (const std::string& name : RunAndCount(scenario)) missing.erase(name);
    }
    EXPECT_EQ(missing, NameSet()) << world;
  }
}

TEST(ExtremesTest, EveryWorldReachesThem) {
  for (const WorldKind& world : WorldKinds()) {
    // The rules of `neighbors` allow no faults, and the members of `incidents`
    // never change.
    if (world.name == "neighbors" || world.name == "incidents") continue;
    const bool basic = world.name == kClusterWorld || world.name == "names";
    if (!basic && !raft::InLongSuite()) continue;
    SCOPED_TRACE(world.name);
    NameSet missing = {"learner_turns", "leaders_after_snapshot"};
    if (!world.has_programs) {
      missing.insert({"all_client_queues_full", "clients_refused"});
    }
    for (uint64_t seed = 1; seed <= 2'000 && !missing.empty(); ++seed) {
      Scenario scenario =
          DrawWorld(world.name,
                    {.seed = seed, .seconds = 5, .profile = Profile::kProcess});
      if (IsRace(scenario)) scenario.workloads.front().Set("programs", 10);
      // Runs of programs take much longer with tiny limits.
      const bool tiny = scenario.config.bounds.node.batch_items != UINT64_MAX;
      if (!scenario.config.lead_after_snapshot || tiny == world.has_programs ||
          (!ChangesMembers(scenario) && !FindWorkload(scenario, "rejoin"))) {
        continue;
      }
      for (const std::string& name : RunAndCount(scenario)) missing.erase(name);
    }
    EXPECT_EQ(missing, NameSet());
  }
}

TEST(ExtremesTest, LargeValuesFillPagesOfTheRealSize) {
  bool filled = false;
  for (uint64_t seed = 1; seed <= 300 && !filled; ++seed) {
    const Scenario scenario =
        DrawScenario({.seed = seed, .profile = Profile::kHealthy});
    if (scenario.config.segment_bytes != 1 << 20) continue;
    for (const auto& [position, result] : Simulate(scenario).responses) {
      const auto* page = std::get_if<registry::ReadReply>(&result);
      filled |= page != nullptr && page->more && page->keys.size() > 10;
    }
  }
  EXPECT_TRUE(filled);
}

}  // namespace
}  // namespace raregistry::sim
