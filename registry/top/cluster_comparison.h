// Decides from their statuses whether two nodes belong to different clusters.
#ifndef RAREGISTRY_REGISTRY_TOP_CLUSTER_COMPARISON_H_
#define RAREGISTRY_REGISTRY_TOP_CLUSTER_COMPARISON_H_

#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// The `cluster` of a status is only the hash of the cluster token, which all
// restores of a backup share. Nodes with one token are therefore compared by
// their leaders and members. A node that joins, lags or was removed has an
// outdated view of its own cluster, and does not count as another one.
bool InDifferentClusters(const StatusReply& a, const StatusReply& b);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_CLUSTER_COMPARISON_H_
