#include "registry/protocol/members.h"

#include <algorithm>

namespace raregistry::registry {

std::string ContactOf(const MemberStatus& member) {
  return member.peer_address + "/" + member.client_address;
}

MemberStatus MemberOf(raft::NodeId node, std::string_view contact) {
  const size_t slash = contact.find('/');
  MemberStatus member{.node = node,
                      .peer_address = std::string(contact.substr(0, slash))};
  if (slash != std::string_view::npos) {
    member.client_address = std::string(contact.substr(slash + 1));
  }
  return member;
}

bool IsWildcard(std::string_view address) {
  const size_t colon = address.rfind(':');
  return colon != std::string_view::npos && colon > 0 &&
         address.find_first_not_of("0.:[]") > colon;
}

std::vector<MemberStatus> WithoutWildcards(std::vector<MemberStatus> members,
                                           raft::NodeId self) {
  for (const auto field :
       {&MemberStatus::peer_address, &MemberStatus::client_address}) {
    const bool local = std::ranges::any_of(members, [&](const auto& member) {
      return member.node != self && IsWildcard(member.*field);
    });
    for (MemberStatus& member : members) {
      std::string& address = member.*field;
      if (!IsWildcard(address)) continue;
      const std::string host = address[0] == '[' ? "[::1]" : "127.0.0.1";
      address = local ? host + address.substr(address.rfind(':')) : "";
    }
  }
  return members;
}

raft::Membership FirstMembers(const std::vector<MemberStatus>& members) {
  std::vector<raft::NodeId> voters;
  for (const MemberStatus& member : members) voters.push_back(member.node);
  raft::Membership first = raft::Membership::OfVoters(voters);
  for (raft::Member& voter : first.members) {
    for (const MemberStatus& member : members) {
      if (member.node == voter.node) voter.contact = ContactOf(member);
    }
  }
  return first;
}

std::vector<MemberStatus> StatusOf(const raft::Membership& members) {
  std::vector<MemberStatus> status;
  for (const raft::Member& member : members.members) {
    MemberStatus& one =
        status.emplace_back(MemberOf(member.node, member.contact));
    one.before = member.before;
    one.after = member.after;
    one.promote = member.promote;
  }
  return status;
}

}  // namespace raregistry::registry
