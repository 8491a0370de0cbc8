// Which cluster the HTTP front end serves. A response states the cluster's IDs,
// and a request may name the IDs that it expects.
#ifndef RAREGISTRY_NET_HTTP_CLUSTER_IDS_H_
#define RAREGISTRY_NET_HTTP_CLUSTER_IDS_H_

#include "registry/client/cluster_ids.h"

namespace raregistry::net {

inline constexpr char kClusterIdHeader[] = "Raregistry-Cluster";
inline constexpr char kFoundingIdHeader[] = "Raregistry-Founding";

struct FrontIds {
  // An empty node has no founding ID.
  registry::ClusterIds node;
  // The only cluster to which the front's clients connect. It includes the IDs
  // of `node`, and the first member that responds supplies the others.
  // Otherwise:
  //   1. The address of n2 passes to a node of another cluster.
  //   2. A client of n1's front dials that address first, and stays there.
  //   3. n1 grants a lock of the other cluster under its own IDs.
  registry::ClusterIds relayed;

  // The failure of an empty node says nothing about the cluster in `relayed`,
  // and must not keep a client with that cluster after it has been replaced.
  const registry::ClusterIds& StatedWith(int status) const {
    return status < 500 ? relayed : node;
  }
  // Whether `relayed` has every ID that `expected` names, with the same value.
  bool Confirm(const registry::ClusterIds& expected) const {
    registry::ClusterIds both = relayed;
    return both.Adopt(expected) && both == relayed;
  }
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CLUSTER_IDS_H_
