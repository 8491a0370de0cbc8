// Checks how much of its Raft log a node keeps, on the disk and in memory. The
// log on the disk reaches back to the previous snapshot, or up to
// Limits::catch_up_bytes further for a follower. Memory holds only the cache.
//
// Releases before 2.0 have the whole log in memory. They must keep only a few
// entries that the newest snapshot covers, except for a follower.
#ifndef RAREGISTRY_SIM_CHECKERS_KEPT_LOG_CHECKER_H_
#define RAREGISTRY_SIM_CHECKERS_KEPT_LOG_CHECKER_H_

#include <cstdint>
#include <string>

#include "raft/base/types.h"
#include "registry/node/node.h"

namespace raregistry::sim {

// Checks a node that has just booted, or has taken a snapshot after the one at
// `before`. Returns the violation, or an empty string.
std::string WhyWrongLogIsKept(const registry::Node& node, raft::Index before);

// Checks that small writes lead to a snapshot, which bounds the log on the
// disk. One object follows one process.
class SyncsChecker {
 public:
  // Returns the violation, or an empty string.
  std::string OnSynced(const registry::Node& node);
  void OnSnapshot() { syncs_ = 0; }

 private:
  // Only those that came with progress, while a snapshot could have begun.
  uint64_t syncs_ = 0;
  raft::Index applied_;
  raft::Index snapshot_;
  uint64_t state_bytes_ = 0;  // the most so far
};

// Checks that the Raft log of a node with a memory limit stays within that
// limit, however slowly the node takes snapshots. One object follows one
// process.
class LogBytesChecker {
 public:
  // Returns the violation, or an empty string.
  std::string OnTurnEnd(const registry::Node& node);

 private:
  raft::Term term_;
  raft::Index last_;
  uint64_t inherited_ = 0;    // the bytes with which the node began this term
  uint64_t state_bytes_ = 0;  // the most so far
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_KEPT_LOG_CHECKER_H_
