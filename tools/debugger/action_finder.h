// ActionFinder finds the audited operations in the steps of one member. It
// reads commands from the Raft log, so the recording of a follower shows them
// too. Only the leader's responses tell whether a command succeeded.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_ACTION_FINDER_H_
#define RAREGISTRY_TOOLS_DEBUGGER_ACTION_FINDER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "registry/node/node.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {

class ActionFinder {
 public:
  // Appends the actions of a step. `node` is the state after that step.
  void OnStep(const registry::Event& event, const registry::Effects& effects,
              const registry::Node& node, std::vector<Action>* actions);

 private:
  struct Request {
    registry::Audited what;
    registry::SessionId session;
    registry::Sequence sequence;
  };

  void OnRequest(const registry::ClientReceived& received,
                 const registry::StateMachine& state);
  // Returns the commands that were answered, each with its result.
  std::vector<Request> OnResponses(const registry::Effects& effects,
                                   std::vector<Action>* actions);

  std::map<std::pair<registry::ConnectionId, uint64_t>, Request> unanswered_;
  std::optional<raft::Index> applied_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_ACTION_FINDER_H_
