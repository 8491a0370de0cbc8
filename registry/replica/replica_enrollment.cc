// The part of ReplicaConnections that handles enrollment (registry/enrollment).
#include <algorithm>

#include "registry/enrollment/assignment.h"
#include "registry/protocol/members.h"
#include "registry/replica/replica_connections.h"

namespace raregistry::registry {
namespace {

// Where a dial to `address` leads.
std::string DialedAddress(const std::string& address) {
  return WithoutWildcards({{{1, 1}, address}}, raft::kNobody)[0].peer_address;
}

}  // namespace

// Returns false if the hello has nothing to do with enrollment.
bool ReplicaConnections::HandleEnrollment(ConnectionId id,
                                          Connection* connection,
                                          const raft::Hello& hello) {
  if (connection->kind == Kind::kClient) return false;
  if (connection->kind == Kind::kAcceptedPeer && hello.enrollment.slot != 0) {
    OnEnrollmentRequest(id, connection, hello);
    return true;
  }
  if (hello.cluster != cluster_) return false;
  if (connection->kind == Kind::kDialled) {
    const bool unenrolled = IsUnenrolled(hello.node);
    connection->peer->unenrolled_boot = unenrolled ? hello.boot : 0;
    if (unenrolled && hello.node.slot == connection->peer->node.slot &&
        connection->peer->address == connection->peer->recorded) {
      OnPeerFound(connection->peer);
      // Traces of earlier releases have no such step.
      if (replica_->version() < raft::kEnrollmentVersion &&
          options_->versions.understands >= raft::Version(5)) {
        replica_->Step(
            raft::PeerUnenrolled{connection->peer->node, hello.versions});
      }
    }
    if (unenrolled) Drop(id);
    return unenrolled;
  }
  // A disk that returns after its replacement must learn why it is refused.
  const raft::Membership& members = replica_->consensus().committed_members();
  const raft::Assignment* assigned = members.FindAssignment(hello.node.slot);
  if (assigned != nullptr && hello.node < assigned->node &&
      members.Find(assigned->node) != nullptr &&
      replica_->members().Find(hello.node) == nullptr &&
      members.Find(hello.node) == nullptr) {
    RefusePeer(id, connection, hello, raft::Refusal::kOtherDisk);
    return true;
  }
  if (!IsUnenrolled(self_) || !hello.node.valid()) return false;
  // This node only shows the caller which process has the address. If the
  // caller is a member, this node stores that a cluster exists.
  founding_->Greeted(hello.node, hello.introduction);
  connection->refused = true;
  QueueHello(id, connection);
  return true;
}

void ReplicaConnections::OnEnrollmentRequest(ConnectionId id,
                                             Connection* connection,
                                             const raft::Hello& hello) {
  const raft::Introduction own = founding_->introduction();
  EnrollmentDecision decision;
  if (hello.cluster != cluster_) {
    const raft::Hello named{.node = {hello.enrollment.slot, 1},
                            .address = hello.address};
    Misdirected(*connection, named, raft::FrameError::kCluster);
  } else if (own.stage == raft::Stage::kMember) {
    const bool reached = std::ranges::any_of(peers_, [&hello](const auto& one) {
      return hello.boot != 0 && one.second.unenrolled_boot == hello.boot &&
             DialedAddress(one.second.address) == DialedAddress(hello.address);
    });
    EnrollmentView view = EnrollmentViewOf(
        replica_->consensus(), replica_->version(), replica_->now());
    for (raft::Member& member : view.members.members) {
      // An empty disk proves no identity, so a recorded address is binding.
      const MemberStatus recorded = MemberOf(member.node, member.contact);
      if (recorded.peer_address.empty() || IsWildcard(recorded.peer_address)) {
        member.contact =
            ContactOf(WithoutWildcards({Locate(recorded)}, self_)[0]);
      }
    }
    if (const auto leader = LocateLeader()) {
      view.leader_address = leader->peer_address;
    }
    decision = DecideEnrollment(view, {.request = hello.enrollment,
                                       .address = DialedAddress(hello.address),
                                       .reached = reached});
  } else {
    // An initial member's cluster id is only a proposal until it has an entry.
    const bool blank = own.stage == raft::Stage::kFounder ||
                       own.cluster == raft::FoundingId(0);
    decision.response.verdict = blank ? raft::EnrollmentVerdict::kBlank
                                      : raft::EnrollmentVerdict::kLostData;
  }
  connection->refused = true;  // The applicant closes the connection.
  QueueHello(id, connection, raft::Refusal::kNone, decision.response);
  if (decision.change.has_value()) replica_->Step(*decision.change);
  // Only a new dial finds the applicant. The connection to its predecessor can
  // stay half open, if that machine lost power. Earlier traces keep it.
  if (options_->versions.understands < raft::Version(5) ||
      hello.cluster != cluster_ ||
      replica_->consensus().role() != raft::Role::kLeader) {
    return;
  }
  for (const auto& [node, peer] : peers_) {
    const raft::Time heard = std::max(peer.spoke_at, peer.ready_since);
    if (node.slot == hello.enrollment.slot && peer.ready &&
        replica_->now() - heard >= PeerPatience()) {
      return Drop(peer.dialled);
    }
  }
}

// Only a committed assignment counts. Another leader may have replaced an
// uncommitted one, and the rightful owner of the incarnation may lead by now.
bool ReplicaConnections::IsAssignedToOtherDisk(const raft::Hello& hello) const {
  const raft::Assignment* assigned =
      replica_->consensus().committed_members().FindAssignment(hello.node.slot);
  return assigned != nullptr && assigned->node == hello.node &&
         assigned->disk != raft::DiskId(0) &&
         assigned->disk != hello.introduction.disk;
}

}  // namespace raregistry::registry
