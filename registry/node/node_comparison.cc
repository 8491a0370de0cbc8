// Whether this node's state is the others': what is marked, told and done about
// it. The rules are StateComparison's.
#include <utility>
#include <vector>

#include "registry/node/node.h"

namespace raregistry::registry {
namespace {

constexpr raft::Version kMarksAnywhere{3};

}  // namespace

void Node::MarkState() {
  comparison_.OnApplied({.index = state_.applied(), .digest = state_.digest()});
}

void Node::OnStateMarks(const StateMarksReceived& received, Effects* effects) {
  comparison_.OnMarks(received.from, received.marks);
  if (comparison_.MarkedByOthers(state_.applied())) MarkState();
  CompareStates(effects);
}

// At the turn's end, when no follower can have applied more than its leader:
// each hears of the leader's mark before it passes that index.
void Node::TellStateMarks(Effects* effects) {
  const bool anew = mark_soon_ && state_.version() >= kMarksAnywhere &&
                    (!is_leader() || (leases_.leading() && !HasUnapplied()));
  if (anew) mark_soon_ = false;
  if (anew && is_leader()) MarkState();
  // Who connects needs the marks of a majority, not the leader's alone.
  const bool again = anew && !comparison_.marks().empty();
  if (!comparison_.TakeDue(now_) && !again) return;
  for (const raft::Peer& peer : raft_.peers()) {
    effects->emplace_back(
        SendStateMarks{.to = peer.id, .marks = comparison_.marks()});
  }
  CompareStates(effects);
}

void Node::CompareStates(Effects* effects) {
  std::vector<raft::NodeId> voters;
  for (const raft::Member& member : raft_.committed_members().members) {
    if (member.after == raft::Standing::kVoter) voters.push_back(member.node);
  }
  const StateComparison::Finding finding =
      comparison_.Compare(config_.raft.self, voters);
  states_disputed_ = finding.verdict == StateComparison::Verdict::kDisputed;
  if (finding.verdict == StateComparison::Verdict::kMinority) {
    effects->emplace_back(StateDiffers{finding.index});
  }
}

}  // namespace raregistry::registry
