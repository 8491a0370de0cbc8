// The rules for a node after all faults have ended: nothing has leaked, and no
// alarm has stayed on. Each function returns an empty string if its rule holds.
//
// The rules measure the heap by copying an object, so they cover every table
// without naming it. Linking them replaces operator new.
#ifndef RAREGISTRY_SIM_CHECKERS_NORMAL_STATE_H_
#define RAREGISTRY_SIM_CHECKERS_NORMAL_STATE_H_

#include <cstddef>
#include <functional>
#include <string>

#include "registry/node/node.h"
#include "registry/state/state_machine.h"

namespace raregistry::sim {

// Compares the state with one that is rebuilt from a snapshot of it. Both must
// have the same counts and the same size in memory. Requires !freeing().
std::string WhyMiscounted(const registry::StateMachine& state);

// `is_lost` names the members that the node rightly reports as faulty.
std::string WhyUnhealthy(const registry::StatusReply& status,
                         const std::function<bool(raft::NodeId)>& is_lost);

// For a node whose clients have all left. Apart from its log and its history,
// it must be about as small as a new node. That includes a copy of its state in
// which all sessions are ended and all registries are dropped.
// A client that has lost power leaves a connection, which may keep its caller.
std::string WhyNotEmpty(const registry::Node& node, size_t client_connections);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_NORMAL_STATE_H_
