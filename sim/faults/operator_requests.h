// What an operator asks a cluster to do. A plan lists these requests among its
// faults, because they have a time and a target, and can miss that target.
#ifndef RAREGISTRY_SIM_FAULTS_OPERATOR_REQUESTS_H_
#define RAREGISTRY_SIM_FAULTS_OPERATOR_REQUESTS_H_

#include <vector>

#include "absl/strings/str_join.h"
#include "sim/faults/fault_facts.h"

namespace raregistry::sim {

// Asks the leader to hand over.
struct TransferLeader {
  static constexpr std::string_view kName = "Transfer";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kNeedsOperator | kAllOrNothing,
      "Transfer to=follower", "The leader is asked to hand over."};
  Victim to;
  std::string Words(const FaultWords& say) const {
    return "the leader is asked to hand over to " + say.Who(to);
  }
  bool operator==(const TransferLeader&) const = default;
  RAREGISTRY_FIELDS(to)
};

// Asks the leader for all these changes in one request.
struct Reconfigure {
  static constexpr std::string_view kName = "ChangeMembers";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kNeedsOperator | kAllOrNothing,
      "ChangeMembers remove=leader",
      "The leader gets all these changes in one request. Each field is a list "
      "of nodes or roles. `add` adds a learner that votes once it has caught "
      "up. `learner` and `voter` set that status at once. After `config "
      "nodes=5 first_voters=3`, n4 and n5 run, and wait to be added."};
  std::vector<Victim> add;  // as learners that vote once they have caught up
  std::vector<Victim> remove;
  std::vector<Victim> learner;
  std::vector<Victim> voter;
  std::string Words(const FaultWords& say) const {
    std::vector<std::string> clauses;
    const auto list = [&](const char* verb, const auto& victims,
                          const char* as) {
      uint32_t bits = 0;
      for (const Victim& victim : victims) bits |= 1U << say.Resolve(victim);
      if (bits != 0) clauses.push_back(verb + say.Nodes(bits) + as);
    };
    list("to add ", add, "");
    list("to remove ", remove, "");
    list("to let ", learner, " only learn");
    list("to let ", voter, " vote");
    return "the leader is asked " + absl::StrJoin(clauses, ", and ");
  }
  bool operator==(const Reconfigure&) const = default;
  RAREGISTRY_FIELDS(add, remove, learner, voter)
};

// Makes the node replace its Raft log so far with a snapshot.
struct CompactLog {
  static constexpr std::string_view kName = "Snapshot";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kNeedsVictimUp | kNeedsOperator,
      "Snapshot victim=leader",
      "The node replaces its Raft log so far with a snapshot, so a follower "
      "that lags must install one. The node must reach a majority, and a write "
      "must follow, as with `workload writer`."};
  Victim victim;
  std::string Words(const FaultWords& say) const {
    return say.Who(victim) + " is asked to replace its log with a snapshot";
  }
  bool operator==(const CompactLog&) const = default;
  RAREGISTRY_FIELDS(victim)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_OPERATOR_REQUESTS_H_
