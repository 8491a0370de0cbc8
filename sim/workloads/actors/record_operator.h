// RecordOperator simulates an operator who interferes with running actors. It
// removes their names, writes their records with token 0, fills the cluster's
// memory, revokes permissions, and ends the sessions of living programs. It
// also retries and discards messages.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_RECORD_OPERATOR_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_RECORD_OPERATOR_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "registry/client/client_link.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/actors/hosting_context.h"
#include "sim/world/random.h"

namespace raregistry::sim {

class RecordOperator : public SimulatedClient {
 public:
  RecordOperator(HostingContext* context, Process process);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Rest() override { rests_ = true; }
  // Undoes whatever would keep calls from succeeding.
  Finding Unsettled() override;

 private:
  void Connect();
  void Authenticate();
  void RunTurn();
  void Plan(Draws* draws);
  void PlanOverwrite(uint64_t number, Draws* draws);
  void HideFromPrograms(Draws* draws);
  void DelayResponses(bool delay);
  void PlanBallast();
  void PlanResolve(Draws* draws);
  void PlanImport(Draws* draws);
  Finding UndeliveredMessages();
  // Returns false if there is nothing to undo.
  bool PlanRepair();

  HostingContext* const context_;
  ClientContext* const world_;
  const Process process_;
  SimulatedProcess<registry::ClientLink> self_;
  // Each operation is sent after the response to the previous operation.
  std::deque<registry::Operation> planned_;
  uint64_t steps_ = 0;
  uint64_t last_call_ = 0;
  bool authenticated_ = false;
  bool waits_ = false;
  bool rests_ = false;
  bool resolves_ = false;  // with the outstanding command
  bool denied_ = false;    // the last Resolve
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_RECORD_OPERATOR_H_
