// A simulated world whose clients hold names through registry/names: several of
// them want the same few names while the simulator's faults befall the cluster,
// and faults of their own the clients.
//
//   0 .. faults happen, names come and go .. heal .. rest .. end
//
// From `heal` on the cluster is well, and the clients alone have faults. From
// `rest` on nothing is wrong and nobody asks for anything new. Then what
// the cluster has must be what the clients hold. The rules, by the checker that
// a violation names (those of messages are in call_rules.h, those of a disaster
// in disaster.h):
//   one_believer        never two holders of a unique name that believe at the
//                       same true moment, unless an operator took it from one
//   tokens_rise         of a unique name, whoever gets it; of each holder
//   held_when_told      a holder is told so only while its lease runs
//   free_when_released  the client's next call finds a released name free
//   sees_its_updates    and its own last update
//   one_step            an update in a duplicate registry is one step
//   answer_in_time      each caller, at its deadline at the latest
//   stays_lost          a lock that was lost with its session
//   comes_back          after a lost session, unless somebody else has the name
//                       or an operator took it away
//   learns_the_holder   a program that is refused a name
//   kind_is_true        the kind of a registry, for which a name is refused
//   keeps_little        at the end each program: no more than it needs for what
//                       is open
//   serves              at the end each server that is registered replies to
//                       all
//   registered_for_nobody, holds_nothing, last_update
//                       at the end: cluster and clients say the same
#ifndef RAREGISTRY_SIM_NAMES_NAME_WORLD_H_
#define RAREGISTRY_SIM_NAMES_NAME_WORLD_H_

#include <cstdint>
#include <vector>

#include "sim/checkers/log/violation.h"
#include "sim/faults/fault_plan.h"
#include "sim/names/call_rules.h"
#include "sim/names/name_client.h"
#include "sim/scenario/bounds.h"

namespace raregistry::sim {

// What an operator does after all members were lost at once.
enum class WayBack : uint8_t {
  kNotNeeded,
  kRecover,       // goes on with one disk
  kRestore,       // ... with a backup
  kRestoreEmpty,  // ... with nothing
  kFormat,        // formats all nodes as for a first start; later one is cloned
};

struct NameWorldOptions {
  uint64_t seed = 0;
  Profile profile = Profile::kAll;
  uint32_t nodes = 3;
  uint32_t clients = 3;
  // All clients start a server under one name at once, and then call it.
  bool race = false;
  // An operator takes names away, ends sessions, and renews a registry.
  bool operators = false;
  // ... and leaves the programs no more rights than their names need.
  bool accounts = false;
  WayBack way_back = WayBack::kNotNeeded;
  // What programs remember of servers is bounded as tightly as can be.
  bool small_programs = false;
  Bounds bounds;  // of the members
  int64_t heal_at_us = 5'000'000;
  int64_t rest_at_us = 8'000'000;
};

// The world of a seed: in some of them the members forget history and take
// snapshots all the time, in some there is an operator.
NameWorldOptions DrawNameWorld(uint64_t seed, Profile profile);

// 200 programs on five members that want to be the one server of a name.
inline NameWorldOptions RaceOf(uint64_t seed, Profile profile) {
  return {.seed = seed,
          .profile = profile,
          .nodes = 5,
          .clients = 200,
          .race = true};
}

struct NameWorldResult {
  std::vector<Violation> violations;  // empty: nothing was wrong
  uint64_t digest = 0;
  NameEffectsSeen seen;  // by all clients
  CallEffectsSeen calls;
  uint64_t renewed = 0;  // registries, created again as one of the other kind
};

NameWorldResult SimulateNames(const NameWorldOptions& options);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_NAMES_NAME_WORLD_H_
