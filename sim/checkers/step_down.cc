#include "sim/checkers/step_down.h"

#include <algorithm>
#include <string>

#include "sim/checkers/log/electorate.h"

namespace raregistry::sim {

bool StepDown::HasHeardMajority(const Leader& leader,
                                raft::Duration within) const {
  uint32_t heard = 1U << CopyOf(leader.self);
  for (const auto& [node, at] : heard_at_) {
    heard |= now_ < at + within ? 1U << CopyOf(node) : 0;
  }
  return now_ < since_ + within ||
         std::ranges::all_of(
             ElectoratesOf(leader.members),
             [heard](Electorate voters) { return HasMajority(voters, heard); });
}

void StepDown::OnLeads(const Leader& leader, Violations* violations) {
  const std::pair reign(leader.term, leader.members_index);
  if (std::exchange(reign_, reign) != reign) {
    heard_at_.clear();
    since_ = due_ = now_;
    was_overdue_ = false;
  }
  if (now_ < due_) {
    return;
  }
  const raft::Duration pause(leader.election.value() / 4);
  due_ = now_ + pause;
  if (!HasHeardMajority(leader, pause)) {
    violations->Judged("steps_down");
  }
  // The first turn after a pause may end before the node looks at its timers.
  const bool overdue = !HasHeardMajority(leader, leader.election);
  if (std::exchange(was_overdue_, overdue) && overdue) {
    violations->Add(Violation::Kind::kLiveness, "steps_down",
                    ToString(leader.self) +
                        " still leads, although it has heard no majority of "
                        "the voters for more than " +
                        std::to_string(leader.election.value() / 1000) + " ms");
  }
}

}  // namespace raregistry::sim
