// Decides who may connect to the peer port. The decision is a pure function of
// the node's view of the cluster and of the other side's certificate and hello.
#ifndef RAREGISTRY_NET_SERVER_PEER_ADMISSION_H_
#define RAREGISTRY_NET_SERVER_PEER_ADMISSION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "raft/base/disk.h"
#include "raft/base/types.h"

namespace raregistry::net {

struct ClusterView {
  // The peer hosts of the other members, according to this node's log.
  std::map<raft::NodeId, std::string> member_hosts;
  // The peer hosts in the `cluster` setting.
  std::vector<std::string> configured_hosts;
  std::map<uint8_t, std::string> listed_hosts;  // the same, by node number
  raft::NodeId leader;    // invalid if the node knows none
  std::string peer_name;  // the `peer_tls_name` setting; may be empty
  raft::FoundingId founding;
};

struct PeerClaim {
  // The hello states these three, so they prove nothing.
  raft::NodeId node;
  std::string host;
  raft::Introduction introduction;
  // Whether the verified certificate has this name.
  std::function<bool(const std::string&)> certifies;
};

enum class PeerVerdict : uint8_t {
  kAdmit,
  // The certificate could be a program's. A node without a leader must admit
  // it, because it may be joining or may have missed membership changes:
  //   {n1 n2 n3}: n3 is down while n4 and n5 replace n1 and n2
  //   n3 returns, and only n4 and n5 can tell it about the change
  kAdmitWithoutLeader,
  kRefuseName,         // the certificate lacks `peer_name`
  kRefuseHost,         // the certificate lacks the host that HostOfPeer returns
  kRefuseUnknownNode,  // no member, and the certificate has no configured host
};

// The recorded or configured host of the member, or the stated host of a node
// that is no member.
const std::string& HostOfPeer(const ClusterView& view, const PeerClaim& claim);

// Decides about a new TLS connection.
PeerVerdict JudgeNewPeer(const ClusterView& view, const PeerClaim& claim);

// Decides about an open TLS connection again; `before` is its last verdict. A
// connection that only the lack of a leader justified ends when there is one,
// unless it is the leader's own.
PeerVerdict JudgeOpenPeer(const ClusterView& view, const PeerClaim& claim,
                          PeerVerdict before);

// Whether the replica is certain to refuse this caller as a member of the
// cluster from before a recovery. Such a hello must reach the replica although
// the caller is no member, because only that refusal stops the old cluster:
//   {n1 n4 n5}: n4 and n5 are cut off, and n1 is recovered alone
//   n4 and n5 return with a majority, and grant every lock a second time
bool IsOfReplacedCluster(const ClusterView& view, const PeerClaim& claim);

inline bool Admits(PeerVerdict verdict) {
  return verdict == PeerVerdict::kAdmit ||
         verdict == PeerVerdict::kAdmitWithoutLeader;
}

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_PEER_ADMISSION_H_
