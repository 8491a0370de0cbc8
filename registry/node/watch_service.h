// WatchService responds to requests for changes, from what its node has
// applied. A request waits until a change matches or its time is up.
#ifndef RAREGISTRY_REGISTRY_NODE_WATCH_SERVICE_H_
#define RAREGISTRY_REGISTRY_NODE_WATCH_SERVICE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "raft/raft.h"
#include "registry/node/access/access_control.h"
#include "registry/node/node_config.h"
#include "registry/protocol/protocol.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/state/state_machine.h"
#include "registry/watch/history.h"
#include "registry/watch/watchers.h"

namespace raregistry::registry {

class WatchService {
 public:
  // What the service needs from its node; valid for one step.
  struct Context {
    const NodeConfig& config;
    const raft::Raft& raft;
    const StateMachine& state;
    const AccessControl& access;
    raft::Time now;
    uint64_t unused_memory;  // that waiting requests may borrow
    bool output_full;        // Clients have many unread responses.
    bool reserve_open;       // See OutputReserve.
    bool stalled;            // The node is a follower that cannot keep up.

    TurnBudget& budget;
    Revision& accounts_seen;  // see Node::accounts_seen_
    // Checkpoints store these two counters among those of the node.
    uint64_t& woken;
    uint64_t& refused;
    std::function<void(WatchId, ResponseBody&&)> respond;
    std::function<void(WatchId)> redirect;  // responds with `not_leader`
  };

  WatchService(const Limits& limits, raft::Behavior behavior);

  // Refuses a request, queues it for Flush, or returns its watcher. In the last
  // case, the caller must call FollowChanges and then Serve.
  std::optional<Watcher> Admit(WatchId id, const Changes& asked,
                               bool identities, const Context& context);
  // Returns the size of the response, or 0 if the watcher has to wait.
  uint64_t Serve(Watcher watcher, size_t bytes_max, const Context& context);
  // Moves the state's new changes into the history, and wakes their watchers.
  void FollowChanges(StateMachine* state, TurnBudget* budget);
  // Serves the woken watchers at the end of a turn, after FollowChanges.
  void Flush(const Context& context);
  // Replaces Flush while a replay applies the Raft log before its checkpoint.
  void CatchUp(const StateMachine& state);

  void OnStateReplaced(Revision applied);
  void OnLeader(bool known, raft::Time now);
  // Every waiting request will be examined again, including its permission.
  void WakeAll() { watchers_.WakeAll(history_); }
  void Pause(ConnectionId connection, bool paused) {
    watchers_.Pause(connection, paused);
  }
  void Drop(ConnectionId connection) { watchers_.Drop(connection); }

  bool HasWorkLeft(bool output_full) const {
    return history_.busy() || watchers_.has_woken() ||
           (watchers_.has_held() && !output_full);
  }
  raft::Time NextDeadline(raft::Duration election) const;
  const History& history() const { return history_; }
  size_t size() const { return watchers_.size(); }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(history_, watchers_, leader_lost_at_);
  }

 private:
  using Response = std::optional<ResponseBody>;  // absent: the watcher waits

  Failure Refusal(ConnectionId connection, const Changes& asked,
                  const Context& context) const;
  Response AnswerOrWait(Watcher watcher, size_t bytes_max,
                        const Context& context);
  Response AnswerChangesOrWait(Watcher watcher, size_t bytes_max,
                               const Context& context);
  Response AnswerHistory(const Watcher& watcher, const Context& context);
  void WakeForRegistriesAndAccounts(const Context& context);
  bool CutOff(const Context& context) const;

  // legacy_scheduling.cc
  void LegacyFollowChanges(StateMachine* state, TurnBudget* budget);
  void LegacyFlush(const Context& context);

  bool legacy_scheduling_;
  History history_;
  Watchers watchers_;
  Revision registries_seen_;  // by the watchers that wait for a registry
  raft::Time leader_lost_at_ = raft::Time::Never();  // Never: a leader is known
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_WATCH_SERVICE_H_
