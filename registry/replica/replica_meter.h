// ReplicaMeter observes a replica's clients and peers. Unlike
// Replica::Observer, it also sees the requests that are shed or forwarded. It
// affects no decision, so a replay needs none.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_METER_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_METER_H_

#include <cstdint>
#include <string_view>

#include "raft/wire/frame.h"
#include "registry/node/node_io.h"

namespace raregistry::registry {

class ReplicaMeter {
 public:
  virtual void OnConnected(ConnectionId client, std::string_view name) = 0;
  // A client's hello was refused at the limit of connections.
  virtual void OnTurnedAway(std::string_view name) = 0;
  virtual void OnClosed(ConnectionId client) = 0;
  // Removes StatusRequest::host_report, which no queue counts toward its limit.
  virtual void OnRequest(ClientReceived* received) = 0;
  virtual void OnResponse(const Reply& reply) = 0;
  // Completes the node's response to `request`.
  virtual void AddTo(const Event& request, StatusReply* status) = 0;
  // `boot` differs for each process of the peer.
  virtual void OnPeerHello(raft::NodeId peer, uint64_t boot,
                           std::string_view release) = 0;
  // Fills in `peer_releases` for the members that the status lists.
  virtual void AddPeerReleases(StatusReply* status) const = 0;
  virtual void OnInvalidFrame(raft::FrameError error) = 0;
  virtual void OnVoteRequest(const raft::VoteRequest& request) = 0;

 protected:
  ~ReplicaMeter() = default;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_METER_H_
