// Forwarding for clients that reach a follower but not the leader.
//
// A follower that is connected to the leader adds its term to each `not_leader`
// response. A client accepts that offer by repeating the term in its requests
// (registry/client/client_detour.cc). The follower passes those requests on
// unchanged. The leader's node treats them as requests on a connection of their
// own, with the client's credentials, so permissions and quotas apply as usual.
//
// A client relies on a connection to lose nothing while it is open. Whenever a
// forwarded message may have been lost, the follower therefore closes the
// client's connection, and the client retries.
//
// Any node relays a status request to any other member in the same way, for a
// viewer that reaches only one node (registry/meters/FORMAT.md).
#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "registry/protocol/rules.h"
#include "registry/replica/replica_connections.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {
namespace {

// Leaves room for the other fields of a Forwarded message.
constexpr size_t kForwardedBytesMax = raft::kFramePayloadBytesMax - 32;

// A peer's client can have the same ID as a client of this node.
ConnectionId ResponseFlow(ConnectionId client) {
  return ConnectionId(~client.value());
}

}  // namespace

bool ReplicaConnections::CanTunnelTo(const Peer* peer) const {
  return peer != nullptr && peer->ready && peer->accepted != ConnectionId() &&
         peer->versions.understands >= Forwarded::kSince &&
         founding_->MayTalk(peer->node, peer->introduction);
}

raft::Term ReplicaConnections::ForwardingOffer() {
  const raft::Raft& raft = replica_->consensus();
  const Peer* leader = FindPeer(raft.leader());
  const bool offers = raft.needs() >= Forwarded::kSince &&
                      raft.members().Find(self_) != nullptr &&
                      CanTunnelTo(leader) && !leader->guest;
  return offers ? raft.term() : raft::Term();
}

// Forwarded traffic gets only a part of a peer's queue, so that it does not
// displace the messages of Raft.
bool ReplicaConnections::IsQueueFullerThan(const Peer& peer, size_t quarters) {
  const size_t limit = options_->peer_queue_bytes_max / 4 * quarters;
  Connection& connection = connections_.at(peer.dialled);
  if (connection.queued > limit) connection.queued = Send(peer.dialled, "");
  return BytesWaitingFor(peer) > limit;
}

// If the message cannot be sent, the tunnel breaks at the end of the turn.
void ReplicaConnections::QueueForwarded(raft::NodeId to,
                                        const Forwarded& message,
                                        size_t host_bytes) {
  const Peer* peer = FindPeer(to);
  if (!CanTunnelTo(peer)) return;
  Connection* connection = WayTo(peer);
  if (connection == nullptr) {
    return SetDeadline(peer->dialled, &connections_.at(peer->dialled),
                       replica_->now());
  }
  const size_t begin = raft::BeginFrame(&connection->out);
  EncodeForwarded(message, &connection->out);
  raft::EndFrame(begin, raft::FrameType::kForwarded, &connection->out);
  const ConnectionId flow = message.kind < Forwarded::Kind::kResponse
                                ? message.client
                                : ResponseFlow(message.client);
  // The client repeats the requests that still wait here.
  PeerOutput* output = OutputOf(peer->dialled);
  if (output != nullptr && message.kind == Forwarded::Kind::kClose) {
    output->Drop(flow);
  }
  QueueOrHold(peer->dialled, connection, flow, begin, host_bytes);
}

ReplicaConnections::Tunnel& ReplicaConnections::TunnelTo(const Peer& peer) {
  return tunnels_.try_emplace(peer.node, Tunnel{peer.dialled, peer.accepted})
      .first->second;
}

// Returns false if this node handles the request itself.
bool ReplicaConnections::Forward(ConnectionId id, const ClientRequest& request,
                                 std::string_view bytes) {
  const auto refuse = [&](Error error, std::string_view detail) {
    Reply reply{id, {request.id, Failure{error, std::string(detail)}}};
    QueueToClient(&reply);
    return true;
  };
  if (std::holds_alternative<StatusRequest>(request.body)) return false;
  // Even a node that has become the leader refuses, to end the client's detour.
  if (request.forward_term != ForwardingOffer()) {
    return refuse(Error::kNotLeader, "");
  }
  const raft::Raft& raft = replica_->consensus();
  const auto* read = std::get_if<ReadRequest>(&request.body);
  if (read != nullptr && !std::holds_alternative<DueActors>(read->operation) &&
      !replica_->IsStalledFollower()) {
    return false;
  }
  const Peer& leader = *FindPeer(raft.leader());
  if (bytes.size() > kForwardedBytesMax) {
    return refuse(Error::kTooLarge, "command");
  }
  const bool urgent = std::holds_alternative<KeepAliveRequest>(request.body);
  if (IsQueueFullerThan(leader, urgent ? 2 : 1)) {
    return refuse(Error::kUnavailable, kOverloaded);
  }
  if (TunnelTo(leader).local.insert(id).second) {
    QueueForwarded(leader.node, {.kind = Forwarded::Kind::kOpen,
                                 .client = id,
                                 .caller = connections_.at(id).caller});
  }
  ++counters_.requests_forwarded;
  QueueForwarded(leader.node,
                 {Forwarded::Kind::kRequest, id, std::string(bytes)});
  return true;
}

// Returns false if this node responds with its own status, or denies it. A
// response is much larger than its request, so each connection gets only one
// from each member.
bool ReplicaConnections::RelayStatus(ConnectionId id,
                                     const ClientRequest& request) {
  const auto* status = std::get_if<StatusRequest>(&request.body);
  if (status == nullptr || !options_->behavior.relays_statuses()) {
    return false;
  }
  const Peer* peer = FindPeer(status->member);
  // The member checks the credentials too, but its accounts may be outdated.
  if (!CanTunnelTo(peer) || peer->guest ||
      !replica_->Allows(id, RulesOf(*status).permission.need()) ||
      IsQueueFullerThan(*peer, 1) || !TunnelTo(*peer).local.insert(id).second) {
    return false;
  }
  QueueForwarded(peer->node, {.kind = Forwarded::Kind::kOpen,
                              .client = id,
                              .caller = connections_.at(id).caller});
  QueueForwarded(
      peer->node,
      {Forwarded::Kind::kRequest, id,
       EncodeClientRequest({request.id, StatusRequest{.top = status->top}})});
  return true;
}

void ReplicaConnections::StopForwarding(ConnectionId id) {
  for (auto& [node, tunnel] : tunnels_) {
    if (tunnel.local.erase(id) > 0) {
      QueueForwarded(node, {Forwarded::Kind::kClose, id});
    }
  }
}

void ReplicaConnections::OnForwarded(ConnectionId id, const Peer& peer,
                                     std::string_view payload) {
  Forwarded message;
  if (!DecodeForwarded(payload, &message)) {
    return Refuse(id, raft::FrameError::kUndecodable);
  }
  // A restarted peer reuses the IDs of its clients.
  CloseBrokenTunnels();
  if (peer.accepted != id || !CanTunnelTo(&peer)) return;
  if (message.kind < Forwarded::Kind::kResponse) {
    return OnRemoteClient(peer, std::move(message));
  }
  if (!TunnelTo(peer).local.contains(message.client)) return;
  if (message.kind == Forwarded::Kind::kReset) return Drop(message.client);
  Connection* client = &connections_.at(message.client);
  if (client->overrun) return;
  raft::AppendFrame(raft::FrameType::kClientResponse, message.payload,
                    &client->out);
  FrameQueued(message.client, client);
  client->overrun = client->own_bytes() > options_->client_queue_bytes_max;
}

// Only a member may vouch for a client's credentials.
void ReplicaConnections::OnRemoteClient(const Peer& peer, Forwarded message) {
  Tunnel& tunnel = TunnelTo(peer);
  const auto known = tunnel.remote.find(message.client);
  const bool open = known != tunnel.remote.end();
  if (message.kind == Forwarded::Kind::kOpen && !open && !peer.guest) {
    const ConnectionId id =
        ForwardedConnection(peer.node.slot, ++counters_.remote_clients);
    tunnel.remote.emplace(message.client, id);
    remote_clients_.emplace(id, RemoteClient{peer.node, message.client});
    if (meter_) meter_->OnConnected(id, "");
    if (message.caller != Caller()) {
      replica_->Step(ClientKnown{id, std::move(message.caller)});
    }
    return;
  }
  ClientReceived received;
  if (message.kind == Forwarded::Kind::kRequest && open && !peer.guest &&
      DecodeClientRequest(message.payload, &received.request)) {
    received.connection = known->second;
    if (meter_) meter_->OnRequest(&received);
    return replica_->Step(std::move(received));
  }
  if (message.kind != Forwarded::Kind::kClose) {
    QueueForwarded(peer.node, {Forwarded::Kind::kReset, message.client});
  } else if (PeerOutput* output = OutputOf(peer.dialled)) {
    output->Drop(ResponseFlow(message.client));
  }
  if (!open) return;
  const ConnectionId id = known->second;
  tunnel.remote.erase(known);
  CloseRemoteClient(id);
}

// This is never an orderly end, which would count as the client's death.
void ReplicaConnections::CloseRemoteClient(ConnectionId id) {
  remote_clients_.erase(id);
  if (meter_) meter_->OnClosed(id);
  replica_->Step(ClientClosed{id, /*ended=*/false});
}

void ReplicaConnections::QueueToRemoteClient(Reply* reply, size_t host_bytes) {
  const auto found = remote_clients_.find(reply->connection);
  if (found == remote_clients_.end()) return;
  const auto [node, client] = found->second;
  if (!IsIntact(node, tunnels_.at(node))) return;
  // Relayed reports must leave room for the responses to programs.
  const bool report = options_->behavior.relays_statuses() &&
                      std::holds_alternative<StatusReply>(reply->response.body);
  if (IsQueueFullerThan(*FindPeer(node), report ? 1 : 3)) {
    // The follower confirms with kClose.
    ++counters_.clients_overrun;
    remote_clients_.erase(found);
    return QueueForwarded(node, {Forwarded::Kind::kReset, client});
  }
  reply->response.forward_term = raft::Term();  // The client is not here.
  std::string bytes = EncodeClientResponse(reply->response);
  if (bytes.size() > kForwardedBytesMax) {
    reply->response.body = Failure{.error = Error::kTooLarge,
                                   .detail = "the answer exceeds a frame"};
    bytes = EncodeClientResponse(reply->response);
    host_bytes = 0;
  }
  QueueForwarded(node, {Forwarded::Kind::kResponse, client, std::move(bytes)},
                 host_bytes);
}

bool ReplicaConnections::IsIntact(raft::NodeId node, const Tunnel& tunnel) {
  const Peer* peer = FindPeer(node);
  return CanTunnelTo(peer) && peer->dialled == tunnel.dialled &&
         peer->accepted == tunnel.accepted;
}

// The peer sees the same connection close or be replaced, and does the same. A
// change of leader breaks no tunnel, because the old leader still responds.
void ReplicaConnections::CloseBrokenTunnels() {
  for (auto next = tunnels_.begin(); next != tunnels_.end();) {
    const auto at = next++;
    if (IsIntact(at->first, at->second)) continue;
    const Tunnel tunnel = std::move(at->second);
    tunnels_.erase(at);
    for (const ConnectionId id : tunnel.local) Drop(id);
    for (const auto& [client, id] : tunnel.remote) CloseRemoteClient(id);
  }
}

}  // namespace raregistry::registry
