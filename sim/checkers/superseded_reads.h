// Checks that a node serves no stale read from a state that predates an account
// change in its own Raft log. Releases before cluster version 4 did.
#ifndef RAREGISTRY_SIM_CHECKERS_SUPERSEDED_READS_H_
#define RAREGISTRY_SIM_CHECKERS_SUPERSEDED_READS_H_

#include <optional>
#include <string>

#include "raft/raft.h"
#include "registry/node/node.h"
#include "sim/checkers/log/violation.h"
#include "sim/checkers/logged_entries.h"

namespace raregistry::sim {

// The first entry after `after` that changes accounts. If `violations` is set,
// each command that is examined counts as a judgment.
std::optional<raft::Index> FirstAccountChange(const raft::Raft& raft,
                                              const LoggedEntries& logged,
                                              raft::Index after,
                                              Violations* violations = nullptr);

// Returns the violation, or an empty string. `violations` only counts the
// judgments.
std::string WhySuperseded(const registry::Reply& reply, const raft::Raft& raft,
                          const LoggedEntries& logged, Violations* violations);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_SUPERSEDED_READS_H_
