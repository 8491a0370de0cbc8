// The client of the rejoin world. It registers names continuously, reads their
// history, and sends the operator's membership changes.
#ifndef RAREGISTRY_SIM_WORKLOADS_REJOIN_WORKLOAD_H_
#define RAREGISTRY_SIM_WORKLOADS_REJOIN_WORKLOAD_H_

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "registry/client/client_link.h"
#include "sim/workloads/rejoin/machine.h"

namespace raregistry::sim {

class EnrollmentWorkload {
 public:
  static constexpr char kRegistry[] = "names";

  EnrollmentWorkload(EnrollingMachine::Context* context, Process process);

  // The change is repeated until the cluster confirms it.
  void Change(const raft::MemberChange& change) { changes_.push_back(change); }
  bool has_changes() const { return !changes_.empty(); }
  const std::vector<std::string>& acknowledged() const { return acknowledged_; }

  void OnNetworkInput(NetworkInput input);
  void OnEvent(const SimEvent& event);

 private:
  void StartCalls();
  void CheckHistory(const registry::ReadReply& reply);
  void OnDone(registry::CallId call, const registry::CallResult& result);

  EnrollmentRules* const rules_;
  Turns turns_;
  registry::ClientLink link_;
  std::vector<NetworkInput> inbox_;
  std::deque<raft::MemberChange> changes_;
  registry::CallId last_call_;
  registry::CallId write_, change_, history_;  // In flight, or 0.
  raft::Time next_call_;
  bool created_ = false;
  std::vector<std::string> acknowledged_;
  std::map<registry::Revision, std::string> keys_;  // Of acknowledged writes.
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_REJOIN_WORKLOAD_H_
