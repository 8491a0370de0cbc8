#include "registry/node/messages/cluster_clock.h"

#include <algorithm>
#include <vector>

namespace raregistry::registry {

void ClusterClock::OnReading(raft::NodeId node, ClusterTime reading,
                             raft::Time now, const raft::Membership& members) {
  const raft::Duration offset = reading - now;
  Offsets& known =
      offsets_.try_emplace(node, Offsets{offset, offset}).first->second;
  known = {known.last, offset};
  std::erase_if(offsets_, [&](const auto& one) {
    return one.first != node && members.Find(one.first) == nullptr;
  });
  std::vector<raft::Duration> voters;
  misses_voter_ = false;
  for (const raft::Member& member : members.members) {
    if (member.after != raft::Standing::kVoter) continue;
    if (const auto found = offsets_.find(member.node);
        found != offsets_.end()) {
      voters.push_back(std::max(found->second.previous, found->second.last));
    } else {
      misses_voter_ = true;
    }
  }
  if (voters.empty()) voters.push_back(offset);
  std::ranges::sort(voters);
  median_ = voters[(voters.size() - 1) / 2];
  skew_ = raft::Duration(voters.back().value() - voters.front().value());
}

std::optional<ClusterTime> ClusterClock::ClockOf(raft::NodeId node,
                                                 raft::Time now) const {
  const auto found = offsets_.find(node);
  if (found == offsets_.end()) return std::nullopt;
  return std::min(now + found->second.last, kClusterTimeMax);
}

ClusterTime ClusterClock::Read(raft::Time now) const {
  return std::clamp(now + median_, ClusterTime(1), kClusterTimeMax);
}

}  // namespace raregistry::registry
