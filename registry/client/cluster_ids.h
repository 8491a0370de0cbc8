// The two IDs that tell clusters apart. See "Detecting a different cluster" in
// docs/internals/protocol.md.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLUSTER_IDS_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLUSTER_IDS_H_

#include "raft/base/disk.h"
#include "raft/base/types.h"

namespace raregistry::registry {

// An ID of 0 is unknown, and matches anything.
struct ClusterIds {
  raft::ClusterId cluster = {};
  raft::FoundingId founding = {};

  bool Matches(const ClusterIds& other) const {
    const auto match = [](auto a, auto b) {
      return a == b || a.value() == 0 || b.value() == 0;
    };
    return match(cluster, other.cluster) && match(founding, other.founding);
  }
  // Returns whether `other` matches, and if so, takes the unknown IDs from it.
  bool Adopt(const ClusterIds& other) {
    if (!Matches(other)) return false;
    if (cluster == raft::ClusterId()) cluster = other.cluster;
    if (founding == raft::FoundingId()) founding = other.founding;
    return true;
  }
  bool operator==(const ClusterIds&) const = default;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLUSTER_IDS_H_
