// MessageService makes a node's decisions about durable messages: what time it
// is, and which hosts get work.
#ifndef RAREGISTRY_REGISTRY_NODE_MESSAGES_MESSAGE_SERVICE_H_
#define RAREGISTRY_REGISTRY_NODE_MESSAGES_MESSAGE_SERVICE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "registry/node/access/access_control.h"
#include "registry/node/messages/cluster_clock.h"
#include "registry/node/messages/due_requests.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

class MessageService {
 public:
  // What the service needs from its node; valid for one step.
  struct Context {
    LeaderView view;
    const AccessControl& access;
    AccessControl::View permissions;
    uint64_t requests_max;  // that may wait
    std::function<bool()> cluster_full;
    std::function<void(ConnectionId, uint64_t, ResponseBody&&)> respond;
  };

  const ClusterClock& clock() const { return clock_; }
  void OnClockReading(raft::NodeId node, ClusterTime reading,
                      const raft::Raft& raft, raft::Time now) {
    clock_.OnReading(node, reading, now, raft.members());
  }
  // Returns this node's clock, if its peers can receive it yet.
  std::optional<ClusterTime> ShareClock(const raft::Raft& raft,
                                        const StateMachine& state,
                                        raft::Time now);

  // Responds to the request, or keeps it for Flush. Requires a leader.
  void OnDue(ConnectionId connection, uint64_t request, const DueActors& asked,
             const Context& context);
  // Returns the stamp for a Take of the session `host` that enters the log now.
  Allowance OnTake(ConnectionId connection, SessionId host,
                   const std::string& type, const Context& context);
  // Responds to the waiting requests, if HasWork.
  void Flush(const Context& context);
  bool HasWork(const StateMachine& state, raft::Time now) const {
    return due_.IsDue(state, now);
  }
  raft::Time NextDeadline() const { return due_.NextDeadline(); }
  void Drop(ConnectionId connection, raft::Time now) {
    due_.Drop(connection, now);
  }
  // Removes the waiting requests, which a former leader must redirect.
  std::vector<DueRequests::Request> TakeAll() { return due_.TakeAll(); }

  // Completes the response to `asked`.
  static void AddTotals(const LeaderView& view, const ListMessages& asked,
                        MessagePage* page);

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(clock_, due_);
  }

 private:
  ClusterClock clock_;
  DueRequests due_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_MESSAGES_MESSAGE_SERVICE_H_
