// The leader's side of enrollment: a pure function that decides whether a node
// without data gets a new incarnation. README.md lists the rules.
#ifndef RAREGISTRY_REGISTRY_ENROLLMENT_ASSIGNMENT_H_
#define RAREGISTRY_REGISTRY_ENROLLMENT_ASSIGNMENT_H_

#include <map>
#include <optional>
#include <string>

#include "raft/founding/enrollment.h"
#include "raft/io/membership.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"

namespace raregistry::registry {

// What a member knows when a request arrives.
struct EnrollmentView {
  bool leads = false;
  std::string leader_address;  // Empty unless another member leads.
  bool majority_responds = false;
  bool changing = false;  // `members` is uncommitted or joint.
  raft::Version version;  // The applied cluster version.
  raft::Duration election;
  raft::Membership members;
  // The time since each member last responded to this leader. The count starts
  // at the leader's election or the member's addition, whichever is later.
  std::map<raft::NodeId, raft::Duration> silence;
};

EnrollmentView EnrollmentViewOf(const raft::Raft& raft, raft::Version version,
                                raft::Time now);

struct EnrollmentClaim {
  raft::EnrollmentRequest request;
  std::string address;  // The peer address that the node states.
  // This member has dialed that address, and has reached the same process.
  bool reached = false;
};

struct EnrollmentDecision {
  raft::EnrollmentResponse response;
  // The change to propose. Its last element adds the new incarnation.
  std::optional<raft::ChangeMembers> change;
};

EnrollmentDecision DecideEnrollment(const EnrollmentView& view,
                                    const EnrollmentClaim& claim);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ENROLLMENT_ASSIGNMENT_H_
