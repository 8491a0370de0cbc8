// GraceEnd checks that a killed client's session ends exactly when its grace
// period does. It is an independent implementation of the rule in
// registry/node/links.h.
#ifndef RAREGISTRY_SIM_CHECKERS_GRACE_END_H_
#define RAREGISTRY_SIM_CHECKERS_GRACE_END_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/behavior.h"
#include "raft/base/types.h"
#include "registry/node/node_io.h"
#include "registry/protocol/command.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"

namespace raregistry::sim {

// The rule applies to a leader that received a session's grace period on the
// session's newest connection, and then sees that connection end. That leader
// must propose the end of the session when the grace period expires, neither
// earlier nor later. No other node may propose such an end, unless it has seen
// that the program was killed together with its embedded node, and has given
// that program half a second to prove otherwise.
class GraceEnd {
 public:
  explicit GraceEnd(uint32_t nodes);

  void OnBoot(uint32_t node);
  void OnTick(uint32_t node, raft::Time now) { views_[node].now = now; }
  // `leads_in`: the term in which the node leads, if it does.
  void OnRequest(uint32_t node, const registry::ClientReceived& received,
                 std::optional<raft::Term> leads_in);
  void OnEnded(uint32_t node, registry::ConnectionId connection);
  void OnPeerKilled(uint32_t node, const std::string& life,
                    raft::Behavior behavior = {});
  // The node has proposed the end of these sessions. `closed` means that a
  // closed connection is the cause. `committed` tells the lives of sessions.
  void OnProposed(uint32_t node, raft::Term term,
                  const std::vector<registry::SessionId>& ends, bool closed,
                  Violations* violations,
                  const registry::StateMachine* committed = nullptr);
  // `leads_in` is the term in which the node leads and has committed an entry.
  // `refused` means that its log rejected the ends of sessions in this turn.
  void OnTurnEnd(uint32_t node, std::optional<raft::Term> leads_in,
                 bool refused, const registry::StateMachine& state,
                 Violations* violations);
  // Its next turn begins at `wake`, if nothing arrives before.
  void OnSleep(uint32_t node, raft::Time wake, Violations* violations) const;

  // How many ends were proposed only because a peer was killed.
  uint64_t closed_with_nodes() const { return closed_with_nodes_; }

 private:
  struct Heard {
    raft::Term term;  // led by the node
    registry::ConnectionId connection;
    std::optional<raft::Duration> grace;
    std::optional<raft::Time> due;
    bool proposed = false;
    bool late = false;       // it was due in the turn before already
    uint64_t forwarded = 0;  // the highest id of a forwarded keep-alive
  };
  struct View {
    raft::Time now;
    std::optional<raft::Term> leads_in;
    bool judged = false;
    std::map<registry::SessionId, Heard> heard;
    std::map<std::string, raft::Time> killed;  // lives, and when they may end
  };
  std::vector<View> views_;
  uint64_t closed_with_nodes_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_GRACE_END_H_
