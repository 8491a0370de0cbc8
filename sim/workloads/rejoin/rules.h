// The safety rules of the rejoin world. README.md lists them. ClusterChecker
// cannot be used here, because it assumes one identity for each machine.
#ifndef RAREGISTRY_SIM_WORKLOADS_REJOIN_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_REJOIN_RULES_H_

#include <map>
#include <set>
#include <string>

#include "registry/enrollment/applicant.h"
#include "registry/replica/replica.h"
#include "sim/cluster/trail.h"
#include "sim/simulation.h"

namespace raregistry::sim {

class EnrollmentRules {
 public:
  // The pointers outlive this object.
  EnrollmentRules(const Scheduler* scheduler, const Observers* observers,
                  raft::Duration silence)
      : scheduler_(scheduler),
        observers_(observers),
        trail_(observers->trail),
        silence_(silence) {}

  void OnStep(Process process, const registry::Replica& replica,
              const registry::Event& event, const registry::Effects& effects);
  void OnLabel(const registry::DirectoryLabel& label, bool is_clone);
  void OnFailure(raft::NodeId node, const std::string& reason);
  // The cluster has confirmed the removal of this number.
  void OnRemoved(uint8_t slot) { removed_.insert(slot); }
  void Add(Violation::Kind kind, std::string_view rule,
           const std::string& text);
  void Narrate(const std::string& text) const;

  const Violations& violations() const { return violations_; }
  const Trail& trail() const { return trail_; }
  raft::Index committed() const { return committed_; }
  raft::Version version() const { return version_; }
  const raft::Membership& members() const { return members_; }
  // The committed membership, and those that may still be committed.
  std::vector<raft::Membership> PossibleMemberships() const;
  size_t leaders() const { return leaders_.size(); }
  size_t enrollments() const { return labeled_.size(); }

 private:
  void CheckCommitted(const registry::Replica& replica);
  void CheckMembers(const raft::Raft& raft);
  void CheckSilence(const raft::Raft& raft, const raft::ChangeMembers& change);

  const Scheduler* const scheduler_;
  const Observers* const observers_;
  Trail trail_;
  const raft::Duration silence_;
  Violations violations_;
  raft::FoundingId cluster_;
  raft::Index committed_;
  raft::Version version_;
  raft::Membership members_;
  std::map<std::pair<raft::Index, raft::Term>, raft::Membership> proposed_;
  std::map<raft::Index, raft::StateDigest> digests_;
  std::map<std::pair<raft::FoundingId, raft::Term>, raft::NodeId> leaders_;
  // By term and follower: the last response to a heartbeat of the leader.
  std::map<std::pair<raft::Term, raft::NodeId>, Instant> heard_;
  std::map<raft::NodeId, raft::DiskId> assigned_;  // In committed entries.
  std::set<raft::NodeId> labeled_;
  std::set<uint8_t> removed_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_REJOIN_RULES_H_
