// Electorate: the nodes whose majority decides, one bit a node. A configuration
// has one, or two in its joint phase.
#ifndef RAREGISTRY_SIM_CHECKERS_LOG_ELECTORATE_H_
#define RAREGISTRY_SIM_CHECKERS_LOG_ELECTORATE_H_

#include <bit>
#include <cstdint>
#include <vector>

#include "raft/io/membership.h"

namespace raregistry::sim {

using Electorate = uint32_t;

// Who of `nodes` belongs to the electorate.
constexpr uint32_t CountIn(Electorate electorate, uint32_t nodes) {
  return static_cast<uint32_t>(std::popcount(electorate & nodes));
}
constexpr uint32_t MajorityOf(Electorate electorate) {
  return static_cast<uint32_t>(std::popcount(electorate)) / 2 + 1;
}
constexpr bool HasMajority(Electorate electorate, uint32_t nodes) {
  return CountIn(electorate, nodes) >= MajorityOf(electorate);
}
constexpr Electorate AllOf(uint32_t nodes) {
  return static_cast<Electorate>((uint64_t{1} << nodes) - 1);
}

// The checkers number the copies of the log. The first incarnation of slot n is
// copy n - 1. In a cluster whose nodes rejoin, each later one is another copy.
inline constexpr uint32_t kRejoiningNodesMax = 5;
inline constexpr uint32_t kIncarnationsMax = 6;
inline constexpr uint32_t kNoCopy = kRejoiningNodesMax * kIncarnationsMax;
constexpr uint32_t CopyOf(raft::NodeId node) {
  if (node.incarnation == 0 || node.incarnation > kIncarnationsMax)
    return kNoCopy;
  return node.slot - 1U + kRejoiningNodesMax * (node.incarnation - 1U);
}

inline std::vector<Electorate> ElectoratesOf(const raft::Membership& members) {
  Electorate before = 0;
  Electorate after = 0;
  for (const raft::Member& member : members.members) {
    const Electorate one = Electorate{1} << CopyOf(member.node);
    if (member.before == raft::Standing::kVoter) before |= one;
    if (member.after == raft::Standing::kVoter) after |= one;
  }
  if (after == 0) return {};
  if (before == after) return {after};
  return {before, after};
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LOG_ELECTORATE_H_
