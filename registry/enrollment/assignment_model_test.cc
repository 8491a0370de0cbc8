// Explores every order of four disks for one node number, their requests, three
// operator commands, promotions, and entries that are committed or discarded.
// The model calls the real DecideEnrollment and ApplyChanges. It relies on Raft
// for a single sequence of committed memberships.
#include <deque>
#include <set>
#include <string>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/enrollment/assignment.h"

namespace raregistry::registry {
namespace {

using raft::Standing;

constexpr raft::NodeId kThird{3, 1};

struct Model {
  raft::Membership committed;
  std::optional<raft::Membership> appended;
  raft::DiskId disk{1};  // Of the current process at the node's address.
  std::vector<raft::Assignment> disclosed;
  uint32_t commands = 0;
  bool removing = false;  // `appended` removes the number.
  bool removed = false;
  RAREGISTRY_FIELDS(committed, appended, disk, disclosed, commands, removing,
                    removed)
};

enum class BrokenRule { kNone, kDisclosesUncommitted, kForgetsAssignments };

class Search {
 public:
  explicit Search(BrokenRule broken) : broken_(broken) {}

  // Returns the first violation, or an empty text.
  std::string Run() {
    Model first{raft::Membership::OfVoters({{1, 1}, {2, 1}, kThird})};
    first.committed.members.back().contact = "third";
    Visit(first);
    for (; !queue_.empty() && violation_.empty(); queue_.pop_front()) {
      const Model& state = queue_.front();
      // A request of an earlier process may still be in the network.
      for (raft::DiskId disk(1); disk <= state.disk; ++disk) {
        Request(state, disk);
      }
      LoseDisk(state);
      state.appended.has_value() ? Settle(state) : Append(state);
    }
    return violation_;
  }
  size_t states() const { return seen_.size(); }

 private:
  void Visit(const Model& state) {
    raft::Digest digest;
    digest.Add(state);
    if (!seen_.insert(digest.value()).second) return;
    queue_.push_back(state);
    const raft::Membership& members = state.committed;
    if (raft::DecodeMembership(EncodeMembership(members)) != members) {
      violation_ = "the encoding loses something";
    }
    const size_t voters = members.Count(raft::Half::kAfter, Standing::kVoter);
    if (voters > 3 || (voters < 3 && state.commands == 0)) {
      violation_ = "the number of voters changes: " + ToText(members);
    }
    if (state.removed && EndJoint(members).members.size() > 2) {
      violation_ = "a removed number returns: " + ToText(members);
    }
  }

  void Request(Model state, raft::DiskId disk) {
    const bool changing = state.appended.has_value() || state.committed.joint();
    EnrollmentView view{
        .leads = true,
        .majority_responds = true,
        .changing = changing && broken_ != BrokenRule::kDisclosesUncommitted,
        .version = raft::kEnrollmentVersion,
        .members = state.appended.value_or(state.committed)};
    for (const raft::Member& member : view.members.members) {
      view.silence[member.node] = {};
    }
    const EnrollmentDecision decision = DecideEnrollment(
        view, {.request = {.slot = 3, .disk = disk, .may_replace_voter = true},
               .address = "third",
               .reached = disk == state.disk});
    if (decision.change.has_value() && !changing) {
      state.appended =
          ApplyChanges(state.committed, decision.change->changes).membership;
      state.appended->Assign(decision.change->assignment);
    } else if (decision.response.verdict ==
               raft::EnrollmentVerdict::kAssigned) {
      const raft::NodeId node{3, decision.response.incarnation};
      const auto earlier =
          std::ranges::find(state.disclosed, node, &raft::Assignment::node);
      if (earlier == state.disclosed.end()) {
        state.disclosed.push_back({node, disk});
      } else if (earlier->disk != disk) {
        violation_ = "two disks get one incarnation";
      }
    }
    Visit(state);
  }

  void LoseDisk(Model state) {
    if (++state.disk <= raft::DiskId(4)) Visit(state);
  }

  // The next leader either discards or commits the entry.
  void Settle(Model state) {
    const raft::Membership appended =
        *std::exchange(state.appended, std::nullopt);
    const bool removing = std::exchange(state.removing, false);
    Visit(state);
    if (!MayFollow(state.committed, appended)) violation_ = "an illegal change";
    state.committed = appended;
    state.removed |= removing;
    if (broken_ == BrokenRule::kForgetsAssignments && removing) {
      state.committed.assignments.clear();
    }
    Visit(state);
  }

  void Append(Model state) {
    if (state.committed.joint()) {
      state.appended = EndJoint(state.committed);
      return Visit(state);
    }
    for (const raft::Member& member : state.committed.members) {
      if (!member.promote || std::ranges::count(state.disclosed, member.node,
                                                &raft::Assignment::node) == 0) {
        continue;
      }
      std::vector<raft::MemberChange> changes = {
          {member.node, Standing::kVoter}};
      if (member.replaces.valid()) changes.push_back({member.replaces});
      Propose(state, changes);
    }
    if (++state.commands > 3) return;
    const raft::NodeId third = state.committed.Resolve(kThird);
    state.removed = false;
    Propose(state,
            {{.node = third, .to = Standing::kLearner, .contact = "third"}});
    Propose(state, {{.node = third,
                     .to = Standing::kLearner,
                     .promote = true,
                     .contact = "third"}});
    state.removing = true;
    Propose(state, {{.node = third}});
  }

  void Propose(Model state, const std::vector<raft::MemberChange>& changes) {
    const raft::Changed changed = ApplyChanges(state.committed, changes);
    if (changed.refused) return;
    state.appended = changed.membership;
    Visit(state);
  }

  const BrokenRule broken_;
  std::set<uint64_t> seen_;
  std::deque<Model> queue_;
  std::string violation_;
};

TEST(AssignmentModelTest, NoScheduleBreaksARule) {
  Search search(BrokenRule::kNone);
  EXPECT_EQ(search.Run(), "");
  EXPECT_GT(search.states(), 1'000U);
}

TEST(AssignmentModelTest, EachRuleIsNeeded) {
  for (const BrokenRule broken :
       {BrokenRule::kDisclosesUncommitted, BrokenRule::kForgetsAssignments}) {
    EXPECT_EQ(Search(broken).Run(), "two disks get one incarnation");
  }
}

}  // namespace

}  // namespace raregistry::registry
