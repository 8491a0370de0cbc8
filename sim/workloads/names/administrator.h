// Administrator simulates an operator who interferes while programs use their
// names. With the same client as registryctl, it removes names, ends sessions,
// and drops a registry and creates it again with the other kind.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_ADMINISTRATOR_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_ADMINISTRATOR_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "registry/client/client_link.h"
#include "sim/clients/simulated_client.h"
#include "sim/world/random.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {

class Administrator : public SimulatedClient {
 public:
  // With `closes`, it has the secret of `admin` and revokes the programs'
  // permissions. It always keeps the permissions in `others`.
  Administrator(ClientContext* context, Process process, bool closes,
                std::vector<registry::Grant> others);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  // As its last action, it removes a name and permanently drops that registry.
  void Rest() override;

 private:
  void RunTurn();
  void Plan();
  void PlanRenewal(Draws* draws);
  void SendNextPlanned();

  ClientContext* const context_;
  const uint64_t seed_;
  const Process process_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  const bool closes_;
  const std::vector<registry::Grant> others_;
  SimulatedProcess<registry::ClientLink> self_;
  // The operations to send, each after the response to the previous one.
  std::deque<registry::Operation> planned_;
  uint64_t plans_ = 0;
  uint64_t last_call_ = 0;
  bool waits_ = false;  // for a response
  bool rests_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_ADMINISTRATOR_H_
