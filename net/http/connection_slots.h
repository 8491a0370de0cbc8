// Places counts the open HTTP connections, and chooses which one to close when
// their limit is exceeded.
#ifndef RAREGISTRY_NET_HTTP_CONNECTION_SLOTS_H_
#define RAREGISTRY_NET_HTTP_CONNECTION_SLOTS_H_

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "raft/base/types.h"
#include "registry/protocol/transport.h"

namespace raregistry::net {

// Only idle connections are chosen, because their clients can simply reconnect.
// Closing a connection that holds a name would release the name.
class ConnectionSlots {
 public:
  explicit ConnectionSlots(size_t most) : most_(most) {}

  void Take(registry::ConnectionId connection, std::string host);
  void Leave(registry::ConnectionId connection);
  // Marks the connection as waiting for a request since `since`, or as busy.
  void Idle(registry::ConnectionId connection, raft::Time since);
  void Busy(registry::ConnectionId connection);

  bool full() const { return taken_.size() > most_; }
  // The connection to close: the longest idle one of the address with the most
  // connections. nullopt if no connection is idle.
  std::optional<registry::ConnectionId> ChooseConnectionToClose() const;

 private:
  using Waiting = std::set<std::pair<raft::Time, registry::ConnectionId>>;
  struct Host {
    size_t connections = 0;
    Waiting idle;
  };
  struct Taken {
    std::string host;
    std::optional<raft::Time> idle_since;
  };

  const size_t most_;
  std::map<registry::ConnectionId, Taken> taken_;
  std::map<std::string, Host> hosts_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CONNECTION_SLOTS_H_
