// The safety rules of enrollment, which also see unenrolled nodes and clones.
// sim/workloads/rejoin/README.md lists them.
#ifndef RAREGISTRY_SIM_CLUSTER_ENROLLMENT_RULES_H_
#define RAREGISTRY_SIM_CLUSTER_ENROLLMENT_RULES_H_

#include <map>
#include <set>
#include <string>

#include "registry/enrollment/applicant.h"
#include "registry/replica/replica.h"
#include "sim/checkers/log/violation.h"

namespace raregistry::sim {

class EnrollmentRules {
 public:
  EnrollmentRules(Violations* violations, raft::Duration silence)
      : violations_(violations), silence_(silence) {}

  // `now` is by the node's own clock.
  void OnStep(raft::Time now, const registry::Replica& replica,
              const registry::Event& event);
  void OnLabel(const registry::DirectoryLabel& label, bool is_clone);
  // The cluster has confirmed the removal of this number.
  void OnRemoved(uint8_t slot) { removed_.insert(slot); }
  // From now on, nothing gives the members a reason to reconnect.
  void OnCalm() { calm_ = true; }

  // The committed membership, and those that may still be committed.
  std::vector<raft::Membership> PossibleMemberships() const;
  size_t enrollments() const { return labeled_.size(); }

 private:
  void CheckCommitted(const registry::Replica& replica);
  void CheckMembers(const raft::Raft& raft);
  void CheckSilence(raft::Time now, const raft::Raft& raft,
                    const raft::ChangeMembers& change);

  Violations* const violations_;
  const raft::Duration silence_;
  raft::FoundingId cluster_;
  raft::Index committed_;
  raft::Membership members_;
  std::map<std::pair<raft::Index, raft::Term>, raft::Membership> proposed_;
  // By term and follower: the last response to a heartbeat of the leader.
  std::map<std::pair<raft::Term, raft::NodeId>, raft::Time> heard_;
  std::map<raft::NodeId, raft::DiskId> assigned_;  // In committed entries.
  std::set<raft::NodeId> labeled_;
  std::set<uint8_t> removed_;
  bool calm_ = false;
  std::map<std::pair<raft::NodeId, raft::NodeId>, int> closed_;  // Since then.
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_ENROLLMENT_RULES_H_
