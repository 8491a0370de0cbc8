// Members as Raft's log names them, and as clients and connections see them.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_MEMBERS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_MEMBERS_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "raft/io/membership.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// FORMAT: a member's contact in the log, "PEER_ADDRESS/CLIENT_ADDRESS".
std::string ContactOf(const MemberStatus& member);
// A contact without a slash is a peer address alone.
MemberStatus MemberOf(raft::NodeId node, std::string_view contact);

// Whether the host of `address` means all interfaces, as 0.0.0.0 and [::] do.
bool IsWildcard(std::string_view address);
// The addresses to record for `members`. A wildcard of `self` says nothing
// about how others reach it, and becomes empty. A wildcard of another member
// works only within one machine, so all such wildcards become loopback
// addresses.
std::vector<MemberStatus> WithoutWildcards(std::vector<MemberStatus> members,
                                           raft::NodeId self);

// What a cluster begins with: all of them vote.
raft::Membership FirstMembers(const std::vector<MemberStatus>& members);
// In order of id.
std::vector<MemberStatus> StatusOf(const raft::Membership& members);

// Whether a voter is missing, and the majority needs all others. Code that may
// crash its process must then avoid the processes that embed a node.
inline bool MajorityNeedsAll(size_t voters, size_t missing) {
  return missing > 0 && voters - missing <= voters / 2 + 1;
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_MEMBERS_H_
