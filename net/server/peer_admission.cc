#include "net/server/peer_admission.h"

#include <algorithm>

namespace raregistry::net {

const std::string& HostOfPeer(const ClusterView& view, const PeerClaim& claim) {
  const auto member = view.member_hosts.find(claim.node);
  if (member == view.member_hosts.end()) {
    return claim.host;
  }
  const auto listed = view.listed_hosts.find(claim.node.slot);
  const bool moved =
      listed != view.listed_hosts.end() &&
      (member->second.empty() || claim.certifies(listed->second));
  return moved ? listed->second : member->second;
}

PeerVerdict JudgeNewPeer(const ClusterView& view, const PeerClaim& claim) {
  if (!view.peer_name.empty()) {
    return claim.certifies(view.peer_name) ? PeerVerdict::kAdmit
                                           : PeerVerdict::kRefuseName;
  }
  if (!claim.certifies(HostOfPeer(view, claim))) {
    return PeerVerdict::kRefuseHost;
  }
  const bool has_known_host =
      std::ranges::any_of(view.configured_hosts, claim.certifies) ||
      std::ranges::any_of(view.member_hosts, [&claim](const auto& member) {
        return claim.certifies(member.second);
      });
  if (has_known_host) return PeerVerdict::kAdmit;
  return view.leader.valid() ? PeerVerdict::kRefuseUnknownNode
                             : PeerVerdict::kAdmitWithoutLeader;
}

bool IsOfReplacedCluster(const ClusterView& view, const PeerClaim& claim) {
  const raft::Introduction& caller = claim.introduction;
  // A hello that states a refusal could make this node stop.
  return raft::IsSupersededBy(caller.cluster, view.founding) &&
         caller.stage != raft::Stage::kJoiner &&
         caller.refusal == raft::Refusal::kNone;
}

PeerVerdict JudgeOpenPeer(const ClusterView& view, const PeerClaim& claim,
                          PeerVerdict before) {
  const PeerVerdict verdict = JudgeNewPeer(view, claim);
  if (Admits(verdict) && before == PeerVerdict::kAdmit) return before;
  if (verdict != PeerVerdict::kRefuseUnknownNode) return verdict;
  // A removed member has proved that it is a node, and must still learn of its
  // removal.
  const bool stays = before == PeerVerdict::kAdmit || claim.node == view.leader;
  return stays ? before : verdict;
}

}  // namespace raregistry::net
