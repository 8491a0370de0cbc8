#include "sim/checkers/log/snapshot_members.h"

namespace raregistry::sim {

void SnapshotMembers::OnCommitted(raft::Index index,
                                  const raft::Membership& members) {
  committed_[index] = members;
}

std::string SnapshotMembers::WhyWrong(raft::Index last,
                                      const raft::Bytes& configuration) const {
  const auto later = committed_.upper_bound(last);
  if (later == committed_.begin()) return "";  // nothing is known yet
  const raft::Membership& members = std::prev(later)->second;
  const std::optional<raft::Membership> named =
      configuration.empty() ? committed_.begin()->second
                            : raft::DecodeMembership(configuration.view());
  if (named == members) return "";
  return "a snapshot up to index " + Text(last) + " names the members " +
         (named.has_value() ? ToText(*named) : "?") + ", but there " +
         ToText(members) + " are committed";
}

}  // namespace raregistry::sim
