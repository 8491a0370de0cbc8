// Lets an expensive test run a part of its cases by default, and all of them in
// the long suite. List such a test in tools/long_suite/BUILD.bazel.
#ifndef RAREGISTRY_RAFT_TESTING_LONG_SUITE_H_
#define RAREGISTRY_RAFT_TESTING_LONG_SUITE_H_

#include <cstdint>
#include <cstdlib>

namespace raregistry::raft {

inline bool InLongSuite() {
  return std::getenv("RAREGISTRY_LONG_SUITE") != nullptr;
}

// Returns `full` in the long suite, and `full / divisor` otherwise.
inline uint64_t Shortened(uint64_t full, uint64_t divisor) {
  return InLongSuite() ? full : full / divisor;
}

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_TESTING_LONG_SUITE_H_
