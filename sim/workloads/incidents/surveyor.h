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
#include "sim/world/turns.h"

namespace raregistry::sim {

class Surveyor : public SimulatedClient {
 public:
  Surveyor(ClientContext* context, Process process, uint32_t node)
      : context_(context),
        process_(process),
        turns_(context->seed, process, context->scheduler,
               NodeClock(Instant(), 0, 0)),
        report_{.member = MemberAt(node)} {}

  void Ask() {
    registry::ClientOptions options;
    options.endpoints = {report_.member.client_address};
    options.open_session = false;
    options.learn_members = false;
    options.is_operator = true;
    options.name = "registryctl@desk";
    options.deadline = options.attempt_timeout = raft::Millis(2'000);
    options.dial_timeout = options.deadline;
    link_ = std::make_unique<registry::ClientLink>(
        options, context_->network->transport(process_), turns_.Read());
    link_->SetCompletion(
        [this](registry::CallId /*call*/, const registry::CallResult& result) {
          const auto* status = std::get_if<registry::StatusReply>(&result);
          if (status != nullptr) report_.status = *status;
          report_.denied =
              registry::ErrorOf(result) == registry::Error::kPermissionDenied;
          waits_ = false;
        });
    report_.status.reset();
    waits_ = true;
    link_->Call(registry::CallId(1), registry::StatusRequest{.top = true});
    turns_.Request();
  }
  bool waits() const { return waits_; }
  const registry::MemberReport& report() const { return report_; }

  void Start() override {
    turns_.NewLife();
    context_->network->StartProcess(process_);
  }
  void OnNetworkInput(NetworkInput input) override {
    if (link_ == nullptr) return;
    inbox_.push_back(std::move(input));
    turns_.Request();
  }
  void OnEvent(const SimEvent& event) override {
    if (!turns_.OnEvent(event) || link_ == nullptr) return;
    link_->OnTime(turns_.Read());
    for (const NetworkInput& input : std::exchange(inbox_, {})) {
      Dispatch(input, link_.get());
    }
    link_->OnTurnEnd();
    waits_ ? turns_.SetDeadline(link_->NextDeadline()) : link_.reset();
  }
  void Rest() override {}

 private:
  ClientContext* const context_;
  const Process process_;
  Turns turns_;
  registry::MemberReport report_;
  std::unique_ptr<registry::ClientLink> link_;
  std::vector<NetworkInput> inbox_;
  bool waits_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_INCIDENTS_SURVEYOR_H_
