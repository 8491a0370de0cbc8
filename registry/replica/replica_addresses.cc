// Where the other members are.
//
// The membership records an address for each member, and the configuration may
// list another. A node dials the two in turn, the recorded address first, and
// directs clients to the member where it has found it. Otherwise a cluster
// whose machines have all moved could never elect the leader that records the
// move. The hello identifies the member at either address.
//
// Only an operator changes the record, because the configuration may be
// outdated or valid for this machine alone.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "registry/protocol/members.h"
#include "registry/replica/replica_connections.h"

namespace raregistry::registry {
namespace {

bool NamesMachine(const std::string& address) {
  return !address.empty() && !IsWildcard(address);
}

}  // namespace

void ReplicaConnections::MeetMembers(const std::vector<raft::Peer>& members) {
  std::vector<raft::NodeId> left;
  for (const auto& [node, peer] : peers_) {
    if (!peer.guest) left.push_back(node);
  }
  for (const raft::Peer& member : members) {
    std::erase(left, member.id);
    std::string address = MemberOf(member.id, member.contact).peer_address;
    const MemberStatus* listed = FindListed(member.id);
    if (listed != nullptr && !NamesMachine(address)) {
      address = listed->peer_address;
    }
    auto [at, added] = peers_.try_emplace(member.id);
    Peer& peer = at->second;
    peer.guest = false;
    if (!added && (peer.recorded == address || address.empty())) continue;
    peer.node = member.id;
    peer.recorded = address;
    peer.moved = false;
    if (!added && peer.address == address) continue;
    peer.dial_at = replica_->now();
    if (peer.dialled != ConnectionId()) Drop(peer.dialled);
    peer.address = address;
  }
  // A removed member must still be told of its removal.
  for (const raft::NodeId node : left) {
    Peer& peer = peers_.at(node);
    peer.guest = peer.accepted != ConnectionId() || peer.ready;
    if (!peer.guest) Forget(node);
  }
}

// The configuration does not follow the incarnations of a node.
const MemberStatus* ReplicaConnections::FindListed(raft::NodeId node) const {
  for (const MemberStatus& listed : options_->listed) {
    if (listed.node.slot == node.slot) return &listed;
  }
  return nullptr;
}

void ReplicaConnections::OnPeerFound(Peer* peer) {
  peer->found = true;
  const MemberStatus* listed = FindListed(peer->node);
  const bool moved =
      listed != nullptr && !peer->guest && peer->address != peer->recorded;
  if (!std::exchange(peer->moved, moved) && moved) {
    moved_[peer->node] = {peer->recorded, ContactOf(*listed)};
  }
  // No dial shows which client address is right, so the operator must decide.
  const raft::Member* member = replica_->members().Find(peer->node);
  if (listed == nullptr || member == nullptr ||
      peer->address != peer->recorded || peer->boot != 0) {
    return;
  }
  const std::string client =
      MemberOf(peer->node, member->contact).client_address;
  if (NamesMachine(client) && NamesMachine(listed->client_address) &&
      client != listed->client_address) {
    moved_[peer->node] = {client, ContactOf(*listed)};
  }
}

void ReplicaConnections::OnDialEnded(Peer* peer) {
  const MemberStatus* listed = FindListed(peer->node);
  if (std::exchange(peer->found, false)) return;
  if (listed == nullptr) {
    // It is running, because it has connected. No contact is known for it.
    if (peer->failures == 3 && peer->accepted != ConnectionId() &&
        !NamesMachine(peer->address)) {
      moved_[peer->node] = {peer->address, ""};
    }
    return;
  }
  const std::string& other =
      peer->address == peer->recorded ? listed->peer_address : peer->recorded;
  // A second hello would displace this node's connection to that member.
  const bool taken = std::ranges::any_of(peers_, [&other](const auto& one) {
    return one.second.ready && one.second.address == other;
  });
  if (taken || other == peer->address || IsWildcard(other)) return;
  peer->address = other;
  peer->unenrolled_boot = 0;
}

// This node assumes that it has moved together with the others.
MemberStatus ReplicaConnections::Locate(MemberStatus member) const {
  const MemberStatus* listed = FindListed(member.node);
  if (listed == nullptr) return member;
  const bool moved = std::ranges::any_of(peers_, [&](const auto& one) {
    return one.second.moved &&
           (one.first == member.node || member.node == self_);
  });
  for (const auto address :
       {&MemberStatus::peer_address, &MemberStatus::client_address}) {
    if (!NamesMachine(member.*address) ||
        (moved && NamesMachine(listed->*address))) {
      member.*address = listed->*address;
    }
  }
  return member;
}

std::optional<MemberStatus> ReplicaConnections::LocateLeader() const {
  const raft::Raft& raft = replica_->consensus();
  for (const raft::Peer& peer : raft.peers()) {
    if (peer.id == raft.leader()) {
      return Locate(MemberOf(peer.id, peer.contact));
    }
  }
  return std::nullopt;
}

// The node knows only the recorded addresses.
void ReplicaConnections::AddDirections(ClientResponse* response) {
  if (auto* changed = std::get_if<ChangeMembersReply>(&response->body)) {
    for (MemberStatus& member : changed->members) member = Locate(member);
  }
  auto* failure = std::get_if<Failure>(&response->body);
  if (failure == nullptr || failure->error != Error::kNotLeader) return;
  response->forward_term = ForwardingOffer();
  if (options_->listed.empty()) return;
  if (const auto leader = LocateLeader()) {
    failure->leader_address = leader->client_address;
  }
}

// Two incarnations can have one address. A dial to the absent one reaches the
// other, which then drops its working connection from this node. A leader does
// not trust a silent connection, because a new learner cannot announce itself.
// Traces of earlier releases have these dials.
bool ReplicaConnections::HasOtherOwner(const Peer& peer) const {
  if (options_->versions.understands < raft::Version(5)) return false;
  const bool leads = replica_->consensus().role() == raft::Role::kLeader;
  return std::ranges::any_of(peers_, [&](const auto& entry) {
    const Peer& other = entry.second;
    // A half-open connection keeps a replaced member as a guest. Its dials must
    // not displace those to its successor either, which are not ready yet.
    const bool succeeds = options_->behavior.prefers_successor() &&
                          peer.guest && !other.guest &&
                          other.node.slot == peer.node.slot &&
                          other.node.incarnation > peer.node.incarnation;
    // Over a long distance, a dial in flight displaces the connection that has
    // just become ready, and the next round would do the same. Once dials fail
    // to reach the other peer, it may be dead or elsewhere.
    const bool connected = options_->behavior.trusts_accepted_peers() &&
                           other.accepted != ConnectionId() &&
                           other.failures <= other.short_lives + 1;
    return (other.ready || succeeds || connected) &&
           other.address == peer.address && other.spoke_at > peer.spoke_at &&
           (!leads || replica_->now() - other.spoke_at < PeerPatience());
  });
}

void ReplicaConnections::DialDue() {
  const raft::Time now = replica_->now();
  for (auto& [node, peer] : peers_) {
    if (peer.dialled != ConnectionId() || peer.dial_at > now) continue;
    if (HasOtherOwner(peer)) {
      OnDialEnded(&peer);
      ScheduleDial(&peer);
    } else {
      Dial(&peer);
    }
  }
}

}  // namespace raregistry::registry
