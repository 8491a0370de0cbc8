// NameScenario holds all inputs of one run of the `names` world (name_world.h).
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SCENARIO_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SCENARIO_H_

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "raft/base/fields.h"
#include "sim/clients/steps.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// What an operator does after all members were lost at once.
enum class RecoveryMethod : uint8_t {
  kNotNeeded,
  kRecover,       // Continues with one disk.
  kRestore,       // Continues with a backup.
  kRestoreEmpty,  // Continues with an empty state.
  kFormat,  // Formats all nodes as for a first start, and later clones one.
};
inline constexpr RecoveryMethod kWaysBack[] = {
    RecoveryMethod::kNotNeeded, RecoveryMethod::kRecover,
    RecoveryMethod::kRestore, RecoveryMethod::kRestoreEmpty,
    RecoveryMethod::kFormat};
std::string_view ToString(RecoveryMethod way);

// The longest lease that a program draws by itself, and the most that
// `long_lease_ms` may be.
inline constexpr uint32_t kUsualLeaseMs = 900;
inline constexpr uint32_t kLongLeaseMsMax = 2'500;

// Each field that RAREGISTRY_FIELDS lists is written, read and shrunk without
// further code. The shrinker tries the default of a flag or an enum, and
// smaller values of a number.
struct NameWorldOptions {
  uint32_t programs = 3;
  // All programs start a server under one name at once, and then call it.
  bool race = false;
  // An operator takes names away, ends sessions, and renews a registry. With
  // WorldConfig::accounts it also limits the rights of the programs.
  bool operators = false;
  RecoveryMethod way_back = RecoveryMethod::kNotNeeded;
  // Programs remember as few servers as possible.
  bool small_programs = false;
  // If this is not 0, every node has an HTTP front. It excludes a disaster.
  uint32_t http_clients = 0;
  // With kRestore or kRestoreEmpty, the operator restores on every node.
  bool restore_everywhere = false;
  // Clients that take backups. RecoveryMethod::kRestore has at least one.
  uint32_t backup_clients = 0;
  // The least lease of the first program. The others have usual leases.
  uint32_t long_lease_ms = 0;
  // See busy_program.h. It has no effect with a disaster or a session quota.
  bool busy_program = false;
  // See embedded_members.h. It has no effect with a disaster.
  bool embedded_members = false;
  // Programs also make atomic and confirmed updates, and monitor holders
  // through their updates. Not together with a disaster.
  bool updates = false;
  // The programs and the operator are those of sim/workloads/actors, which use
  // actors.
  bool actors = false;
  // With `actors`: the programs' clocks violate the declared bound, and the
  // operator ends the sessions of living programs.
  bool broken_leases = false;
  // The HTTP clients, if there are any, also read and write records.
  bool http_records = false;

  bool operator==(const NameWorldOptions&) const = default;
  RAREGISTRY_FIELDS(programs, race, operators, way_back, small_programs,
                    http_clients, backup_clients, long_lease_ms,
                    restore_everywhere, busy_program, embedded_members, updates,
                    actors, broken_leases, http_records)
};

// The base describes the cluster and its faults. Its clients are bystanders:
// they give the fault injector a client to hit, and use no contended name.
struct NameScenario : Scenario {
  NameWorldOptions names;
  EnabledSteps steps;

  // From this time on no actor has a fault or starts anything new.
  int64_t rest_at_us() const { return config.length_us; }
  bool operator==(const NameScenario&) const = default;
};

inline uint32_t HttpFronts(const NameScenario& scenario) {
  return scenario.names.http_clients == 0 ? 0 : scenario.config.nodes;
}

inline uint32_t BackupClients(const NameWorldOptions& names) {
  return std::max<uint32_t>(names.backup_clients,
                            names.way_back == RecoveryMethod::kRestore ? 1 : 0);
}

inline bool HasBusyProgram(const NameScenario& scenario) {
  return scenario.names.busy_program &&
         scenario.names.way_back == RecoveryMethod::kNotNeeded &&
         scenario.config.bounds.node.sessions_per_account == 0;
}

// The numbers of the processes that follow the nodes and the bystanders.
struct ProcessLayout {
  explicit ProcessLayout(const NameScenario& scenario)
      : first_actor(scenario.config.nodes + scenario.config.clients),
        administrator(first_actor + scenario.names.programs),
        first_front(administrator + 1),
        first_http_client(first_front + HttpFronts(scenario)),
        first_backup_client(first_http_client + scenario.names.http_clients),
        busy_program(first_backup_client + BackupClients(scenario.names)),
        spare(busy_program + (HasBusyProgram(scenario) ? 1 : 0)) {}
  bool IsActor(Process process) const {
    return first_actor <= process && process < spare;
  }

  Process first_actor;  // The programs come first.
  Process administrator;
  Process first_front;
  Process first_http_client;
  Process first_backup_client;
  Process busy_program;
  Process spare;  // Follows the last actor, and runs the clone of a member.
};

// The most sessions that can stay open at rest. All clients may share the
// account `anonymous`, so a smaller quota can refuse a program forever.
uint64_t SessionsNeeded(const NameScenario& scenario);
// The time after the heal that the operator needs for this way back.
int64_t RecoveryUs(RecoveryMethod way);

// The world of a seed. It uses `seed`, `profile`, `seconds` and `nodes`.
NameScenario DrawNameScenario(const SeedOptions& options);
// The same with HTTP clients, fewer programs, and no disaster.
NameScenario DrawHttpScenario(const SeedOptions& options);
// The world of HTTP clients with NameWorldOptions::http_records.
NameScenario DrawRecordScenario(const SeedOptions& options);
// The world of names with NameWorldOptions::updates, and no disaster.
NameScenario DrawUpdateScenario(const SeedOptions& options);
// Programs that host and call actors.
NameScenario DrawActorScenario(const SeedOptions& options);
// 200 programs on five members that want to be the one server of a name.
NameScenario DrawRace(const SeedOptions& options);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_SCENARIO_H_
