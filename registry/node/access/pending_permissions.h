// Tracks changes of accounts that are in a node's log but not applied yet. A
// starting node has the state of its last snapshot, and applies nothing until a
// leader reports what is committed. It could then use outdated permissions:
//   1. n1 takes a snapshot. The administrator then removes the permissions of
//      `anonymous`, and all nodes stop.
//   2. n1 starts alone. In its state, `anonymous` may still read everything.
//
// Node::accounts_seen_ (`newest` below) is the index of the newest such entry
// while one exists, so that requests do not have to search the log.
#ifndef RAREGISTRY_REGISTRY_NODE_PENDING_PERMISSIONS_H_
#define RAREGISTRY_REGISTRY_NODE_PENDING_PERMISSIONS_H_

#include <string_view>

#include "raft/io/raft_io.h"
#include "raft/raft.h"

namespace raregistry::registry {

// The detail of the kUnavailable that a request gets meanwhile.
inline constexpr std::string_view kPermissionsPending =
    "this node has not applied a change of accounts yet";

// False for a node that stands in for release 1.2 or older, in a replay or a
// simulation. Such a node must decide about access as that release did.
inline bool HasAccessRulesOfVersion4(const raft::Config& config) {
  return config.versions.understands >= raft::Version(4);
}

bool ChangesAccounts(const raft::Entry& entry);

// The newest entry in memory after `applied` that changes accounts, or
// `otherwise` if that is higher. O(entries).
raft::Index FindAccountChange(const raft::Raft& raft, raft::Index applied,
                              raft::Index otherwise);

// The value of `newest` after Raft has stepped `input`. O(entries of `input`),
// unless the step has removed the entry at `newest`. In that case, the last
// evicted entry counts as a change.
raft::Index TrackAccountChange(const raft::Raft& raft, const raft::Input& input,
                               raft::Index applied, raft::Index newest);

// Whether a change is pending for another reason than that the current leader
// is replicating it right now.
bool PermissionsAreOutdated(const raft::Raft& raft, raft::Index applied,
                            raft::Index newest);

// Whether a pending change could take this secret, or a permission, from the
// account `admin`. Any evicted entry could. O(entries).
bool MayAffectAdministrator(const raft::Raft& raft, raft::Index applied,
                            std::string_view secret_sha256);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_PENDING_PERMISSIONS_H_
