// Counts how often each rule *judges*: its conditions are met, and it has
// something to compare (Violations::Judged). sleeping_rules.h evaluates
// the counts of a sweep.
#ifndef RAREGISTRY_SIM_JUDGMENTS_H_
#define RAREGISTRY_SIM_JUDGMENTS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/checkers/log/violation.h"
#include "sim/simulation.h"

namespace raregistry::sim {

// Follows the judgments of one run.
class JudgmentLog {
 public:
  explicit JudgmentLog(uint32_t nodes) : counts_(nodes + 1) {}

  JudgmentCounts* counts() { return &counts_.back(); }
  // The judgments during an event of a node count for that node.
  JudgmentCounts* counts(const SimEvent& event);
  // From now on, judgments count as made after the faults that hit each node.
  void OnHeal(const FaultPlan& plan, const std::vector<Strike>& strikes);
  // Call this regularly, with the counters of the run so far. Only the later
  // judgments count as made after the faults that these show.
  void NoteFaults(const SimulationResult& so_far);
  // Adds counters whose sums the functions below read.
  void AddTo(SimulationResult* result) const;

 private:
  JudgmentCounts Sum() const;

  std::vector<JudgmentCounts> counts_;  // of each node, and then all others
  std::vector<JudgmentCounts> counts_at_heal_;
  std::set<std::pair<uint32_t, std::string_view>> hits_;  // nodes and faults
  std::map<std::string_view, JudgmentCounts> counts_before_family_;
};

// `sums` are the sums of SimulationResult::counts over a sweep.
uint64_t TimesJudged(const std::vector<Count>& sums, std::string_view rule);

// The runs in which a rule judged after a fault of a family had taken effect.
struct Meetings {
  uint64_t seen = 0;
  uint64_t expected = 0;  // if the rule and the family were independent
};
Meetings MeetingsOf(const std::vector<Count>& sums, std::string_view rule,
                    std::string_view family);
// Likewise, the nodes that a rule judged after the heal, although a fault with
// this name had hit them.
Meetings MeetingsAtVictims(const std::vector<Count>& sums,
                           std::string_view rule, std::string_view fault);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_JUDGMENTS_H_
