// What each entry of the replicated state adds to its digest.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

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
  kPatchedRecord = 22,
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

// FORMAT. In a plain digest, each word waits for the one before. For a small
// change to a large record, that would be most of a node's work.
inline uint64_t LaneDigestOf(std::string_view text) {
  constexpr size_t kLanes = 8;
  raft::Digests<kLanes> lanes;
  raft::Digest all;
  all.AddNumber(text.size());
  std::array<uint64_t, kLanes> words;
  for (; text.size() >= sizeof words; text.remove_prefix(sizeof words)) {
    std::memcpy(words.data(), text.data(), sizeof words);
#pragma GCC unroll 8
    for (size_t i = 0; i < kLanes; ++i) {
      lanes.AddNumberTo(i, words[i]);
    }
  }
  for (size_t i = 0; i < kLanes; ++i) {
    all.AddNumber(lanes.value(i));
  }
  all.AddText(text);
  return all.value();
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_
