// Backoff computes a delay that doubles up to a limit. Only clients and the
// library use it, because no recording depends on their delays.
#ifndef RAREGISTRY_REGISTRY_CLIENT_BACKOFF_H_
#define RAREGISTRY_REGISTRY_CLIENT_BACKOFF_H_

#include <cstdint>

#include "raft/base/types.h"

namespace raregistry::registry {

// Neither duration may be negative.
struct Backoff {
  raft::Duration first;
  raft::Duration longest;

  constexpr raft::Duration Doubled(uint64_t times) const {
    const bool fits = times < 63 && first.value() <= longest.value() >> times;
    return fits ? raft::Duration(first.value() << times) : longest;
  }

  // The first retry is immediate, and the second waits for `first`.
  constexpr raft::Duration AfterFreeRetry(uint64_t failures) const {
    return failures <= 1 ? raft::Duration(0) : Doubled(failures - 2);
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_BACKOFF_H_
