// RequestProgram is a ready-made client for a workload that sends requests to
// the cluster. It crashes, pauses and restarts, and its calls appear on the
// page.
#ifndef RAREGISTRY_SIM_CLIENTS_REQUEST_PROGRAM_H_
#define RAREGISTRY_SIM_CLIENTS_REQUEST_PROGRAM_H_

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "registry/client/client_link.h"
#include "sim/clients/simulated_client.h"
#include "sim/world/random.h"

namespace raregistry::sim {

class RequestProgram : public EmbeddingProgram {
 public:
  using Done = std::function<void(const registry::CallResult&)>;

  // `act` runs about every 60 ms, as a step that the shrinker can remove. Each
  // life has its own session, which is permanent if `lease` is 0.
  RequestProgram(ClientContext* context, Process process, raft::Duration lease,
                 std::function<void(Draws*)> act, bool open_session = true);

  // Neither sends the request nor calls `done` after the program has died.
  void Call(registry::CallBody body, Done done);
  bool idle() const { return up() && calls_.empty(); }
  // Only while the program is up.
  registry::SessionId session() const { return self_->client().session(); }

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Rest() override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;
  bool up() const override { return self_.up(); }
  void Restart() override;

 private:
  void RunTurn();

  ClientContext* const context_;
  const Process process_;
  const raft::Duration lease_;
  const std::function<void(Draws*)> act_;
  const bool open_session_;
  SimulatedProcess<registry::ClientLink> self_;
  std::map<registry::CallId, registry::CallBody> unsent_;
  std::map<registry::CallId, Done> calls_;
  registry::CallId last_call_;
  uint64_t steps_ = 0;
  bool rests_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_REQUEST_PROGRAM_H_
