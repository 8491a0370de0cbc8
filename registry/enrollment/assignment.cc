#include "registry/enrollment/assignment.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "raft/parts/quorum.h"
#include "registry/protocol/members.h"

namespace raregistry::registry {
namespace {

using raft::EnrollmentVerdict;
using Incarnations = std::vector<raft::Member>;  // Of one slot, oldest first.

bool IsVoter(const raft::Member& member) {
  return member.after == raft::Standing::kVoter;
}

// A slot that the operator is replacing with another slot counts as removed.
Incarnations IncarnationsOf(const raft::Membership& members, uint8_t slot) {
  Incarnations found;
  for (const raft::Member& member : members.members) {
    if (member.node.slot == slot) {
      found.push_back(member);
    } else if (member.replaces.slot == slot &&
               members.Find(member.replaces) != nullptr) {
      return {};
    }
  }
  return found;
}

// After two election timeouts, a leader whose majority was lost together with
// the disk has stepped down. A learner that the operator has added needs no
// longer wait, because the operator expects a new disk.
bool AreSilent(const EnrollmentView& view, const Incarnations& earlier,
               const raft::EnrollmentRequest& request) {
  const raft::Assignment* assigned = view.members.FindAssignment(request.slot);
  const bool added =
      !IsVoter(earlier.back()) &&
      (assigned == nullptr || assigned->node != earlier.back().node);
  const raft::Duration least(2 * view.election.value());
  const raft::Duration needed =
      added ? least : std::max(least, request.silence);
  return std::ranges::all_of(earlier, [&](const raft::Member& member) {
    return view.silence.at(member.node) >= needed;
  });
}

// The new incarnation takes over the role of the newest one. Earlier learners
// leave at once. A voter leaves only when its successor is promoted, so the
// majority does not shrink.
std::optional<raft::ChangeMembers> Replacement(const raft::Membership& members,
                                               const Incarnations& earlier,
                                               raft::DiskId disk) {
  const raft::Member& newest = earlier.back();
  const raft::Assignment* assigned = members.FindAssignment(newest.node.slot);
  raft::NodeId node = newest.node;
  if (assigned != nullptr) node = std::max(node, assigned->node);
  if (++node.incarnation == 0) return std::nullopt;
  raft::MemberChange add{.node = node,
                         .to = raft::Standing::kLearner,
                         .promote = newest.promote,
                         .replaces = newest.replaces,
                         .contact = newest.contact};
  if (add.replaces.slot == node.slot) add.replaces = raft::kNobody;
  raft::ChangeMembers change{.assignment = {node, disk}};
  for (const raft::Member& member : earlier) {
    if (IsVoter(member)) {
      add.promote = true;
      add.replaces = member.node;
    } else {
      change.changes.push_back({.node = member.node});
    }
  }
  change.changes.push_back(std::move(add));
  if (ApplyChanges(members, change.changes).refused) return std::nullopt;
  return change;
}

}  // namespace

EnrollmentView EnrollmentViewOf(const raft::Raft& raft, raft::Version version,
                                raft::Time now) {
  EnrollmentView view{.leads = raft.role() == raft::Role::kLeader,
                      .changing = raft.changing(),
                      .version = version,
                      .election = raft.config().election,
                      .members = raft.members(),
                      .silence = {{raft.config().self, raft::Duration(0)}}};
  const raft::Member* self = view.members.Find(raft.config().self);
  size_t responding = self != nullptr && IsVoter(*self) ? 1 : 0;
  for (const raft::Peer& peer : raft.peers()) {
    if (peer.id == raft.leader()) {
      view.leader_address = MemberOf(peer.id, peer.contact).peer_address;
    }
    const raft::Duration silence = now - peer.follower.heard_at;
    view.silence[peer.id] = silence;
    if (peer.after == raft::Standing::kVoter && peer.follower.answered &&
        silence < view.election) {
      ++responding;
    }
  }
  view.majority_responds =
      view.leads &&
      responding >= raft::MajorityOf(view.members.Count(
                        raft::Half::kAfter, raft::Standing::kVoter));
  return view;
}

EnrollmentDecision DecideEnrollment(const EnrollmentView& view,
                                    const EnrollmentClaim& claim) {
  const raft::EnrollmentRequest& request = claim.request;
  if (!view.leads && !view.leader_address.empty()) {
    return {{.verdict = EnrollmentVerdict::kNotLeader,
             .address = view.leader_address}};
  }
  if (!view.majority_responds) return {{EnrollmentVerdict::kNoMajority}};
  if (view.version < raft::kEnrollmentVersion) {
    return {{EnrollmentVerdict::kOldVersion}};
  }
  // An uncommitted assignment must not be disclosed:
  //   n1 assigns n3.2 to disk a, and dies before the entry is replicated
  //   n2 assigns n3.2 to disk b
  if (view.changing) return {{EnrollmentVerdict::kInProgress}};
  const Incarnations earlier = IncarnationsOf(view.members, request.slot);
  if (earlier.empty()) return {{EnrollmentVerdict::kNotMember}};
  const raft::Member& newest = earlier.back();
  const raft::Assignment* assigned = view.members.FindAssignment(request.slot);
  if (assigned != nullptr &&
      *assigned == raft::Assignment{newest.node, request.disk}) {
    return {{.verdict = EnrollmentVerdict::kAssigned,
             .incarnation = newest.node.incarnation}};
  }
  const std::string address =
      MemberOf(newest.node, newest.contact).peer_address;
  if (claim.address != address) {
    return {{.verdict = EnrollmentVerdict::kWrongAddress, .address = address}};
  }
  if (IsVoter(newest) && !request.may_replace_voter) {
    return {{EnrollmentVerdict::kNeedsRejoin}};
  }
  if (!AreSilent(view, earlier, request)) {
    return {{EnrollmentVerdict::kNotSilent}};
  }
  if (!claim.reached) return {{EnrollmentVerdict::kNotAtAddress}};
  auto change = Replacement(view.members, earlier, request.disk);
  if (!change.has_value()) return {{EnrollmentVerdict::kLimitReached}};
  return {{EnrollmentVerdict::kInProgress}, std::move(change)};
}

}  // namespace raregistry::registry
