#include "registry/top/cluster_comparison.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

const MemberStatus* ListedMember(const StatusReply& status, raft::NodeId node) {
  const auto found =
      std::ranges::find(status.members, node, &MemberStatus::node);
  return found == status.members.end() ? nullptr : &*found;
}

// A voter forgets its leader after an election timeout without contact, so the
// view of one that has a leader is recent.
bool HasRecentView(const StatusReply& status) {
  const MemberStatus* self = ListedMember(status, status.node);
  return self != nullptr && self->after == raft::Standing::kVoter &&
         ListedMember(status, status.leader) != nullptr;
}

bool IsUnknownTo(const StatusReply& status, const StatusReply& other) {
  return ListedMember(other, status.node) == nullptr &&
         ListedMember(other, status.leader) == nullptr;
}

}  // namespace

bool InDifferentClusters(const StatusReply& a, const StatusReply& b) {
  // A node without data has no cluster yet.
  if (a.cluster == raft::ClusterId() || b.cluster == raft::ClusterId()) {
    return false;
  }
  if (a.cluster != b.cluster) return true;
  if (!HasRecentView(a) || !HasRecentView(b)) return false;
  // One cluster has at most one leader in a term.
  if (a.term == b.term && a.leader != b.leader) return true;
  // Two endpoints may be two names of one node, but then it has one address.
  if (a.node == b.node) {
    return ListedMember(a, a.node)->peer_address !=
           ListedMember(b, b.node)->peer_address;
  }
  return IsUnknownTo(a, b) || IsUnknownTo(b, a);
}

}  // namespace raregistry::registry
