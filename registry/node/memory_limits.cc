#include "registry/node/memory_limits.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// Records stop growing at this share of the memory limit. The rest lets an
// actor in a full cluster be activated, be read and delete its state.
constexpr uint64_t kRecordsPercentMax = 90;

}  // namespace

void MemoryLimits::Set(raft::NodeId node, uint64_t bytes) {
  limits_.erase(node);
  if (bytes > 0) limits_[node] = bytes;
  least_ = UINT64_MAX;
  for (const auto& [other, limit] : limits_) least_ = std::min(least_, limit);
}

uint64_t MemoryLimits::LimitOf(raft::NodeId node) const {
  const auto found = limits_.find(node);
  return found == limits_.end() ? 0 : found->second;
}

bool MemoryLimits::IsShort(const Use& use) const {
  return VoterHasLessThan(use.members, 2 * use.state_bytes);
}

bool MemoryLimits::RecordsAreFull(const Use& use) const {
  return ExceedsShare(use, use.state_bytes, kRecordsPercentMax);
}

bool MemoryLimits::ExceedsShare(const Use& use, uint64_t bytes,
                                uint64_t percent) const {
  return VoterHasLessThan(use.members,
                          2 * (bytes + use.pending_bytes) * 100 / percent);
}

bool MemoryLimits::VoterHasLessThan(const raft::Membership& members,
                                    uint64_t needed) const {
  if (needed <= least_) return false;
  return std::ranges::any_of(members.members, [&](const raft::Member& member) {
    const uint64_t limit = LimitOf(member.node);
    const bool votes = member.before == raft::Standing::kVoter ||
                       member.after == raft::Standing::kVoter;
    return votes && limit > 0 && needed > limit;
  });
}

}  // namespace raregistry::registry
