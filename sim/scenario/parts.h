// The parts from which worlds and scenario files build a scenario.
#ifndef RAREGISTRY_SIM_SCENARIO_PARTS_H_
#define RAREGISTRY_SIM_SCENARIO_PARTS_H_

#include <cstdint>
#include <vector>

#include "raft/base/fields.h"
#include "sim/scenario/scenario.h"
#include "sim/world/random.h"

namespace raregistry::sim {

// The `names` line of a scenario file abbreviates several workloads, embedded
// nodes and a disaster. sim/workloads describes the options.
struct NamesLine {
  uint32_t programs = 3;
  bool race = false;
  bool operators = false;
  RecoveryMethod way_back = RecoveryMethod::kNotNeeded;
  bool small_programs = false;
  uint32_t http_clients = 0;
  bool restore_everywhere = false;
  uint32_t backup_clients = 0;
  uint32_t long_lease_ms = 0;
  bool busy_program = false;
  bool embedded_members = false;
  bool updates = false;
  bool actors = false;
  bool broken_leases = false;
  bool http_records = false;

  RAREGISTRY_FIELDS(programs, race, operators, way_back, small_programs,
                    http_clients, backup_clients, long_lease_ms,
                    restore_everywhere, busy_program, embedded_members, updates,
                    actors, broken_leases, http_records)
};

void Expand(const NamesLine& line, Scenario* scenario);

// Whether hundreds of programs compete, which makes a run expensive.
bool IsRace(const Scenario& scenario);

void DrawTimers(Draws* draws, WorldConfig* config);
void DrawLinks(Draws* draws, WorldConfig* config);
// A cluster with one protocol client, drawn timers and links, and all drawn
// faults, including lasting ones.
Scenario DrawCluster(const SeedOptions& options, uint32_t usual_nodes);
// Members that forget their history and take snapshots all the time.
void DrawSmallMembers(Draws* draws, registry::Limits* limits);
// With small limits, the final calls to actors take turns. At a distance, they
// would exceed their timeout.
void KeepDistantActorsFast(Scenario* scenario);
bool HasCrashes(Profile profile);
void AddFault(int64_t at_us, Fault fault, Scenario* scenario);
void AddOperations(const std::vector<TimedOperation>& more, Scenario* scenario);
void AddMemberChanges(Scenario* scenario);
// Adds the workload `rejoin`, lost disks and clones.
void AddRejoin(Scenario* scenario);
// The disaster happens soon after the heal.
void AddDisaster(const LoseCluster& disaster, Scenario* scenario);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_PARTS_H_
