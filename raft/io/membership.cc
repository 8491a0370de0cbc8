#include "raft/io/membership.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::raft {
namespace {

// FORMAT
constexpr uint8_t kVersion = 1;
constexpr size_t kMemberBytes = 15;  // without the contact
constexpr uint8_t kVersionWithAssignments = 2;
constexpr size_t kAssignmentBytes = 13;

void PutLittle(uint64_t value, size_t bytes, std::string* out) {
  for (size_t i = 0; i < bytes; ++i) {
    out->push_back(static_cast<char>(value >> (8 * i)));
  }
}

// Takes the first bytes off `*rest`, which must have them.
uint64_t TakeLittle(size_t bytes, std::string_view* rest) {
  uint64_t value = 0;
  for (size_t i = 0; i < bytes; ++i) {
    value |= uint64_t{static_cast<uint8_t>((*rest)[i])} << (8 * i);
  }
  rest->remove_prefix(bytes);
  return value;
}

NodeId TakeNode(std::string_view* rest) {
  const auto slot = static_cast<uint8_t>(TakeLittle(1, rest));
  return {slot, static_cast<uint32_t>(TakeLittle(4, rest))};
}

std::vector<Member>::iterator PlaceOf(NodeId node, std::vector<Member>* in) {
  return std::lower_bound(
      in->begin(), in->end(), node,
      [](const Member& member, NodeId id) { return member.node < id; });
}

std::optional<RefusalReason> ApplyOne(const MemberChange& change,
                                      std::vector<Member>* members) {
  if (!change.node.valid() || change.replaces == change.node ||
      change.contact.size() > kContactBytesMax) {
    return RefusalReason::kMalformed;
  }
  auto at = PlaceOf(change.node, members);
  const bool there = at != members->end() && at->node == change.node;
  if (!there) {
    if (change.to == Standing::kNone) return std::nullopt;
    if (change.to == Standing::kVoter) return RefusalReason::kNotLearner;
    at = members->insert(at, Member{.node = change.node});
  }
  // Who votes need not learn it first.
  const bool votes = at->after == Standing::kVoter;
  at->after = votes && change.promote ? Standing::kVoter : change.to;
  at->promote = at->after == Standing::kLearner && change.promote;
  at->replaces = at->promote ? change.replaces : kNobody;
  if (!change.contact.empty()) at->contact = change.contact;
  return std::nullopt;
}

// The demotion or removal of a member also applies to the learner that a leader
// has assigned to replace it. Otherwise:
//   n3 loses its disk, and n3.2 begins to catch up
//   the operator removes n3; n3.2 is promoted, so the number votes again
void FollowReplacedMembers(Membership* next) {
  for (Member& member : next->members) {
    const Assignment* assigned = next->FindAssignment(member.node.slot);
    if (assigned == nullptr || assigned->node != member.node ||
        member.after != Standing::kLearner) {
      continue;
    }
    const Member* replaced = next->Find(next->Resolve({member.node.slot, 1}));
    if (replaced == nullptr || replaced == &member ||
        replaced->after >= replaced->before) {
      continue;
    }
    member.after = replaced->after;
    member.promote = false;
    member.replaces = kNobody;
  }
}

bool TakeAssignments(std::string_view* rest, std::vector<Assignment>* out) {
  const size_t count = rest->empty() ? 0 : TakeLittle(1, rest);
  if (count == 0 || rest->size() < count * kAssignmentBytes) return false;
  for (uint8_t previous = 0; out->size() < count;) {
    const NodeId node = TakeNode(rest);
    if (std::exchange(previous, node.slot) >= node.slot) return false;
    out->push_back({node, DiskId(TakeLittle(8, rest))});
  }
  return true;
}

bool SameVoters(const Membership& membership) {
  return std::all_of(membership.members.begin(), membership.members.end(),
                     [](const Member& member) {
                       return (member.before == Standing::kVoter) ==
                              (member.after == Standing::kVoter);
                     });
}

bool WithinBounds(const Membership& membership, Half half) {
  return membership.Count(half, Standing::kVoter) <= size_t{kVotersMax} &&
         membership.Count(half, Standing::kLearner) <= size_t{kLearnersMax};
}

}  // namespace

std::string_view ToString(Standing standing) {
  switch (standing) {
    case Standing::kNone:
      return "none";
    case Standing::kLearner:
      return "learner";
    case Standing::kVoter:
      return "voter";
  }
  return "unknown standing";
}

std::string_view ToString(RefusalReason reason) {
  switch (reason) {
    case RefusalReason::kNotLeader:
      return "not-leader";
    case RefusalReason::kOverloaded:
      return "overloaded";
    case RefusalReason::kTransferring:
      return "transferring";
    case RefusalReason::kNoTarget:
      return "no-target";
    case RefusalReason::kChanging:
      return "changing";
    case RefusalReason::kNoVoter:
      return "no-voter";
    case RefusalReason::kTooManyMembers:
      return "too-many-members";
    case RefusalReason::kNotLearner:
      return "not-learner";
    case RefusalReason::kMalformed:
      return "malformed";
    case RefusalReason::kNotCaughtUp:
      return "not-caught-up";
    case RefusalReason::kNoQuorum:
      return "no-quorum";
  }
  return "unknown reason";
}

Membership Membership::OfVoters(const std::vector<NodeId>& voters) {
  Membership membership;
  for (NodeId voter : voters) {
    membership.members.push_back(Member{
        .node = voter, .before = Standing::kVoter, .after = Standing::kVoter});
  }
  std::sort(membership.members.begin(), membership.members.end(),
            [](const Member& a, const Member& b) { return a.node < b.node; });
  return membership;
}

const Member* Membership::Find(NodeId node) const {
  for (const Member& member : members) {
    if (member.node == node) return &member;
  }
  return nullptr;
}

const Assignment* Membership::FindAssignment(uint8_t slot) const {
  for (const Assignment& assignment : assignments) {
    if (assignment.node.slot == slot) return &assignment;
  }
  return nullptr;
}

void Membership::Assign(const Assignment& assignment) {
  std::erase_if(assignments, [&assignment](const Assignment& earlier) {
    return earlier.node.slot == assignment.node.slot;
  });
  assignments.insert(std::ranges::lower_bound(assignments, assignment.node, {},
                                              &Assignment::node),
                     assignment);
}

// A higher incarnation is the operator's own, and must be named exactly, so
// that a repeated removal cannot affect it.
NodeId Membership::Resolve(NodeId node) const {
  const Assignment* assigned = FindAssignment(node.slot);
  if (node.incarnation != 1 || assigned == nullptr ||
      assigned->disk == DiskId(0)) {
    return node;
  }
  for (const Member& member : members) {
    if (member.node.slot == node.slot)
      return std::min(member.node, assigned->node);
  }
  return assigned->node;
}

bool Membership::joint() const {
  return std::any_of(members.begin(), members.end(), [](const Member& member) {
    return member.before != member.after;
  });
}

size_t Membership::Count(Half half, Standing standing) const {
  return static_cast<size_t>(std::count_if(
      members.begin(), members.end(),
      [&](const Member& member) { return member.in(half) == standing; }));
}

std::string ToText(const Membership& membership) {
  const auto half = [&membership](Half half) {
    std::string text;
    for (const Member& member : membership.members) {
      const Standing standing = member.in(half);
      if (standing == Standing::kNone) continue;
      text += (text.empty() ? "" : " ") + ToString(member.node);
      if (standing == Standing::kLearner) text += member.promote ? "?!" : "?";
    }
    return "{" + text + "}";
  };
  return (membership.joint() ? half(Half::kBefore) + "->" : "") +
         half(Half::kAfter);
}

Changed ApplyChanges(const Membership& from,
                     const std::vector<MemberChange>& changes) {
  if (from.joint()) return {.refused = RefusalReason::kChanging};
  Changed changed{.membership = from};
  Membership& next = changed.membership;
  for (const MemberChange& change : changes) {
    changed.refused = ApplyOne(change, &next.members);
    if (changed.refused) return changed;
  }
  FollowReplacedMembers(&next);
  if (next.Count(Half::kAfter, Standing::kVoter) == 0) {
    changed.refused = RefusalReason::kNoVoter;
  } else if (!WithinBounds(next, Half::kAfter) ||
             next.members.size() > size_t{kMembersMax}) {
    changed.refused = RefusalReason::kTooManyMembers;
  } else if (SameVoters(next)) {
    next = EndJoint(next);
  }
  return changed;
}

Membership EndJoint(const Membership& joint) {
  Membership final = joint;
  for (Member& member : final.members) member.before = member.after;
  std::erase_if(final.members, [](const Member& member) {
    return member.after == Standing::kNone;
  });
  return final;
}

// Where nothing is known of what was before, as at a node that joins, anything
// may follow.
bool MayFollow(const Membership& previous, const Membership& next) {
  if (previous.members.empty()) return true;
  if (previous.joint()) return next == EndJoint(previous);
  const auto voted = [](const Membership& membership, Half half) {
    std::vector<NodeId> voters;
    for (const Member& member : membership.members) {
      if (member.in(half) == Standing::kVoter) voters.push_back(member.node);
    }
    return voters;
  };
  return voted(previous, Half::kAfter) == voted(next, Half::kBefore);
}

std::string EncodeMembership(const Membership& membership) {
  CHECK_LE(membership.members.size(), size_t{kMembersMax});
  std::string out;
  const bool assigns = !membership.assignments.empty();
  PutLittle(assigns ? kVersionWithAssignments : kVersion, 1, &out);
  PutLittle(membership.members.size(), 1, &out);
  for (const Member& member : membership.members) {
    PutLittle(member.node.slot, 1, &out);
    PutLittle(member.node.incarnation, 4, &out);
    PutLittle(static_cast<uint64_t>(member.before), 1, &out);
    PutLittle(static_cast<uint64_t>(member.after), 1, &out);
    PutLittle(member.promote, 1, &out);
    PutLittle(member.replaces.slot, 1, &out);
    PutLittle(member.replaces.incarnation, 4, &out);
    PutLittle(member.contact.size(), 2, &out);
    out += member.contact;
  }
  if (assigns) PutLittle(membership.assignments.size(), 1, &out);
  for (const Assignment& assignment : membership.assignments) {
    PutLittle(assignment.node.slot, 1, &out);
    PutLittle(assignment.node.incarnation, 4, &out);
    PutLittle(assignment.disk.value(), 8, &out);
  }
  return out;
}

std::optional<Membership> DecodeMembership(std::string_view bytes) {
  std::string_view rest = bytes;
  const uint64_t version = rest.size() < 2 ? 0 : TakeLittle(1, &rest);
  if (version != kVersion && version != kVersionWithAssignments) {
    return std::nullopt;
  }
  Membership membership;
  for (uint64_t left = TakeLittle(1, &rest); left > 0; --left) {
    if (rest.size() < kMemberBytes) return std::nullopt;
    Member member{.node = TakeNode(&rest)};
    const uint64_t before = TakeLittle(1, &rest);
    const uint64_t after = TakeLittle(1, &rest);
    const uint64_t promote = TakeLittle(1, &rest);
    member.replaces = TakeNode(&rest);
    const size_t contact = TakeLittle(2, &rest);
    const auto most = static_cast<uint64_t>(Standing::kVoter);
    if (!member.node.valid() || before > most || after > most || promote > 1 ||
        contact > std::min(rest.size(), kContactBytesMax)) {
      return std::nullopt;
    }
    member.before = static_cast<Standing>(before);
    member.after = static_cast<Standing>(after);
    member.promote = promote == 1;
    member.contact = std::string(rest.substr(0, contact));
    rest.remove_prefix(contact);
    const bool rises = membership.members.empty() ||
                       membership.members.back().node < member.node;
    if (!rises) return std::nullopt;
    membership.members.push_back(std::move(member));
  }
  if (version == kVersionWithAssignments &&
      !TakeAssignments(&rest, &membership.assignments)) {
    return std::nullopt;
  }
  const bool votes = membership.Count(Half::kBefore, Standing::kVoter) > 0 &&
                     membership.Count(Half::kAfter, Standing::kVoter) > 0;
  if (!rest.empty() || !votes || !WithinBounds(membership, Half::kBefore) ||
      !WithinBounds(membership, Half::kAfter)) {
    return std::nullopt;
  }
  return membership;
}

}  // namespace raregistry::raft
