#include "sim/checkers/log/member_walks.h"

namespace raregistry::sim {

void MemberWalks::OnCommitted(const raft::Membership& members) {
  const std::vector<Electorate> electorates = ElectoratesOf(members);
  if (electorates.size() != 1) return;  // on its way
  const Electorate voters = electorates[0];
  const int count = std::popcount(voters);
  if (sizes_ < std::size(kSizes) && count == kSizes[sizes_]) ++sizes_;
  if (count < 3) stayed_.clear();
  for (Electorate& stayed : stayed_) {
    stayed &= voters;
    replaced_ |= stayed == 0;
  }
  if (count >= 3) stayed_.push_back(voters);
}

}  // namespace raregistry::sim
