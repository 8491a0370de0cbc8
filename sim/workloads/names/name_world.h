// The `names` world of the simulator. Its programs compete for a few names
// through registry/names, while faults hit the cluster and the programs.
//
//   0 .. faults happen, names come and go .. heal .. rest .. end
//
// After `heal`, only the programs have faults, which also hit their embedded
// nodes (embedded_members.h). After `rest` there are no faults and no new
// requests, and the cluster must then have exactly the names that the programs
// hold.
//
// Further rules are in call_rules.h (messages), server_rules.h (starts and
// stops), disaster.h, backup_rules.h, backup_client.h and update_rules.h. The
// rules about names, by the checker name in a violation:
//   one_believer        two programs never assume at the same moment that
//                       they hold a unique name, unless an operator removed it
//   tokens_rise         fencing tokens rise for each unique name and holder
//   held_when_told      a name is reported as held only under a valid lease
//   free_when_released  a client's next call finds a released name free
//   sees_its_updates    a client's next call sees its own last update
//   one_step            an update in a duplicate registry appears atomic
//   answer_in_time      each caller has a result by its deadline
//   stays_lost          a lock that was lost with its session stays lost
//   comes_back          a name is registered again after a lost session,
//                       unless it has another holder or an operator removed it
//   learns_the_holder   a program that is refused a name learns its holder
//   holder_identity     a holder is reported with the right machine and
//                       program (identity_rules.h)
//   kind_is_true        a refusal for the wrong kind of registry is accurate
//   right_process       a server accepts no message for an earlier session
//   keeps_little        at the end, programs keep no unneeded state
//   prompt_cleanup      the session of a killed busy program ends long before
//                       its lease would expire (busy_program.h)
//   serves              at the end, each registered server replies to all
//   registered_for_nobody, holds_nothing, last_update
//                       at the end, the cluster and the programs agree
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_WORLD_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_WORLD_H_

#include "sim/simulation.h"
#include "sim/workloads/names/name_scenario.h"

namespace raregistry::sim {

// The result has no history. The counters of the actors are in its `faults`.
SimulationResult SimulateNames(const NameScenario& scenario,
                               const Observers& observers = {});

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_WORLD_H_
