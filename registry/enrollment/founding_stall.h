// Recognizes a new cluster that may have stalled because a disk was lost during
// its first election. README.md describes the stall, and why it is not repaired
// automatically. A node cannot tell whether a leader will still appear, so a
// report must state its remedy as depending on that.
#ifndef RAREGISTRY_REGISTRY_ENROLLMENT_FOUNDING_STALL_H_
#define RAREGISTRY_REGISTRY_ENROLLMENT_FOUNDING_STALL_H_

#include <vector>

#include "raft/base/disk.h"
#include "raft/founding/founding.h"
#include "registry/enrollment/applicant.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// For an initial member that has voted, and so has no applicant. Returns true
// if the node has started over, and a member refuses its new disk ID. The
// arguments are those of the Replica's FoundingTrouble.
bool StartedOverTooLate(raft::Refusal refusal,
                        const raft::Founding::Waits& waits);

// For the unenrolled node `self`. Returns true if a cluster exists but has no
// leader, and too few of its `initial` members have data to elect a leader.
bool FoundersLackData(const EnrollmentWait& wait, raft::NodeId self,
                      const std::vector<MemberStatus>& initial);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ENROLLMENT_FOUNDING_STALL_H_
