// HealthMonitor feeds the pure health machines with the events of a node, and
// adds their results to the node's status and history. It runs on the node's
// thread.
#ifndef RAREGISTRY_NET_SERVER_HEALTH_MONITOR_H_
#define RAREGISTRY_NET_SERVER_HEALTH_MONITOR_H_

#include <vector>

#include "net/server/catch_up_tracker.h"
#include "net/server/change_times.h"
#include "net/server/silence_detector.h"
#include "registry/node/node.h"

namespace raregistry::net {

// Whether so many voters have stalled that no write can commit.
bool MajorityHasStalled(const raft::Raft& raft);

class HealthMonitor {
 public:
  // `node` must outlive the monitor.
  explicit HealthMonitor(const registry::Node* node);

  // The node has just processed `event`.
  void OnEvent(const registry::Event& event, raft::Time now);
  void OnTurnEnd(raft::Time now);

  // The node has not caught up, or is to become a voter and is not one yet.
  bool Behind() const;
  // Adds the counters `behind` and `majority_stalled` if they apply.
  void AddTo(registry::StatusReply* status) const;
  // Call it regularly, and whenever the leader changes.
  std::vector<raft::NodeId> CheckSilentPeers(raft::Time now);

  // Whether the node was catching up at any time since the previous turn.
  bool was_catching_up() const { return was_catching_up_; }
  // Whether the node has what the cluster had committed about a second ago.
  bool UpToDate(raft::Time now) const;
  // Adds the times to a response that has a history page.
  void AddTimes(registry::ReadReply* reply);

 private:
  void NoteApplied();

  const registry::Node* node_;
  CatchUpTracker catch_up_;
  SilenceDetector silence_;
  // Tolerates a shorter absence, which bounds the error of `times_`.
  CatchUpTracker recent_;
  bool was_catching_up_ = true;
  ChangeTimes times_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_HEALTH_MONITOR_H_
