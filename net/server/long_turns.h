// LongTurns explains the turns of the event loop that take too long. It is a
// pure machine outside the node, so measured time affects no decision.
#ifndef RAREGISTRY_NET_SERVER_LONG_TURNS_H_
#define RAREGISTRY_NET_SERVER_LONG_TURNS_H_

#include <string>

#include "raft/base/types.h"
#include "registry/scheduling/turn_budget.h"

namespace raregistry::net {

class LongTurns {
 public:
  static constexpr raft::Duration kLong = raft::Millis(100);

  // Returns whether the turn is to be logged. Within a minute of such a turn,
  // only one that is twice as long is.
  bool OnTurn(raft::Time begun, raft::Time ended);
  // Whether recent long turns account for half of a delay, so that a disk or a
  // clock must not be blamed for it.
  bool Explain(raft::Duration delay, raft::Time now) const;

  // `client` describes work.cause, or is empty.
  static std::string Describe(raft::Duration took,
                              const registry::TurnWork& work,
                              const std::string& client);

 private:
  raft::Duration logged_;
  raft::Time logged_until_;
  raft::Duration longest_;  // of the recent ones
  raft::Time recent_until_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_LONG_TURNS_H_
