// DueRequests holds the DueActors requests that wait at the leader, and decides
// which actors to offer to which host. It remembers no actor: each examination
// reads the state, so no wake-up can be lost. An offer is only a hint, and the
// state machine judges the TakeMessages that follows.
#ifndef RAREGISTRY_REGISTRY_NODE_DUE_REQUESTS_H_
#define RAREGISTRY_REGISTRY_NODE_DUE_REQUESTS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "registry/node/leases.h"
#include "registry/protocol/transport.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// Another host may replace an activation that has left its messages so long.
inline constexpr raft::Duration kHolderPatience = raft::Millis(10'000);

class DueRequests {
 public:
  struct Request {
    ConnectionId connection;
    uint64_t id = 0;
    DueActors asked;
    raft::Time until;
    std::vector<DueActor> offered = {};
  };
  // What the leader knows at the end of a turn.
  struct View {
    const StateMachine& state;
    const Leases& leases;
    raft::Time now;
    ClusterTime cluster_now;
    bool voter_missing = false;
    bool clock_settled = true;
    bool paced = false;  // false for the traces of releases before 1.5
  };

  void Add(Request request);
  void Drop(ConnectionId connection);
  // Removes the requests that have an offer, or whose time is over.
  std::vector<Request> TakeAnswered(const View& view);
  std::vector<Request> TakeAll();

  size_t size() const { return size_; }
  // Whether TakeAnswered could return anything.
  bool IsDue(const StateMachine& state, raft::Time now) const {
    return size_ > 0 && (now >= deadline_ || (!state.messages().empty() &&
                                              state.applied() != seen_));
  }
  raft::Time NextDeadline() const {
    return size_ == 0 ? raft::Time::Never() : deadline_;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(types_, size_, deadline_, seen_, rest_until_, of_connection_);
  }

 private:
  struct Type {
    std::vector<Request> waiting;  // the oldest is first
    raft::Time examine_at;
    raft::Time rest_until;       // limits the time spent on fruitless scans
    raft::Time unheld_from;      // gives the last host time to take its offer
    std::set<SessionId> taking;  // the hosts that it waits for
    raft::Time check_deliveries_at;
    raft::Time last_offer;
    uint32_t rotation = 0;
    // Where the scan of a long line continues.
    std::array<MessageStore::Position, MessageStore::kTaken> cursors = {};
  };
  class Examination;

  void TakeFinished(const View& view, Type* type, std::vector<Request>* out);

  std::map<std::string, Type> types_;
  size_t size_ = 0;
  raft::Time deadline_;
  raft::Time rest_until_;  // after a visit to many requests
  std::map<ConnectionId, size_t> of_connection_;  // the number of its requests
  raft::Index seen_;  // applied at the last examination
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_DUE_REQUESTS_H_
