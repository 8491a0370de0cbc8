// HolderConnections decides when a leader, or a former leader, disconnects the
// clients whose sessions have a grace period of 0.
//
// When an embedded node loses its peer connections, the next leader may take
// its program for dead, and waits only briefly (EndedLives). An idle client
// would not notice the election until its next keep-alive. A disconnected
// client of any release looks for the leader, and renews its sessions at once.
#ifndef RAREGISTRY_REGISTRY_REPLICA_HOLDER_CONNECTIONS_H_
#define RAREGISTRY_REGISTRY_REPLICA_HOLDER_CONNECTIONS_H_

#include <cstddef>
#include <set>
#include <utility>
#include <variant>

#include "registry/node/node_io.h"

namespace raregistry::registry {

class HolderConnections {
 public:
  // A peer is lost while this node cannot send to it.
  struct View {
    bool leads = false;
    bool embedded = false;
    size_t voters = 0;  // including this node
    size_t lost_voters = 0;
    bool lost_embedded_peer = false;
  };

  // A node that does not lead redirects the client with its response.
  void OnRequest(const ClientReceived& received, bool leads) {
    const auto* alive = std::get_if<KeepAliveRequest>(&received.request.body);
    if (alive == nullptr || alive->grace != raft::Duration(0)) return;
    if (leads) {
      connections_.insert(received.connection);
    } else {
      connections_.erase(received.connection);
    }
  }
  void OnClosed(ConnectionId connection) { connections_.erase(connection); }
  bool empty() const { return connections_.empty(); }

  // A leader acts as soon as the lost voters could elect another leader. It
  // steps down only an election timeout later, which may be too late.
  std::set<ConnectionId> TakeToClose(const View& view) {
    const bool at_risk =
        view.leads ? view.embedded && 2 * view.lost_voters > view.voters
                   : view.lost_embedded_peer ||
                         (view.embedded && view.lost_voters > 0);
    if (!at_risk) return {};
    return std::exchange(connections_, {});
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(connections_);
  }

 private:
  std::set<ConnectionId> connections_;  // that take this node for the leader
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_HOLDER_CONNECTIONS_H_
