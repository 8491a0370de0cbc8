// Surveyor asks one node for its report over a new connection, as `registryctl
// top` does.
#ifndef RAREGISTRY_SIM_WORKLOADS_INCIDENTS_SURVEYOR_H_
#define RAREGISTRY_SIM_WORKLOADS_INCIDENTS_SURVEYOR_H_

#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "registry/client/client_link.h"
#include "registry/top/summary.h"
#include "sim/clients/simulated_client.h"
#include "sim/cluster/addresses.h"

namespace raregistry::sim {

class Surveyor : public SimulatedClient {
 public:
  Surveyor(ClientContext* context, Process process, uint32_t node)
      : self_(context->seed, process, context->scheduler, context->network),
        report_{.member = MemberAt(node)} {}

  void Ask() {
    report_.status.reset();
    Refresh();
  }
  // A second response only updates the counters.
  void Refresh() {
    registry::ClientOptions options;
    options.endpoints = {report_.member.client_address};
    options.open_session = false;
    options.learn_members = false;
    options.is_operator = true;
    options.name = "registryctl@desk";
    options.deadline = options.attempt_timeout = raft::Millis(2'000);
    options.dial_timeout = options.deadline;
    self_.Connect(options);
    self_->SetCompletion(
        [this](registry::CallId /*call*/, const registry::CallResult& result) {
          const auto* status = std::get_if<registry::StatusReply>(&result);
          if (!report_.status.has_value()) {
            report_.denied =
                registry::ErrorOf(result) == registry::Error::kPermissionDenied;
            if (status != nullptr) report_.status = *status;
          } else if (status != nullptr) {
            report_.UpdateCounters(*status);
          }
          waits_ = false;
        });
    waits_ = true;
    self_->Call(registry::CallId(1), registry::StatusRequest{.top = true});
    self_.Wake();
  }
  bool waits() const { return waits_; }
  bool has_found_leader() const {
    return report_.status && report_.status->role == raft::Role::kLeader;
  }
  const registry::MemberReport& report() const { return report_; }

  void Start() override { self_.Boot(); }
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override {
    if (!self_.TakesTurn(event)) return;
    self_.BeginTurn();
    self_->OnTurnEnd();
    waits_ ? self_.Sleep() : self_.Disconnect();
  }
  void Rest() override {}

 private:
  SimulatedProcess<registry::ClientLink> self_;
  registry::MemberReport report_;
  bool waits_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_INCIDENTS_SURVEYOR_H_
