// ReplicaOptions holds the settings that a host passes to a Replica.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_OPTIONS_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "raft/base/behavior.h"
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
  raft::NodeId self;  // expected; kNobody accepts the ID in data_dir
  // The initial members and their addresses. Ignored by a node that joined
  // later, and wherever the log has newer information.
  std::vector<MemberStatus> members;
  // All nodes in the configuration; see replica_addresses.cc.
  std::vector<MemberStatus> listed;
  // The initial members without which the cluster is founded. They must be a
  // minority.
  std::vector<raft::NodeId> absent;
  // The delay between founding a cluster and its first election. It lets
  // programs of an earlier cluster at these addresses learn that their names
  // are lost:
  //   1. A holds a lock. All disks are wiped and formatted with the same token.
  //   2. B gets the lock immediately, while A has not reconnected yet.
  raft::Duration founding_wait;
  std::string peer_address;  // where other nodes reach this one
  raft::ClusterId cluster;   // expected; 0: whatever data_dir holds
  raft::Duration heartbeat = raft::Millis(50);
  raft::Duration election = raft::Millis(300);
  raft::Duration session_ttl_max = kTtlMax;  // see NodeConfig
  bool lease_only = false;                   // likewise
  // The time between retries on a full disk. It is capped at two election
  // timeouts, because the cluster may need this node as soon as space is free.
  raft::Duration room_retry = raft::Millis(1000);
  // The cluster versions that this node supports and allows. Values below
  // kNewestVersions are for an operator who may want to downgrade, and for a
  // simulated member of an older release.
  raft::Versions versions = raft::kNewestVersions;
  uint64_t seed = 0;  // election and dialling jitter
  // Identifies this run of the node. The host or the simulator picks it at
  // random.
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
  // Beyond so many client connections, only operators are admitted. 0: no
  // limit. Refused clients get the text, which names the limit.
  size_t clients_max = 0;
  std::string clients_max_text;
  // Of the program that embeds this node; see registry/protocol/life.h.
  std::string life;

  // The first redial is immediate, and then the delay doubles, with jitter.
  // Both this delay and the wait for a dialed peer's hello are capped at two
  // election timeouts.
  raft::Duration dial_backoff_min = raft::Millis(20);
  raft::Duration dial_backoff_max = raft::Millis(1000);
  // The timeout from the dial or accept to the other side's hello.
  raft::Duration handshake = raft::Millis(2000);
  // The timeout from a frame's first byte to its last. TCP's checksum misses
  // some corruption, and a corrupt length makes the receiver treat all later
  // messages as part of one frame:
  //   The length of a frame from the leader to n2 changes from 40 to 65,576. n2
  //   waits for the rest, the leader waits for a response, and neither redials.
  // Between members it is capped at two election timeouts (simulate
  // --seed=821368 --profile=net at 26da6fb):
  //   The leader n1 receives nothing, and a frame from n3 to n2 gets such a
  //   length. No election succeeds, because n2 does not see n3's messages.
  // A large frame on a slow link gets more time while it advances; see
  // Limits::frame_progress_bytes. That limit also sizes the smallest window of
  // a PeerOutput.
  raft::Duration frame_timeout = raft::Millis(5000);
  // The memory for the state and a second copy of it, in bytes, which is
  // reported to the other members. 0 means no limit. See MemoryLimits.
  uint64_t memory = 0;
  std::string release;      // of the program, such as "2.0.0"
  raft::Behavior behavior;  // Only replays and simulations change it.
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_OPTIONS_H_
