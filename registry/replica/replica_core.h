// ReplicaCore is the interface through which the parts of a Replica call back
// into it, mainly to pass events to the node.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_CORE_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_CORE_H_

#include <string>

#include "raft/base/types.h"
#include "raft/base/version.h"
#include "raft/io/membership.h"
#include "raft/io/message.h"
#include "raft/raft.h"
#include "registry/node/node_io.h"
#include "registry/protocol/rights.h"

namespace raregistry::registry {

class ReplicaCore {
 public:
  // The time of this turn.
  virtual raft::Time now() const = 0;
  // Steps the node and performs its effects: network output, disk work, and new
  // connections after a change of members.
  virtual void Step(const Event& event) = 0;
  // Stops all further sending and storing.
  virtual void Halt(std::string reason) = 0;
  // Like Halt, because this node must not run on its disk.
  virtual void Leave(std::string reason) = 0;
  // See raft::Raft.
  virtual bool Withheld(const raft::Message& message,
                        raft::Versions versions) const = 0;
  // Raft's current membership.
  virtual const raft::Membership& members() const = 0;
  virtual const raft::Raft& consensus() const = 0;
  // The cluster version that is applied.
  virtual raft::Version version() const = 0;
  virtual bool IsStalledFollower() const = 0;
  // See Node::Allows.
  virtual bool Allows(ConnectionId client, const Need& need) const = 0;
  // The record that was passed to ReplicaDisk::Remember is durable.
  virtual void Remembered() = 0;
  // Any Step may halt the replica.
  virtual bool halted() const = 0;

 protected:
  ~ReplicaCore() = default;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_CORE_H_
