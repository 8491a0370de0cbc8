// ClientMeter counts the requests of a node's clients and their failures, and
// ranks the clients.
#ifndef RAREGISTRY_REGISTRY_METERS_CLIENT_METER_H_
#define RAREGISTRY_REGISTRY_METERS_CLIENT_METER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/meters/failure_meter.h"
#include "registry/meters/http_load.h"
#include "registry/meters/ranking.h"
#include "registry/node/node.h"

namespace raregistry::registry {

class ClientMeter {
 public:
  enum class Kind : uint8_t { kDirect, kForwarded, kFrontEnd, kHttp };
  struct Connection {
    Kind kind = Kind::kDirect;
    std::string name;
    FailureMeter::Sender sender;  // the same for each process of a program
    std::string address;
    // The requests that are not ranked yet.
    uint64_t writes = 0;
    uint64_t reads = 0;
    bool account_is_fresh = false;
    bool has_written = false;
    bool has_waited = false;
    bool has_tried_kind = false;
    SessionId renewed;  // the last session that ProgramMeter has noted
  };

  ClientMeter(const Node* node, raft::Time now) : node_(*node) {
    previous_.begun = current_.begun = now;
  }

  void OnConnected(ConnectionId client, std::string_view name,
                   std::string address);
  void OnClosed(ConnectionId client);
  // Returns null for an unknown connection.
  Connection* OnRequest(const ClientReceived& received);
  void OnResponse(const Reply& reply);
  // Connections that were rejected before their first request.
  void OnRejected(FailureCause cause, std::string_view name, uint64_t count);
  void Add(const HttpLoad& load);

  void OnSecond(raft::Time now);
  void BeginWindow(raft::Time now);
  void AddTo(raft::Time now, top::NodeReport* out);

  // Empty for an unknown connection.
  std::string_view NameOf(ConnectionId client) const;
  size_t size() const { return connections_.size(); }

 private:
  struct Window {
    raft::Time begun;
    uint64_t requests = 0;
    uint64_t http_requests = 0;
    uint64_t refused = 0;
    uint64_t failed = 0;
    // By Kind. The label is the account, and the caller is the connection.
    std::array<Ranking, 4> clients;
  };
  struct LastRequest {
    ConnectionId client;
    uint64_t id = 0;
    bool writes = false;
  };

  Connection* Find(ConnectionId client);
  const FailureMeter::Sender& SenderOf(ConnectionId client,
                                       Connection* connection);
  void OnError(const Reply& reply, Error error, std::string_view detail);
  RequestClass ClassOf(const Reply& reply, const Connection& connection) const;
  void Rank(ConnectionId client, Connection* connection);
  void Collect();
  float PerSecond(uint64_t count, raft::Time now) const;
  void AddClients(raft::Time now, top::NodeReport* out) const;

  const Node& node_;
  std::map<ConnectionId, Connection> connections_;
  // Saves the search for all but the first request of a batch.
  std::map<ConnectionId, Connection>::iterator last_ = connections_.end();
  LastRequest last_request_;
  Window previous_;
  Window current_;
  FailureMeter failures_;
  std::vector<top::FailingRequests> http_failing_;
  Revision registries_changed_;  // when a registry was last found missing
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_CLIENT_METER_H_
