// What each entry of the replicated state adds to its digest.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_

#include <cstdint>

#include "raft/base/digest.h"
#include "raft/base/state_digest.h"

namespace raregistry::registry {

using raft::StateDigest;

// What an entry of the state is; the same fields in two tables hash apart.
// FORMAT: replicas of different versions compare digests.
enum class DigestDomain : uint64_t {
  kRegistry = 1,
  kRegistration = 2,
  kSession = 3,
  kLowWater = 4,
  kReply = 5,
  kVersion = 6,
  kSilence = 7,
  kQueued = 8,
  kMetadata = 9,
  kHost = 10,
  kHeld = 11,
  kAccount = 12,
  kOwner = 13,
  kTakenSecret = 14,
  kReleased = 15,
  kReleasedFloor = 16,
  kIdentity = 17,
  kStoredRecord = 18,
  kReceipt = 19,
  kMessage = 20,
  kInterruption = 21,
};

// The hash of one entry, field by field, in the order given.
template <typename... Fields>
StateDigest EntryDigest(DigestDomain domain, const Fields&... fields) {
  raft::Digests<2> both;
  both.AddNumberTo(0, static_cast<uint64_t>(domain));
  both.AddNumberTo(1, ~static_cast<uint64_t>(domain));
  (both.Add(fields), ...);
  return {.high = both.value(0), .low = both.value(1)};
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_
