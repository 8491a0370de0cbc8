// Checks the cluster's membership, its voters and its version.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/invariants/succession.h"
#include "sim/checkers/cluster_checker.h"

namespace raregistry::sim {

void ClusterChecker::OnVersions(uint32_t node, const raft::Raft& raft,
                                const raft::Receive* received) {
  const raft::Version before = std::exchange(nodes_[node].needs, raft.needs());
  if (raft.role() != raft::Role::kLeader) return;
  if (received != nullptr && raft::IsAnswer(received->message) &&
      raft::TermOf(received->message) == raft.term()) {
    versions_.OnAnswer(node, received->from, received->versions);
  }
  if (raft.needs() <= before) return;
  std::vector<raft::NodeId> others;
  for (const raft::Peer& peer : raft.peers()) others.push_back(peer.id);
  if (!others.empty()) violations_->Judged("version");
  Report("version", node, versions_.WhyTooEarly(node, raft.needs(), others));
}

void ClusterChecker::SeeMembers(NodeView* view, const raft::Raft& raft) {
  ++members_seen_;
  view->members_index = raft.members_index();
  view->members = raft.members();
}

// The first slice names the members.
void ClusterChecker::OnWriteSnapshot(uint32_t node,
                                     const registry::WriteSnapshot& write) {
  if (std::exchange(nodes_[node].taking, write.snapshot) == write.snapshot) {
    return;
  }
  violations_->Judged("snapshot_members");
  Report("snapshot_members", node,
         snapshot_members_.WhyWrong(write.snapshot.last.index,
                                    write.configuration));
}

void ClusterChecker::CheckSuccession() {
  std::vector<const raft::Raft*> living;
  for (const NodeView& view : nodes_) {
    // A founder's new disk has the old identity, but no vote.
    if (view.raft == nullptr || !view.raft->config().founded) continue;
    living.push_back(view.raft);
  }
  violations_->Judged("succession");
  std::string text = raft::FindDeadlock(living, members_, members_index_);
  if (text.empty()) return;
  violations_->Add(Violation::Kind::kLiveness, "succession", std::move(text));
}

std::vector<Electorate> ClusterChecker::electorates() const {
  std::vector<Electorate> all;
  const auto add = [&all](const raft::Membership& members) {
    for (const Electorate one : ElectoratesOf(members)) {
      if (!std::ranges::contains(all, one)) {
        all.push_back(one);
      }
    }
  };
  const auto add_with_next = [&add](raft::Membership members) {
    add(members);
    std::vector<raft::NodeId> replaced;
    for (raft::Member& member : members.members) {
      if (!member.promote) continue;
      member.before = member.after = raft::Standing::kVoter;
      replaced.push_back(member.replaces);
      add(members);
    }
    for (raft::Member& member : members.members) {
      if (std::ranges::contains(replaced, member.node)) {
        member.before = member.after = raft::Standing::kNone;
        add(members);
      }
    }
  };
  add_with_next(members_);
  for (const NodeView& view : nodes_) {
    if (view.members_index > members_index_) add_with_next(view.members);
  }
  return all;
}

}  // namespace raregistry::sim
