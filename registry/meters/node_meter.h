// NodeMeter measures one node, keeps the reports of its hosts, and responds to
// StatusRequest::top. Its memory is constant, apart from one small entry for
// each open connection and each renewed session.
#ifndef RAREGISTRY_REGISTRY_METERS_NODE_METER_H_
#define RAREGISTRY_REGISTRY_METERS_NODE_METER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "registry/meters/http_load.h"
#include "registry/node/node.h"
#include "registry/replica/replica_meter.h"

namespace raregistry::top {
class Upkeep;
}  // namespace raregistry::top

namespace raregistry::registry {

class NodeMeter : public ReplicaMeter {
 public:
  struct Durations {
    uint64_t count = 0;
    uint64_t micros = 0;
  };
  // Connections that never reached the replica, since the start.
  struct Rejections {
    uint64_t at_limit = 0;
    uint64_t certificates = 0;
  };
  // What only the node's host knows. Each may be null.
  struct Sources {
    std::function<std::string(ConnectionId)> address_of = {};
    // All syncs so far. Without this, the meter times them on the node's
    // thread, where long turns count too.
    std::function<Durations()> syncs = {};
    // Describes the certificates and the configuration.
    std::function<void(top::Upkeep*)> upkeep = {};
    std::function<Rejections()> rejections = {};
    // When this node was last restarted after a crash.
    std::vector<raft::Time> crashes = {};
  };

  // `node` outlives the meter. Pass the meter to Replica::SetMeter.
  static std::unique_ptr<NodeMeter> Create(const Node* node, Sources sources,
                                           raft::Time now);
  virtual ~NodeMeter() = default;

  // Call these two in this order, after Replica::OnTurnEnd.
  virtual void Add(const LostSessions& lost) = 0;
  virtual void OnTurnEnd(raft::Time now) = 0;
  virtual void Add(const HttpLoad& load) = 0;
  // The number of connections and host reports, for checkers.
  virtual size_t entries() const = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_NODE_METER_H_
