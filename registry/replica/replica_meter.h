// ReplicaMeter observes a replica's clients. Unlike Replica::Observer, it also
// sees the requests that are shed or forwarded. It affects no decision, so a
// replay needs none.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_METER_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_METER_H_

#include <string_view>

#include "registry/node/node_io.h"

namespace raregistry::registry {

class ReplicaMeter {
 public:
  virtual void OnConnected(ConnectionId client, std::string_view name) = 0;
  virtual void OnClosed(ConnectionId client) = 0;
  // Removes StatusRequest::host_report, which no queue counts toward its limit.
  virtual void OnRequest(ClientReceived* received) = 0;
  virtual void OnFailure(const Failure& failure) = 0;
  // Completes the node's response to `request`.
  virtual void AddTo(const Event& request, StatusReply* status) = 0;

 protected:
  ~ReplicaMeter() = default;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_METER_H_
