// Estimates for how long a member did not run. A recording has no event for a
// freeze, and an idle member also takes no turns.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_NODE_PAUSE_H_
#define RAREGISTRY_TOOLS_DEBUGGER_NODE_PAUSE_H_

#include <cstdint>

#include "raft/base/types.h"

namespace raregistry::tools {

struct NodePause {
  enum class Certainty : uint8_t {
    kExact,
    kLowerBound,  // The pause may have begun much earlier.
    kAmbiguous,   // The network may have held the member's messages instead.
    kAmbiguousLowerBound,  // Both doubts apply.
  };

  raft::Duration length;
  Certainty certainty = Certainty::kExact;

  bool operator==(const NodePause&) const = default;
};

// What a turn shows about the time before it.
struct PauseEvidence {
  raft::Duration idle;     // since the member's previous turn
  raft::Duration overdue;  // since the deadline of its timers
  // The longest time by which one of the turn's messages came late.
  raft::Duration waited;
  bool backlog = false;  // It receives what a peer sent in several turns.
};

NodePause EstimatePause(const PauseEvidence& evidence);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_NODE_PAUSE_H_
