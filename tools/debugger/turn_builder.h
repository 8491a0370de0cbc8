// TurnBuilder groups the steps of one member's node into Turn objects.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_TURN_BUILDER_H_
#define RAREGISTRY_TOOLS_DEBUGGER_TURN_BUILDER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "registry/node/node.h"
#include "registry/node/node_io.h"
#include "tools/debugger/action_finder.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {

// Which details to collect. Formatting the texts takes several times as long as
// running the member.
struct TurnBuilderOptions {
  bool texts = true;
  bool names = true;
  bool requests = false;
  size_t names_max = kNamesOfTurnMax;
};

// A member's totals so far. The counts continue across restarts.
struct Counts {
  uint64_t steps = 0;
  size_t sent = 0;  // messages
  size_t received = 0;
};

// Where each message that a member sent arrived, and where each message that it
// received was sent, both in the member's order. MessageMatcher computes this.
struct Matches {
  std::vector<Place> arrived;  // of what it sent; no place: not seen
  std::vector<Place> sent;     // of what it got; no place: unknown
  // How late each received message was. It is empty if that is unknown.
  std::vector<raft::Duration> waited;
};

class TurnBuilder {
 public:
  // Covers one process of the member. `matches` may be null, and otherwise must
  // outlive this object.
  TurnBuilder(raft::NodeId member, TurnBuilderOptions options, Counts before,
              const Matches* matches)
      : member_(member),
        options_(options),
        matches_(matches),
        counts_(before) {}

  // Adds a step, as reported by Replica::Observer. `node` is the state after
  // it.
  void OnStep(raft::Time at, const registry::Event& event,
              const registry::Effects& effects, const registry::Node& node);
  // Returns the steps since the last call as one turn, or nullopt if there were
  // none. `ahead` is how far the member's clock is ahead of the times in
  // OnStep.
  std::optional<Turn> Take(const registry::Node& node,
                           raft::Duration ahead = {});

  raft::NodeId member() const { return member_; }
  const Counts& counts() const { return counts_; }
  // The next step is number `step`, where the steps of all members are counted
  // together.
  void SkipTo(uint64_t step) { counts_.steps = step - 1; }
  // Call IDs begin with Replica::founding_id, which the node does not know.
  void SetFounding(raft::FoundingId founding) { founding_ = founding; }
  // Replaces the estimate of the pause before the turn that is under way.
  void SetPaused(const NodePause& pause) { known_pause_ = pause; }

 private:
  struct OpenRequest {
    Span call;
    std::optional<registry::SaveRecord> save;
  };

  MemberView ViewOf(const registry::Node& node) const;
  void OnEvent(const registry::Event& event);
  void OnReceive(const raft::Receive& receive);
  void OnEffect(const registry::Effect& effect);
  void OnRequest(const registry::ClientReceived& received);
  void OnReply(const registry::Reply& reply);
  void OnPersist(const raft::Persist& persist);
  void NoteEnds(const raft::Entry& entry);
  void OnPersistDone(const raft::PersistDone& done);
  void Add(std::vector<Item>* to, ItemKind kind, std::string text,
           raft::NodeId peer = {}, bool routine = false);
  void NoteMembers(const raft::Membership& members);
  void CollectNames(const registry::Node& node);

  const raft::NodeId member_;
  const TurnBuilderOptions options_;
  const Matches* const matches_;
  Counts counts_;
  raft::FoundingId founding_;
  std::optional<Turn> turn_;
  MemberView view_;
  registry::StepObserver observer_;
  ActionFinder actions_;
  raft::Time now_;
  raft::Time deadline_ = raft::Time::Never();  // when it should have a turn
  std::optional<raft::Time> previous_turn_;
  PauseEvidence pause_;  // of the turn
  std::optional<NodePause> known_pause_;
  std::map<raft::NodeId, Place> first_sent_;  // of each peer's messages in it
  // Writes that its disk has not finished, by token.
  std::map<raft::PersistToken, raft::Time> writes_;
  // Requests that await a response, by connection and number.
  std::map<std::pair<registry::ConnectionId, uint64_t>, OpenRequest> asked_;
  std::optional<registry::Revision> told_;  // names are told up to here
  registry::Revision registries_;  // the revision at which name_of_ was read
  std::map<registry::Revision, std::string> name_of_;  // registries
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_TURN_BUILDER_H_
