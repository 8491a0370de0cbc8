// A ProgramWorkload is a group of simulated clients with their rules.
// WorkloadHost is the part of the simulated world that it can use.
#ifndef RAREGISTRY_SIM_CLIENTS_PROGRAM_WORKLOAD_H_
#define RAREGISTRY_SIM_CLIENTS_PROGRAM_WORKLOAD_H_

#include <map>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "sim/clients/client_faults.h"
#include "sim/clients/ledger.h"
#include "sim/clients/simulated_client.h"
#include "sim/cluster/cluster.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {

class WorkloadHost : public ClientContext {
 public:
  WorkloadHost(ClientContext context, const Scenario* its_scenario,
               Cluster* its_cluster, const ClusterChecker* its_checker)
      : ClientContext(std::move(context)),
        scenario(*its_scenario),
        cluster(its_cluster),
        checker(its_checker) {}

  // Runs `client` as `process`. A FaultyClient gets the faults of ClientFaults
  // unless it is `spared`, and an EmbeddingProgram may get a node.
  template <typename T>
  T* Add(Process process, std::unique_ptr<T> client, bool spared = false) {
    T* const added = client.get();
    if constexpr (std::is_base_of_v<FaultyClient, T>) {
      if (!spared) faults.Add(process, added);
    }
    if constexpr (std::is_base_of_v<EmbeddingProgram, T>) {
      programs.push_back(added);
    }
    clients[process] = std::move(client);
    return added;
  }

  const Scenario& scenario;
  Cluster* const cluster;
  const ClusterChecker* const checker;
  Ledger ledger{scheduler, state};
  ClientFaults faults{this};
  std::map<Process, std::unique_ptr<SimulatedClient>> clients;
  std::vector<EmbeddingProgram*> programs;
  std::vector<registry::StateMachine> backups;  // The oldest is first.
};

// The constructor of a workload adds its clients to the host.
class ProgramWorkload : public ApplyWitness {
 public:
  // Receives each committed entry, after the host's `state()` has applied it.
  void OnApply(const raft::Entry& /*entry*/,
               const std::optional<registry::Command>& /*command*/,
               const registry::CommandReply& /*reply*/) override {}
  // A recovery has replaced `state()`. It can lack committed writes, and can
  // have writes that were never committed. Only permanent sessions remain.
  virtual void OnRecovery() {}
  // Called after each turn of a client of any workload.
  virtual void OnClientTurn() {}
  // As in SimulatedClient.
  virtual Finding Unsettled() { return {}; }
  virtual void Count(Counters* /*counters*/) const {}
  // Extends the time for which Unsettled is polled.
  virtual int64_t extra_patience_us() const { return 0; }
  // Whether its clients cause no faults, apart from killing or pausing
  // programs.
  virtual bool HasNoFaults() const { return false; }
  // Asked when the time for Unsettled is over: is the cluster right to make no
  // progress?
  virtual bool ExcusesStall() { return false; }
};

// For WorkloadKind::make.
template <typename T>
std::unique_ptr<ProgramWorkload> MakeWorkload(WorkloadHost* host,
                                              const WorkloadSpec& spec,
                                              Process first) {
  return std::make_unique<T>(host, spec, first);
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_PROGRAM_WORKLOAD_H_
