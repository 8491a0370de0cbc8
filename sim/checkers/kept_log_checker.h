// What a node keeps in memory of the log that its newest snapshot covers:
// little, but on a leader all that a follower lacks behind the snapshot before,
// and up to Limits::catch_up_bytes that follow a snapshot that it sends.
#ifndef RAREGISTRY_SIM_CHECKERS_KEPT_LOG_CHECKER_H_
#define RAREGISTRY_SIM_CHECKERS_KEPT_LOG_CHECKER_H_

#include <string>

#include "raft/base/types.h"
#include "registry/node/node.h"

namespace raregistry::sim {

// Of a node that has just booted, or taken a snapshot after that of index
// `before`. Empty, or what is wrong.
std::string WhyWrongLogIsKept(const registry::Node& node, raft::Index before);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_KEPT_LOG_CHECKER_H_
