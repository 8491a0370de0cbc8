// What each entry of the replicated state adds to its digest.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_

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

// FORMAT. Sums a hash of each 8-byte word that overlaps [begin, end), and of
// its offset. Unlike a plain digest, the sum can follow a small change to a
// large record without reading the rest. The last word is padded with zeros.
inline uint64_t WordSumOf(std::string_view text, size_t begin, size_t end) {
  constexpr uint64_t kOffsetFactor = 0xd1342543de82ef95;
  uint64_t sum = 0;
  uint64_t word = 0;
  size_t at = begin - begin % sizeof word;
  for (; at < end && at + sizeof word <= text.size(); at += sizeof word) {
    std::memcpy(&word, &text[at], sizeof word);
    sum += raft::Mix(word ^ (at * kOffsetFactor));
  }
  if (at >= end) return sum;
  word = 0;
  std::memcpy(&word, &text[at], text.size() - at);
  return sum + raft::Mix(word ^ (at * kOffsetFactor));
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_DIGEST_H_
