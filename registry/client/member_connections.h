// MemberConnections manages a Client's connections to members. It connects
// through a Transport, sends Hello first, encodes requests and decodes
// responses. ClientLink and registry::ProgramLink both use it.
#ifndef RAREGISTRY_REGISTRY_CLIENT_MEMBER_CONNECTIONS_H_
#define RAREGISTRY_REGISTRY_CLIENT_MEMBER_CONNECTIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "raft/base/types.h"
#include "raft/wire/frame.h"
#include "registry/client/client.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

class MemberConnections {
 public:
  // LinkOpened, LinkClosed, BytesArrived or ResponseReceived.
  using Happened = std::function<void(ClientEvent&&)>;

  // `transport` outlives this object. `options.seed` must differ for every
  // client.
  MemberConnections(const ClientOptions& options, Transport* transport,
                    Happened happened);
  MemberConnections(const MemberConnections&) = delete;
  MemberConnections& operator=(const MemberConnections&) = delete;
  ~MemberConnections();  // closes what is open

  // Call this after each step of the client.
  void Follow(const ClusterVote& vote) {
    if (vote.choice().has_value()) cluster_ = vote.choice()->cluster;
  }
  void Perform(const OpenLink& open);
  void Perform(const CloseLink& close);
  void Perform(const SendRequest& send);

  // These ignore connections that this object does not own.
  void OnOpened(ConnectionId id);
  void OnBytes(ConnectionId id, std::string_view bytes);
  void OnClosed(ConnectionId id);
  // Hands each connection at most one batch of frames.
  void OnTurnEnd();

  bool Owns(ConnectionId id) const;
  // Returns nullopt if the link is no longer open.
  std::optional<ConnectionId> ConnectionOf(LinkId link) const;
  // The peer address that the member has stated; empty if unknown.
  std::string AddressOf(LinkId link) const;
  size_t entries() const { return connections_.size() + links_.size(); }
  // 0 until a member has said hello.
  raft::ClusterId cluster() const { return cluster_; }

 private:
  struct Connection;

  bool OnFrame(Connection* connection, const raft::Frame& frame);
  bool OnHello(Connection* connection, std::string_view payload);
  // Checks the member against ClientOptions::bound_to.
  bool MayUse(Connection* connection);
  // Closes the connection to an unusable member, as if the member had closed
  // it.
  void Refuse(ConnectionId id);

  const uint64_t boot_;
  const bool is_operator_;
  const bool compares_;  // see ClientOptions::compares_endpoints
  const std::string name_;
  ClusterIds* const bound_to_;
  const raft::ClusterId named_;  // see ClientOptions::cluster
  Transport* const transport_;
  const Happened happened_;
  // The chosen cluster, or else that of the first member that sent a hello.
  // Endpoints of other clusters are refused, because a session id could name
  // another session there.
  raft::ClusterId cluster_;
  absl::btree_map<ConnectionId, std::unique_ptr<Connection>> connections_;
  absl::btree_map<LinkId, ConnectionId> links_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_MEMBER_CONNECTIONS_H_
