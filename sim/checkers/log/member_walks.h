// MemberWalks: which long ways the members of a run have gone, so that a sweep
// can say how often it took them.
#ifndef RAREGISTRY_SIM_CHECKERS_LOG_MEMBER_WALKS_H_
#define RAREGISTRY_SIM_CHECKERS_LOG_MEMBER_WALKS_H_

#include <bit>
#include <cstddef>
#include <vector>

#include "raft/io/membership.h"
#include "sim/checkers/log/electorate.h"

namespace raregistry::sim {

class MemberWalks {
 public:
  // With each configuration that is committed, the first ones included.
  void OnCommitted(const raft::Membership& members);

  // There was one voter, later three, then five, two, and one.
  bool through_all_sizes() const { return sizes_ == std::size(kSizes); }
  // Of three or more voters each was replaced, and there were never fewer.
  bool everybody_replaced() const { return replaced_; }

 private:
  static constexpr int kSizes[] = {1, 3, 5, 2, 1};

  size_t sizes_ = 0;  // so many of them were seen, in their order
  // Of each configuration since there were three: who has stayed ever since.
  std::vector<Electorate> stayed_;
  bool replaced_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LOG_MEMBER_WALKS_H_
