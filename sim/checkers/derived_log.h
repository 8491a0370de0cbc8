// Checks what Raft derives from its log: the terms, the membership, the peers
// and the cluster version.
#ifndef RAREGISTRY_SIM_CHECKERS_DERIVED_LOG_H_
#define RAREGISTRY_SIM_CHECKERS_DERIVED_LOG_H_

#include <optional>
#include <string>

#include "raft/raft.h"
#include "sim/checkers/logged_entries.h"

namespace raregistry::sim {

// What the committed entries up to the base of a node's log have established.
struct LogPrefix {
  std::optional<raft::Membership> members;  // absent if they are not known
  raft::Version version = raft::kFirstVersion;
};

// Returns the violation, or an empty string. `committed` is the highest index
// that any node has committed.
std::string WhyNotOfLog(const raft::Raft& raft, const LogPrefix& prefix,
                        const LoggedEntries& logged, raft::Index committed);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_DERIVED_LOG_H_
