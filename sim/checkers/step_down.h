// StepDown checks that a leader gives up its role when it hears no majority of
// the voters. It uses only the node's own clock and the messages that arrive.
#ifndef RAREGISTRY_SIM_CHECKERS_STEP_DOWN_H_
#define RAREGISTRY_SIM_CHECKERS_STEP_DOWN_H_

#include <map>
#include <utility>

#include "raft/base/types.h"
#include "raft/io/membership.h"
#include "sim/checkers/log/violation.h"

namespace raregistry::sim {

class StepDown {
 public:
  void OnTick(raft::Time now) { now_ = now; }
  void OnMessage(raft::NodeId from) { heard_at_[from] = now_; }

  struct Leader {
    raft::NodeId self;
    raft::Term term;
    raft::Index members_index;
    const raft::Membership& members;
    raft::Duration election;
  };
  // Call this after each turn that the node ends as the leader.
  void OnLeads(const Leader& leader, Violations* violations);

 private:
  // Whether the leader has heard a majority of each set of voters `within`.
  bool HasHeardMajority(const Leader& leader, raft::Duration within) const;

  raft::Time now_;
  std::map<raft::NodeId, raft::Time> heard_at_;
  // A new term or new members give every voter time to respond.
  std::pair<raft::Term, raft::Index> reign_;
  raft::Time since_;
  raft::Time due_;
  bool was_overdue_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_STEP_DOWN_H_
