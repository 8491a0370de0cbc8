// WorkloadSet runs the workloads of a scenario for the driver (simulation.cc),
// together with their embedded nodes and the operator after a disaster.
#ifndef RAREGISTRY_SIM_WORKLOAD_SET_H_
#define RAREGISTRY_SIM_WORKLOAD_SET_H_

#include <memory>
#include <optional>
#include <vector>

#include "sim/clients/embedded_members.h"
#include "sim/clients/program_workload.h"
#include "sim/observers.h"
#include "sim/workloads/recovery/disaster.h"

namespace raregistry::sim {

class WorkloadSet : public ApplyWitness {
 public:
  // The pointers outlive this object.
  WorkloadSet(ClientContext context, const Scenario* scenario, Cluster* cluster,
              const ClusterChecker* checker, const Narrator* narrator);

  void Start();
  bool Owns(Process process) const { return host_.clients.contains(process); }
  void OnNetworkInput(Process process, NetworkInput input);
  // Returns false for an event that belongs to others.
  bool OnEvent(const SimEvent& event);
  // Call this after every event of the run.
  void AfterEvent(const SimEvent& event);
  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override;

  void EndFaults() { host_.faults.Rest(); }  // of the programs
  // Also ends the trouble that their own actions cause.
  void Calm();
  // Until when the programs have faults, as far as that is known now.
  std::optional<Instant> FaultyUntil() const;
  // Also ends their actions.
  void Rest();
  // Call this regularly after Rest. kStuck ends the run; it comes with a
  // violation unless the faults have left too little of the cluster.
  enum class State : uint8_t { kBusy, kSettled, kStuck };
  State Poll();
  // The first finding that Poll is waiting for, unless it is `excused`.
  Finding Unsettled(std::string_view excused = {});

  bool cluster_was_lost() const { return disaster_ != nullptr; }
  uint64_t steps_taken() const { return host_.steps_taken; }
  Counters Count() const;
  // The names of the workloads that have taken an action.
  std::vector<std::string> Active() const;

 private:
  void OnRecovery(const std::string& text);

  WorkloadHost host_;
  const Narrator* const narrator_;
  std::vector<std::unique_ptr<ProgramWorkload>> workloads_;
  std::optional<EmbeddedMembers> embedded_;
  std::unique_ptr<Disaster> disaster_;
  std::optional<Instant> calm_since_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOAD_SET_H_
