// Where the log that ClusterChecker follows begins.
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "sim/checkers/cluster_checker.h"

namespace raregistry::sim {

// The views point into this object, so it is rebuilt in place.
void ClusterChecker::Restart(registry::StateMachine state, raft::Term term) {
  const auto nodes = static_cast<uint32_t>(nodes_.size());
  Violations* const violations = violations_;
  ApplyWitness* const witness = witness_;
  LeaderClocks clocks = std::move(leader_clocks_);
  const auto counts =
      std::tuple(leaders(), configurations_, entries_committed());
  std::destroy_at(this);
  std::construct_at(this, nodes, violations, witness);
  leader_clocks_ = std::move(clocks);
  std::tie(earlier_leaders_, configurations_, earlier_entries_) = counts;
  if (state.applied() == raft::Index(0)) return;
  origin_ = state.applied().value() - 1;
  committed_.OnCommitted(0, raft::Index(1), {term, origin_}, term, 0, 0,
                         violations_);
  owners_.StartFrom(state);
  derived_.StartFrom(state);
  agreement_.StartFrom(std::move(state));
}

uint64_t ClusterChecker::entries_committed() const {
  // After a recovery, the first position stands for the restored state.
  return earlier_entries_ + committed_.last().value() - (origin_ > 0 ? 1 : 0);
}

bool ClusterChecker::StartLog(raft::EntryId base,
                              std::vector<Mark>* log) const {
  const raft::Index last = Position(base.index);
  if (last == raft::Index(0)) return base.index == raft::Index(0);
  if (last > committed_.last()) return false;
  for (raft::Index i(1); i <= last; ++i) log->push_back(committed_.at(i));
  return log->back().term == base.term;
}

}  // namespace raregistry::sim
