// Dispersion in time as a pure hash: a trace needs no generator's state, and
// two nodes with the same seed still differ.
#ifndef RAREGISTRY_RAFT_PARTS_JITTER_H_
#define RAREGISTRY_RAFT_PARTS_JITTER_H_

#include <algorithm>
#include <cstdint>

#include "raft/base/digest.h"
#include "raft/base/types.h"

namespace raregistry::raft {

// Domain marks, so that two uses never share their draws.
inline constexpr uint64_t kElectionJitter = 1;
inline constexpr uint64_t kClosedJitter = 2;
inline constexpr uint64_t kRetryJitter = 3;

// Uniform in [from, from + width), by hash. Requires width > 0.
constexpr Duration Jittered(Duration from, Duration width, uint64_t hash) {
  return from +
         static_cast<int64_t>(hash % static_cast<uint64_t>(width.value()));
}

constexpr uint64_t JitterHash(uint64_t domain, uint64_t seed, NodeId self,
                              Term term, uint32_t attempt) {
  return Mix(domain, seed, uint64_t{self.slot} << 32 | self.incarnation,
             term.value(), attempt);
}

// Election timeout in [election, 2 * election), drawn anew for every attempt
// (thesis 3.4).
constexpr Duration ElectionTimeout(uint64_t seed, NodeId self, Term term,
                                   uint32_t attempt, Duration election) {
  return Jittered(election, election,
                  JitterHash(kElectionJitter, seed, self, term, attempt));
}

// How long a follower whose leader's connection closed waits before it asks
// for pre-votes: 1 to 15 ms, so that one is usually first.
constexpr Duration ClosedTimeout(uint64_t seed, NodeId self, Term term,
                                 uint32_t attempt) {
  return Jittered(Millis(1), Millis(14),
                  JitterHash(kClosedJitter, seed, self, term, attempt));
}

// How long a node whose campaign was answered, but not won, waits before it
// asks for pre-votes again: 1 to 15 ms, so that two that split the vote do not
// meet again. The longest wait doubles with every campaign since there was a
// leader (`campaigns`, from 1), whatever the term:
//   n2 and n3 split the vote; a vote takes 50 ms to get to the disk
//   n2 asks again after 10 ms, while n3 writes, and unseats it; then n3 does so
// Nor does a node that is refused for a lasting reason ask for ever. Distant
// nodes need two round trips to notice each other, so they start from that.
constexpr Duration RetryTimeout(uint64_t seed, NodeId self, Term term,
                                uint32_t attempt, uint32_t campaigns,
                                Duration round_trip = Duration(0)) {
  const uint32_t doublings = campaigns < 1 ? 0 : campaigns - 1;
  const int64_t width = std::max(Millis(14).value(), 2 * round_trip.value());
  return Jittered(Millis(1), Duration(width << std::min(doublings, 10U)),
                  JitterHash(kRetryJitter, seed, self, term, attempt));
}

// What it takes to apply so many entries, roughly. A node that leads has to do
// that before it serves anybody.
constexpr Duration ApplyTime(uint64_t entries) {
  return Micros(static_cast<int64_t>(entries) * 4);
}

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_JITTER_H_
