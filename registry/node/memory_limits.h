// MemoryLimits knows the memory limit of each member, and whether the state
// still fits into every voter.
//
// All members have the same state, so the leader stops its growth before the
// smallest voter is full. Applying an entry never checks memory. Otherwise:
//   the kernel kills n2 for lack of memory; n2 restarts and loads the same
//   state; the next entry kills it again, and then n3
// A voter needs room for a second copy, which it holds beside its own state
// while it loads a snapshot.
#ifndef RAREGISTRY_REGISTRY_NODE_MEMORY_LIMITS_H_
#define RAREGISTRY_REGISTRY_NODE_MEMORY_LIMITS_H_

#include <cstdint>
#include <map>

#include "raft/raft.h"

namespace raregistry::registry {

class MemoryLimits {
 public:
  // Valid for one call.
  struct Use {
    const raft::Membership& members;
    uint64_t state_bytes = 0;
    // Of the commands that are not applied yet. Without it, a burst would use
    // up the reserve.
    uint64_t pending_bytes = 0;
  };

  // 0 means no limit.
  void Set(raft::NodeId node, uint64_t bytes);
  uint64_t LimitOf(raft::NodeId node) const;
  bool empty() const { return limits_.empty(); }
  // UINT64_MAX without a limit. It includes nodes that are not voters.
  uint64_t least() const { return least_; }

  bool IsShort(const Use& use) const;
  bool RecordsAreFull(const Use& use) const;
  // Whether `bytes` exceed this share of what the state may use.
  bool ExceedsShare(const Use& use, uint64_t bytes, uint64_t percent) const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(limits_, least_);
  }

 private:
  bool VoterHasLessThan(const raft::Membership& members, uint64_t needed) const;

  std::map<raft::NodeId, uint64_t> limits_;
  uint64_t least_ = UINT64_MAX;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_MEMORY_LIMITS_H_
