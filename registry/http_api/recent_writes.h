// RecentWrites detects a client that uses one sequence number for different
// requests. The cluster responds to a used number with the first request's
// revision, but does not store what that request was. Each node therefore
// remembers the messages and record writes that it has served itself.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_RECENT_WRITES_H_
#define RAREGISTRY_REGISTRY_HTTP_API_RECENT_WRITES_H_

#include <cstddef>
#include <cstdint>

#include "absl/container/btree_map.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

class RecentWrites {
 public:
  static constexpr size_t kWritesMax = 16'384;
  // All record writes have one fingerprint, because a record write with a used
  // number gets the first response whatever its body.
  static constexpr uint64_t kRecordWrite = 0;

  // Notes that the request with `fingerprint` succeeded at `revision`. Returns
  // false if that revision is known to belong to a different request.
  [[nodiscard]] bool Attribute(Revision revision, uint64_t fingerprint) {
    const uint64_t first =
        fingerprints_.try_emplace(revision, fingerprint).first->second;
    if (fingerprints_.size() > kWritesMax) {
      fingerprints_.erase(fingerprints_.begin());
    }
    return first == fingerprint;
  }

 private:
  absl::btree_map<Revision, uint64_t> fingerprints_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_RECENT_WRITES_H_
