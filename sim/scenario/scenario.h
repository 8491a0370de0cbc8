// Scenario: everything that a run depends on, as one plain value: the world's
// configuration, the faults that befall it, and what its clients ask. A seed is
// the compressed form of one (DrawScenario); a scenario can be written as text,
// read, edited, shrunk and run again (scenario_text.h, shrink.h).
//
// The seed stays part of a scenario: it decides what is too small to be listed
// (latencies, who wins a race). Those draws are keyed by what they are for, so
// that taking a fault or an operation out leaves the rest of the run alone.
#ifndef RAREGISTRY_SIM_SCENARIO_SCENARIO_H_
#define RAREGISTRY_SIM_SCENARIO_SCENARIO_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/behavior.h"
#include "raft/base/fields.h"
#include "registry/client/client.h"
#include "sim/disk/sim_disk_queue.h"
#include "sim/faults/fault_plan.h"
#include "sim/scenario/bounds.h"
#include "sim/scenario/cut_point.h"
#include "sim/scenario/distance.h"
#include "sim/scenario/steps.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {

// What a world is like when nothing is wrong. The defaults are what ships,
// except that WAL segments are small, so that they roll.
struct WorldConfig {
  static constexpr std::string_view kName = "config";
  uint32_t nodes = 3;
  uint32_t first_voters = 0;  // the others join later, if asked to; 0: all
  bool old_release = false;   // the cluster begins as one of the release before
  uint32_t old_version = 0;   // what that release understands; 0: the usual
  bool unfounded = false;     // it begins with blank disks
  // The releases that n1, n2 and so on imitate at first. The last entry also
  // applies to the remaining nodes. Empty: all run the current release.
  std::vector<raft::Release> releases;
  uint32_t clients = 6;
  int64_t length_us = 10'000'000;
  int64_t heartbeat_us = 50'000;
  int64_t election_us = 300'000;
  uint64_t segment_bytes = 16 << 10;
  DiskProfile disk;
  LinkProfile links;
  Distance distance;
  int64_t call_deadline_us = 1'500'000;
  // After LeaderDueUs() nothing is wrong, and every call is answered within so
  // long (quiet.cc); 0: not demanded.
  int64_t answer_us = 0;
  // All leases are so long, and LeaseBound judges them (leases.cc); 0: each
  // client has one of its own, and it does not.
  int64_t lease_us = 0;
  // Every client watches names that change all the time, and each question for
  // changes is answered within the time that it may wait and so long; 0: a few
  // clients watch, if any, and it is not demanded (corners.cc).
  int64_t watch_us = 0;
  // From then to the heal clients do nothing but live, and nothing is logged
  // (corners.cc); 0: never.
  int64_t still_from_us = 0;
  // At the heal, every node has applied what was committed at this time,
  // although its link is still slow (corners_snapshots.cc); 0: not demanded.
  int64_t caught_up_us = 0;
  // If positive, clients must be served before the heal too, within limits that
  // allow for syncs of this length (degraded.cc). LeaseBound does not apply.
  int64_t degraded_sync_us = 0;
  Bounds bounds;
  CutPoint cut;
  // Clients watch the registries all the time. Not in quiet worlds, which they
  // would wake.
  bool watches = false;
  // Clients have secrets, and an administrator changes what their accounts may
  // do (accounts.h).
  bool accounts = false;
  // Outside the fault model: disks that say OK to a sync and do nothing. The
  // canary that the checkers must catch.
  bool lying_disks = false;
  // Damage to disks may take more copies than the cluster can spare
  // (fault_budget.h): then safety alone is demanded.
  bool beyond_minority = false;
  // Nodes run inside the workloads' programs (clients/embedded_members.h).
  bool embedded = false;
  // `links` and the weather also apply to the workloads' processes.
  bool program_links = false;
  // Until the heal, the leader hands over to each voter that has just installed
  // a snapshot.
  bool lead_after_snapshot = false;
  std::optional<Victim> leader;  // the first one; by default, the seed decides
  bool client_faults = true;     // see clients/client_faults.h
  bool lease_only = false;       // All nodes have `name_release = lease`.
  // If positive, the programs' own faults end at this time, but their actions
  // continue.
  int64_t calm_us = 0;
  // Clients compare their endpoints, and state their sources. Some also name
  // their cluster.
  bool cluster_checks = false;
  // Proxies carry all connections, so nodes and hosts see other sources than
  // the programs do.
  bool proxied = false;

  bool operator==(const WorldConfig&) const = default;
  RAREGISTRY_FIELDS(nodes, first_voters, old_release, old_version, unfounded,
                    releases, clients, length_us, heartbeat_us, election_us,
                    segment_bytes, disk, links, distance, call_deadline_us,
                    answer_us, lease_us, watch_us, still_from_us, caught_up_us,
                    degraded_sync_us, bounds, cut, watches, accounts,
                    lying_disks, beyond_minority, embedded, program_links,
                    lead_after_snapshot, leader, client_faults, lease_only,
                    calm_us, cluster_checks, proxied)
};

// A client is asked to make a call. If it is down then, the call is not made.
struct TimedOperation {
  int64_t at_us = 0;
  uint32_t client = 0;
  registry::CallBody body;
  // An UpdateValue expects the newest revision that its client has seen of the
  // key, if it has seen one.
  bool compare = false;
  // A read may be answered with an older state: one that has what its client
  // has seen, or, if `max_age_us` is not 0, was complete so long ago.
  bool own = false;
  int64_t max_age_us = 0;
  // What the client should get. The simulation ignores this field, and
  // tools/simulator/outcomes.h judges it.
  std::optional<registry::Error> result = {};

  bool operator==(const TimedOperation&) const = default;
};

// A workload of a scenario. Its name and options are those of a WorkloadKind.
struct WorkloadSpec {
  std::string name;
  std::map<std::string, uint32_t> changed = {};  // options other than defaults

  uint32_t Get(const std::string& option) const;
  bool Has(const std::string& option) const { return Get(option) != 0; }
  WorkloadSpec& Set(const std::string& option, uint32_t value);
  bool operator==(const WorkloadSpec&) const = default;
};

struct Scenario {
  uint64_t seed = 0;
  WorldConfig config;
  FaultPlan plan;
  std::vector<TimedOperation> operations;  // by time
  // Their processes follow the nodes and the protocol clients, in this order.
  // They act and have faults of their own until `config.length_us`.
  std::vector<WorkloadSpec> workloads = {};
  EnabledSteps steps = {};
  std::vector<std::string> disabled_rules = {};  // for experiments

  bool operator==(const Scenario&) const = default;

  // When a leader must have been found again, and the clients are asked for
  // progress. This and the two below are put off while late copies of frames
  // arrive and nobody leads (World::PutOff).
  int64_t LeaderDueUs() const;
  // In a quiet world: when its clients come back, which have all died at the
  // heal. By then the leader has ended the sessions whose leases ran out.
  int64_t SilentUntilUs() const;
  // When the clients must have got it, and every node that is healthy must have
  // what was committed by LeaderDueUs().
  int64_t ProgressDueUs() const;
  // How long a call that must be answered may take, from LeaderDueUs() on.
  // Where frames get lost, a call has the time after that as well: a request or
  // its answer may be lost each time that it is sent again, once in a second
  // (seed 918088 of --profile=all: twice, at a leader that lost two of five).
  // So it has where a distant node's links flap: that node may win one election
  // after another, and be cut off each time before it can serve. The time
  // is fixed before the run, so it also applies if that node never leads.
  int64_t ProgressUs() const;
  // The run ends here if everything is answered and equal, else later.
  int64_t EndUs() const;
};

// From the heal, or the last late copy, to a leader: this many of the longest
// election timeouts. Distant nodes before version 6 also get the time that
// their repeated split votes take (OldSplitVotesUs in simulation.cc).
inline constexpr int64_t kElectionsToLeader = 4;

// How long a call that must be answered after the heal may take.
inline constexpr int64_t kProgressUs = 3'000'000;

// No livelock: terms begun after the heal, for each thing that began or ended
// since and may have cost a leader (the heal itself among them). The split
// votes of distant nodes before version 6 are allowed in addition.
inline constexpr uint64_t kTermsPerUpset = 4;

// What a seed is made of beside itself.
struct SeedOptions {
  uint64_t seed = 0;
  int64_t seconds = 10;  // simulated
  Profile profile = Profile::kAll;
  // Instead of what the seed draws.
  std::optional<uint32_t> nodes;
  std::optional<int64_t> operations_per_second;
  bool standard = false;  // the timers and disks that WorldConfig has
  std::optional<FaultPlan> plan;
  // Not a drawn run at all: the short run of this seed, cut at place `seed`
  // (crash_points.h; ScenarioOf there).
  std::optional<int64_t> crash_points;
  // Likewise: the life of a disk of this seed, with what place `seed` stands
  // for (disk_life.h).
  std::optional<int64_t> disk_life;

  // Less happens per second at a distance, so those runs are longer.
  int64_t LengthUs() const {
    return seconds * (profile == Profile::kDistant ? 2'000'000 : 1'000'000);
  }
};

Scenario DrawScenario(const SeedOptions& options);

// Whether the seed draws a quiet world: all those of Profile::kQuiet do, and a
// few of Profile::kAll. `usual`: what it would draw otherwise.
bool IsQuiet(const SeedOptions& options);
Scenario DrawQuiet(const SeedOptions& options, const WorldConfig& usual);
// The same for worlds in which leaders change all the time (leases.cc).
bool IsOfLeases(const SeedOptions& options);
Scenario DrawLeases(const SeedOptions& options, const WorldConfig& usual);
// And for the small worlds of corners.h.
bool IsOfCorners(const SeedOptions& options);
Scenario DrawCorner(const SeedOptions& options, const WorldConfig& usual);

// Profile::kDegraded. Its rules assume that the cluster has formed before the
// first fault, and that a lease outlasts several syncs.
Scenario DrawDegraded(const SeedOptions& options, const WorldConfig& usual);
inline constexpr int64_t kDegradedFromUs = 2'000'000;
inline constexpr int64_t kSyncsPerLease = 5;
// Programs rest for so long before the heal, and must settle in that time.
inline constexpr int64_t kDegradedSettleUs = 25'000'000;

// Changes `config` only in Profile::kDistant (distance.cc).
void DrawDistance(const SeedOptions& options, WorldConfig* config);

// The registries that every client creates when its life begins.
inline constexpr char kUniqueRegistry[] = "unique";
inline constexpr char kDuplicateRegistry[] = "duplicate";
// One whose names have queues, and one that comes and goes.
inline constexpr char kLocks[] = "locks";
inline constexpr char kPassing[] = "passing";

// What the clients of a seed ask for: registrations, removals, updates and
// reads on a few hot keys and some cold ones, until `last_us`.
// By time.
std::vector<TimedOperation> DrawOperations(uint64_t seed, uint32_t clients,
                                           int64_t operations, int64_t last_us);

// Now and then one of the clients asks for another leader, until `last_us`:
// for one of `nodes`, or whichever.
std::vector<TimedOperation> DrawTransfers(uint64_t seed, uint32_t nodes,
                                          uint32_t clients, int64_t last_us);

// Where the changes of members lead that clients ask for.
enum class Walk : uint8_t {
  kRandom = 0,      // nodes are added, promoted, demoted, removed, and replaced
  kAllSizes = 1,    // one voter, three, five, two, one
  kReplaceAll = 2,  // of three voters each is replaced
};
Walk DrawWalk(uint64_t seed);
// What the two long ones need.
inline constexpr uint32_t kWalkNodes = 5;
// How many voters there are at first; 0: any number.
uint32_t FirstVotersOf(Walk walk);

// Now and then one of the clients asks for a change of members, until
// `last_us`.
std::vector<TimedOperation> DrawChanges(uint64_t seed, uint32_t nodes,
                                        uint32_t clients, int64_t last_us);
// The requests of a long walk. Each is made a few times, since faults, or the
// one before, may be in its way.
std::vector<TimedOperation> DrawLongWalk(Walk walk, uint64_t seed,
                                         uint32_t clients, int64_t last_us);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_SCENARIO_H_
