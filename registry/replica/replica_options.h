// ReplicaOptions: what a host may set.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_OPTIONS_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "raft/base/limits.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "raft/storage/storage.h"
#include "registry/node/node.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

inline constexpr size_t kPeerQueueBytesMax = 16 << 20;
inline constexpr size_t kClientQueueBytesMax = 16 << 20;

struct ReplicaOptions {
  std::string data_dir;
  raft::NodeId self;  // expected; kNobody: whoever data_dir belongs to
  // The members that the data directory was formatted for, with their
  // addresses. Ignored at a node that joined a cluster, and wherever the log
  // says more.
  std::vector<MemberStatus> members;
  // First members without whom the cluster is to be founded: a minority of
  // them.
  std::vector<raft::NodeId> absent;
  // From the founding of a cluster to its first election. Meanwhile programs of
  // an earlier cluster at these addresses learn that their names are lost:
  //   A has a lock; all disks are wiped, and formatted under the same token
  //   B gets the lock at once, while A waits for its next dial
  raft::Duration founding_wait;
  std::string peer_address;  // where other nodes reach this one
  raft::ClusterId cluster;   // expected; 0: whatever data_dir holds
  raft::Duration heartbeat = raft::Millis(50);
  raft::Duration election = raft::Millis(300);
  raft::Duration session_ttl_max = kTtlMax;  // see NodeConfig
  // Between two tries for room on a disk that is full, and not longer than two
  // election timeouts, whatever stands here: until then this node may be needed
  // and not know that it can go on.
  raft::Duration room_retry = raft::Millis(1000);
  // Cluster versions that this node follows, and lets the cluster take. Less
  // than kNewestVersions is for an operator who may want to go back, and for a
  // simulated member of an older release.
  raft::Versions versions = raft::kNewestVersions;
  uint64_t seed = 0;  // election and dialling jitter
  // Differs in every life of this node: random in production (from the host),
  // drawn by the simulator.
  uint64_t boot = 0;
  raft::storage::StorageOptions storage;
  raft::Limits raft_limits;
  Limits limits;

  // A message to a peer whose connection has this much queued is dropped (Raft
  // tolerates loss); a client that does not read its replies is closed.
  size_t peer_queue_bytes_max = kPeerQueueBytesMax;
  size_t client_queue_bytes_max = kClientQueueBytesMax;
  // The same for all clients together: those with the most unread replies are
  // closed. 0: no limit.
  size_t all_client_queues_bytes_max = 0;

  // Dialling: the first retry at once, then doubling with hash jitter. Neither
  // the back-off nor the wait for a dialled peer's hello is longer than two
  // election timeouts, whatever stands here.
  raft::Duration dial_backoff_min = raft::Millis(20);
  raft::Duration dial_backoff_max = raft::Millis(1000);
  // From the dial, or the accept, to the other side's hello.
  raft::Duration handshake = raft::Millis(2000);
  // From a frame's first byte to its last. A length that the network corrupted
  // (TCP's checksum lets some through) promises bytes that never come, and
  // whatever does come is taken for them:
  //   leader -> n2: [length 40 -> 65,576] heartbeat, append, append, ...
  //   n2 waits for its frame; the leader waits for an answer; neither redials
  // Not longer than two election timeouts between members, whatever stands here
  // (simulate --seed=821368 --profile=net at 26da6fb):
  //   n1, that leads, hears nobody any more; n3 -> n2: [length 40 -> 65,576]
  //   n2's and n3's elections need n3's votes, and n2 takes them for a frame
  // A frame that honestly takes that long holds up the heartbeats behind it as
  // well, and the election comes either way.
  raft::Duration frame_timeout = raft::Millis(5000);
  // Bytes of memory for the state and a second copy of it, which the other
  // members are told; 0: no limit. See Node::ShortOfMemory.
  uint64_t memory = 0;
  std::string release;  // of the program, for its trace
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_OPTIONS_H_
