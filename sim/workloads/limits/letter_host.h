// LetterHost is a program that hosts both actor types of the workload
// `letters`. Its handlers take no time.
#ifndef RAREGISTRY_SIM_WORKLOADS_LIMITS_LETTER_HOST_H_
#define RAREGISTRY_SIM_WORKLOADS_LIMITS_LETTER_HOST_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "registry/actors/batch_execution.h"
#include "registry/program/program_link.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/limits/letters.h"

namespace raregistry::sim {

class LetterHost : public FaultyClient {
 public:
  LetterHost(ClientContext* context, Letters* letters, Process process);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Rest() override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;

 private:
  class Object;

  std::string Address() const;
  void Begin();
  void RunTurn();
  void OnEffect(registry::ProgramEffect effect);

  ClientContext* const context_;
  Letters* const letters_;
  const Process process_;
  SimulatedProcess<registry::ProgramLink> self_;
  std::vector<registry::RunBatch> batches_;  // for the next turn
  std::map<registry::ActivationId, std::unique_ptr<registry::ActorObject>>
      objects_;
  bool crashed_ = false;  // by a handler of this turn
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_LIMITS_LETTER_HOST_H_
