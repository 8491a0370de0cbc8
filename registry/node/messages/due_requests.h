// DueRequests holds the DueActors requests that wait at the leader, and decides
// which actors to offer to which host. Each examination
// reads the state, so no wake-up can be lost. An offer is only a hint, and the
// state machine judges the TakeMessages that follows.
#ifndef RAREGISTRY_REGISTRY_NODE_MESSAGES_DUE_REQUESTS_H_
#define RAREGISTRY_REGISTRY_NODE_MESSAGES_DUE_REQUESTS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/node/messages/allowances.h"
#include "registry/protocol/transport.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class DueRequests {
 public:
  struct Request {
    ConnectionId connection;
    uint64_t id = 0;
    DueActors asked;
    raft::Time until;
    std::vector<DueActor> offered = {};
  };
  using View = LeaderView;

  void Add(Request request, raft::Time now);
  void Drop(ConnectionId connection, raft::Time now);
  // Removes the requests that have an offer, or whose time is over.
  std::vector<Request> TakeAnswered(const View& view);
  std::vector<Request> TakeAll();
  // Returns the stamp for a Take that enters the log now.
  Allowance OnTake(const View& view, const std::string& type, SessionId host) {
    return allowances_.OnTake(view, type, host);
  }
  // Returns MessagePage::waiting_because.
  std::string Explain(const View& view, const std::string& type);

  size_t size() const { return size_; }
  // Whether TakeAnswered could return anything.
  bool IsDue(const StateMachine& state, raft::Time now) const {
    return size_ > 0 &&
           (now >= deadline_ || state.version() != version_ ||
            (!state.messages().empty() && state.applied() != seen_));
  }
  raft::Time NextDeadline() const {
    return size_ == 0 ? raft::Time::Never() : deadline_;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(types_, size_, deadline_, seen_, rest_until_, of_connection_, version_,
      allowances_);
  }

 private:
  struct Type {
    std::vector<Request> waiting;  // the oldest is first
    raft::Time examine_at;
    raft::Time rest_until;       // limits the time spent on fruitless scans
    raft::Time unheld_from;      // gives the last host time to take its offer
    std::set<SessionId> taking;  // the hosts that it waits for
    raft::Time check_deliveries_at;
    raft::Time advise_at;  // the last advice has had time to take effect
    // When a holder was first urged to take or hand over an overdue message, by
    // the message's `modified` and ID. It has kOldHostPatience to do so.
    std::map<std::pair<Revision, ActorMessageId>, raft::Time> urged;
    // The actor whose last run is next.
    std::string last_run;
    raft::Time last_run_seen;
    raft::Time last_run_taken_by;  // until then, no other host is offered it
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
  raft::Index seen_;       // applied at the last examination
  raft::Version version_;  // likewise
  Allowances allowances_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_MESSAGES_DUE_REQUESTS_H_
