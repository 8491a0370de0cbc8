#include "net/server/catch_up_tracker.h"

#include <algorithm>
#include <variant>

namespace raregistry::net {

void CatchUpTracker::OnLeaderMessage(const raft::Message& message,
                                     raft::Time now) {
  const bool lags =
      !tolerates_lag_ && applied_ < owed_ && now - owed_since_ >= absence_;
  if (lags || (contact_at_.has_value() && now - *contact_at_ >= absence_)) {
    // If the connection survived, its first messages are as old as the absence.
    Restart();
    settled_at_ = now + kSettleTime;
  }
  contact_at_ = now;
  if (const auto* append = std::get_if<raft::AppendRequest>(&message)) {
    idle_since_.reset();
    if (applied_ >= owed_) {
      owed_ = append->commit;
      owed_since_ = now;
    }
    if (!goal_known_ || now < settled_at_) {
      goal_ = std::max(goal_, append->commit);
      goal_known_ = true;
    }
  } else if (const auto* piece = std::get_if<raft::SnapshotRequest>(&message)) {
    // The entries after the snapshot count too, so the goal is set afterwards.
    if (piece->snapshot.last.index > applied_) {
      Restart();
      goal_ = std::max(goal_, piece->snapshot.last.index);
    }
  } else if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&message)) {
    OnHeartbeat(*heartbeat, now);
  }
}

// The commit index of a heartbeat is limited to what this node has
// acknowledged. It equals the leader's only if the leader has nothing to send.
// A leader that has more entries sends an append with each regular heartbeat,
// and one that is about to send a snapshot reports index 0 and term 0.
void CatchUpTracker::OnHeartbeat(const raft::Heartbeat& heartbeat,
                                 raft::Time now) {
  if (goal_known_) return;
  if (heartbeat.commit_term != heartbeat.term || heartbeat.commit < goal_) {
    idle_since_.reset();
  } else if (!idle_since_.has_value()) {
    idle_since_ = now;
  } else if (now - *idle_since_ >= kSettleTime) {
    goal_ = heartbeat.commit;
    goal_known_ = true;
  }
}

void CatchUpTracker::OnTurnEnd(const NodeState& node, raft::Time now) {
  applied_ = node.applied;
  if (node.leads) {
    if (contact_at_.has_value() && now - *contact_at_ >= absence_) Restart();
    contact_at_ = now;
  }
  // A new leader's commit index can be too low. Its first entry comes after
  // everything that earlier leaders have committed.
  if (!node.applied_in_term) return;
  if (node.leads || (goal_known_ && now >= settled_at_ && applied_ >= goal_)) {
    caught_up_ = true;
  }
}

void CatchUpTracker::Restart() {
  caught_up_ = false;
  goal_known_ = false;
  idle_since_.reset();
}

}  // namespace raregistry::net
