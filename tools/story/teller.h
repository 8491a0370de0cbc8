// Teller: makes turns of the steps of one member's node.
#ifndef RAREGISTRY_TOOLS_STORY_TELLER_H_
#define RAREGISTRY_TOOLS_STORY_TELLER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "registry/node/node.h"
#include "registry/node/node_io.h"
#include "tools/story/turn.h"

namespace raregistry::tools {

// How much is told. Texts cost several times what the member itself does.
struct TellerOptions {
  bool texts = true;
  bool names = true;
  bool requests = false;
};

// What a member has done before: a member that starts again goes on counting.
struct Counts {
  uint64_t steps = 0;
  size_t sent = 0;  // messages
  size_t received = 0;
};

// Where the messages of one member went, and whose those were that it got, each
// in the order in which the member saw them. Made by Letters.
struct Matches {
  std::vector<Place> arrived;  // of what it sent; no place: lost
  std::vector<Place> sent;     // of what it got; no place: unknown
};

class Teller {
 public:
  // One life of the member. `matches` may be null, and must outlive this
  // otherwise.
  Teller(raft::NodeId member, TellerOptions options, Counts before,
         const Matches* matches)
      : member_(member),
        options_(options),
        matches_(matches),
        counts_(before) {}

  // A step of its node, as Replica::Observer tells it; `node` as it is now.
  void OnStep(raft::Time at, const registry::Event& event,
              const registry::Effects& effects, const registry::Node& node);
  // What was told since the last call; nothing: no step. `ahead`: by how much
  // the member's own clock is ahead of the one that OnStep is told.
  std::optional<Turn> Take(const registry::Node& node,
                           raft::Duration ahead = {});

  raft::NodeId member() const { return member_; }
  const Counts& counts() const { return counts_; }
  // The next step is number `step`, where the steps of all members are counted
  // together.
  void SkipTo(uint64_t step) { counts_.steps = step - 1; }

 private:
  MemberView ViewOf(const registry::Node& node) const;
  void OnEvent(const registry::Event& event);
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
  const TellerOptions options_;
  const Matches* const matches_;
  Counts counts_;
  std::optional<Turn> turn_;
  MemberView view_;
  raft::Time now_;
  raft::Time deadline_ = raft::Time::Never();  // when it should have a turn
  // Writes that its disk has not finished, by token.
  std::map<raft::PersistToken, raft::Time> writes_;
  // Requests without an answer, by connection and number.
  std::map<std::pair<registry::ConnectionId, uint64_t>, Span> asked_;
  std::optional<registry::Revision> told_;  // names are told up to here
  registry::Revision registries_;           // as of which name_of_ is
  std::map<registry::Revision, std::string> name_of_;  // registries
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_STORY_TELLER_H_
