// CatchUpTracker decides whether a node has applied what the cluster had
// committed when the node connected. It is a pure machine that observes the
// leader's messages, and it has no influence on the node.
//
// A node that has caught up stays so under any load, and through elections. It
// has to catch up again only after it was out of contact, or if it needs a
// snapshot.
//
// The node's own commit index cannot serve as the goal, because it never
// exceeds the node's own log.
#ifndef RAREGISTRY_NET_SERVER_CATCH_UP_TRACKER_H_
#define RAREGISTRY_NET_SERVER_CATCH_UP_TRACKER_H_

#include <optional>

#include "raft/base/types.h"
#include "raft/io/message.h"

namespace raregistry::net {

class CatchUpTracker {
 public:
  // How long the leader's messages are observed where a single one may mislead.
  static constexpr raft::Duration kSettleTime = raft::Millis(1'000);

  struct NodeState {
    bool leads = false;
    raft::Index applied;
    // The entry at `applied` is of the node's current term.
    bool applied_in_term = false;
  };

  // A node without a leader for `absence` has been out of contact. Without
  // `tolerates_lag`, so has a node that takes that long to apply an entry.
  explicit CatchUpTracker(raft::Duration absence, bool tolerates_lag = true)
      : absence_(absence), tolerates_lag_(tolerates_lag) {}

  // `message` is from the node's current leader.
  void OnLeaderMessage(const raft::Message& message, raft::Time now);
  void OnTurnEnd(const NodeState& node, raft::Time now);

  bool caught_up() const { return caught_up_; }
  bool InContact(raft::Time now) const {
    return contact_at_.has_value() && now - *contact_at_ < absence_;
  }

 private:
  void OnHeartbeat(const raft::Heartbeat& heartbeat, raft::Time now);
  void Restart();

  raft::Duration absence_;
  bool tolerates_lag_;
  raft::Index owed_;  // A commit index that the leader sent at `owed_since_`.
  raft::Time owed_since_;
  bool caught_up_ = false;
  raft::Index applied_;
  raft::Index goal_;
  bool goal_known_ = false;  // If not, `goal_` is only a lower bound.
  raft::Time settled_at_;    // Until then, the goal follows the leader.
  std::optional<raft::Time> contact_at_;
  // Since then, the leader has sent heartbeats and no data.
  std::optional<raft::Time> idle_since_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_CATCH_UP_TRACKER_H_
