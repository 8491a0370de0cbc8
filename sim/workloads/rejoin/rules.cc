#include "sim/workloads/rejoin/rules.h"

#include "absl/strings/str_cat.h"

namespace raregistry::sim {

void EnrollmentRules::Narrate(const std::string& text) const {
  if (!observers_->narrator) return;
  observers_->narrator(
      absl::StrCat(scheduler_->now().value() / 1000, " ms: ", text));
}

void EnrollmentRules::Add(Violation::Kind kind, std::string_view rule,
                          const std::string& text) {
  Narrate("violation: " + text);
  violations_.Add(kind, rule, text);
}

void EnrollmentRules::OnFailure(raft::NodeId node, const std::string& reason) {
  Add(Violation::Kind::kCrash, "keeps_running", ToString(node) + ": " + reason);
}

void EnrollmentRules::OnStep(Process process, const registry::Replica& replica,
                             const registry::Event& event,
                             const registry::Effects& effects) {
  const raft::Raft& raft = replica.node().raft();
  const raft::NodeId self = raft.config().self;
  trail_.OnStep(scheduler_->now(), process, event, effects,
                [&] { return ToString(self) + " " + ToText(raft.members()); });
  const auto* receive = std::get_if<raft::Receive>(&event);
  if (receive != nullptr &&
      (IsUnenrolled(self) || IsUnenrolled(receive->from))) {
    Add(Violation::Kind::kSafety, "unenrolled_is_silent",
        ToString(self) + " got a Raft message from " + ToString(receive->from));
  }
  CheckCommitted(replica);
  if (raft.role() != raft::Role::kLeader) return;
  const auto [leader, elected] =
      leaders_.try_emplace({replica.founding_id(), raft.term()}, self);
  if (elected) {
    Narrate(absl::StrCat(ToString(self), " leads term ", raft.term().value()));
  }
  if (leader->second != self) {
    Add(Violation::Kind::kSafety, "election_safety",
        ToString(self) + " leads the same term as " + ToString(leader->second));
  }
  if (raft.members_index() > committed_) {
    proposed_.try_emplace({raft.members_index(), raft.term()}, raft.members());
  }
  if (receive != nullptr &&
      std::holds_alternative<raft::HeartbeatReply>(receive->message) &&
      TermOf(receive->message) == raft.term()) {
    heard_[{raft.term(), receive->from}] = scheduler_->now();
  }
  if (const auto* change = std::get_if<raft::ChangeMembers>(&event)) {
    CheckSilence(raft, *change);
  }
}

void EnrollmentRules::CheckSilence(const raft::Raft& raft,
                                   const raft::ChangeMembers& change) {
  const raft::NodeId replaced = change.changes.back().replaces;
  const auto heard = heard_.find({raft.term(), replaced});
  if (heard == heard_.end() ||
      scheduler_->now() - heard->second >= silence_.value()) {
    return;
  }
  Add(Violation::Kind::kSafety, "replaced_was_silent",
      ToString(replaced) + " is replaced although it responded recently");
}

void EnrollmentRules::CheckCommitted(const registry::Replica& replica) {
  const raft::Raft& raft = replica.node().raft();
  const registry::StateMachine& state = replica.node().state();
  if (state.applied() == raft::Index(0)) return;
  if (cluster_ == raft::FoundingId(0)) cluster_ = replica.founding_id();
  if (cluster_ != replica.founding_id()) {
    return Add(Violation::Kind::kSafety, "one_cluster",
               ToString(raft.config().self) + " commits in a second cluster");
  }
  if (digests_.try_emplace(state.applied(), state.digest()).first->second !=
      state.digest()) {
    Add(Violation::Kind::kSafety, "state_agreement",
        absl::StrCat(ToString(raft.config().self),
                     " has another state at index ", state.applied().value()));
  }
  version_ = std::max(version_, state.version());
  if (raft.commit() <= committed_) return;
  committed_ = raft.commit();
  if (raft.KnowsCommittedMembers() && raft.committed_members() != members_) {
    CheckMembers(raft);
  }
}

void EnrollmentRules::CheckMembers(const raft::Raft& raft) {
  members_ = raft.committed_members();
  Narrate("committed " + ToText(members_));
  for (const raft::Assignment& assignment : members_.assignments) {
    assigned_.try_emplace(assignment.node, assignment.disk);
  }
  for (const raft::Member& member : members_.members) {
    if (!removed_.contains(member.node.slot)) continue;
    Add(Violation::Kind::kSafety, "removed_stays_out",
        ToString(member.node) + " is a member after its number was removed");
  }
}

void EnrollmentRules::OnLabel(const registry::DirectoryLabel& label,
                              bool is_clone) {
  const raft::NodeId node = label.identity.node;
  Narrate(absl::StrCat(is_clone ? "the clone's" : "a", " directory becomes ",
                       ToString(node)));
  if (IsUnenrolled(node) || !label.identity.initial_voters.empty()) return;
  const auto assigned = assigned_.find(node);
  if (assigned == assigned_.end() || assigned->second != label.disk.disk) {
    Add(Violation::Kind::kSafety, "assignment_is_committed",
        "no committed entry gives " + ToString(node) + " to its disk");
  }
  if (!labeled_.insert(node).second) {
    Add(Violation::Kind::kSafety, "incarnation_once",
        ToString(node) + " is given out twice");
  }
  if (is_clone) {
    Add(Violation::Kind::kSafety, "at_recorded_address",
        ToString(node) + " is given to a machine at another address");
  }
}

std::vector<raft::Membership> EnrollmentRules::PossibleMemberships() const {
  std::vector<raft::Membership> possible = {members_};
  for (const auto& [entry, members] : proposed_) {
    if (entry.first > committed_) possible.push_back(members);
  }
  return possible;
}

}  // namespace raregistry::sim
