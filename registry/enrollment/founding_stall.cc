#include "registry/enrollment/founding_stall.h"

#include <algorithm>
#include <cstddef>

#include "raft/parts/quorum.h"

namespace raregistry::registry {

// A node votes only when it is founded, and a founded node waits for nobody.
bool StartedOverTooLate(raft::Refusal refusal,
                        const raft::Founding::Waits& waits) {
  return refusal == raft::Refusal::kOtherDisk &&
         waits != raft::Founding::Waits();
}

bool FoundersLackData(const EnrollmentWait& wait, raft::NodeId self,
                      const std::vector<MemberStatus>& initial) {
  if (!wait.cluster_exists || initial.empty() ||
      wait.response.verdict > raft::EnrollmentVerdict::kNoMajority) {
    return false;
  }
  const size_t may_have_data =
      std::ranges::count_if(initial, [&](const MemberStatus& member) {
        return member.node.slot != self.slot &&
               std::ranges::count(wait.without_data, member.node.slot,
                                  &raft::NodeId::slot) == 0;
      });
  return may_have_data < raft::MajorityOf(initial.size());
}

}  // namespace raregistry::registry
