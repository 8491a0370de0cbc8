// Neighbor is the base class of the programs of the workloads `neighbors` and
// `incidents`. Each has its own account, and the default settings of the client
// library, except that its leases are usually much shorter than a run.
#ifndef RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_NEIGHBOR_H_
#define RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_NEIGHBOR_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/digest.h"
#include "registry/program/program_link.h"
#include "sim/clients/program_steps.h"
#include "sim/clients/simulated_client.h"
#include "sim/world/random.h"

namespace raregistry::sim {

inline constexpr char kSharedType[] = "orders";   // of actors
inline constexpr char kSharedNames[] = "shared";  // for names and records

inline std::string SecretOfNeighbor(const std::string& account) {
  return "rr_" + account;
}

// It starts once `ready` is set, and then has frequent turns until it rests.
class Neighbor : public SimulatedClient {
 public:
  Neighbor(ClientContext* context, Process process, std::string account,
           const bool* ready, registry::ActorsOptions actors = {})
      : context_(context),
        process_(process),
        account_(std::move(account)),
        draws_(context->seed, Stream::kOperation, process),
        self_(context->seed, process, context->scheduler, context->network),
        ready_(ready),
        actors_(actors) {}

  // Gives it a name and a lease, and makes it report to `registryctl top`. Its
  // turns are then rare, unless Work asks for them. Call this before Start.
  void RunAsProgram(std::string name, raft::Duration lease) {
    program_ = std::move(name);
    lease_ = lease;
    tick_max_us_ = 500'000;
  }
  Process process() const { return process_; }
  void Kill(int64_t down_us) {
    if (!self_.up()) return;
    self_.Die(/*power=*/false);
    down_until_ = context_->scheduler->now() + down_us;
    OnDeath();
    // After Rest, no tick would restart it.
    if (!ticks_) Start();
  }
  void Pause(int64_t length_us) { self_.Pause(length_us); }

  void Start() override {
    ticks_ = true;
    context_->scheduler->After(draws_.Between(1, tick_max_us_),
                               {SimEvent::Kind::kClient, process_});
  }
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override {
    if (event.kind != SimEvent::Kind::kClient) {
      if (self_.TakesTurn(event)) RunTurn();
    } else if (self_.up() ||
               (*ready_ && context_->scheduler->now() >= down_until_)) {
      if (!self_.up()) Connect();
      ticks_ = false;
      if (!rests_) Start();
      self_.Wake();
    } else {
      Start();
    }
  }
  void Rest() override { rests_ = true; }

 protected:
  virtual void Begin() = 0;
  virtual void OnDeath() {}
  // Runs in each turn, and returns when it needs the next one.
  virtual raft::Time Work(raft::Time now) = 0;
  virtual void OnEffect(registry::ProgramEffect effect) = 0;

  ClientContext* const context_;
  const Process process_;
  const std::string account_;
  Draws draws_;
  SimulatedProcess<registry::ProgramLink> self_;
  bool rests_ = false;

 private:
  void Connect() {
    registry::ProgramOptions options;
    options.actors = actors_;
    options.client = registry::WithLeaderCheck(
        {.endpoints = context_->endpoints,
         .nonce = "neighbor-program-" + std::to_string(process_),
         .seed = raft::Mix(context_->seed, process_)});
    options.client.session_ttl = lease_;
    options.actors.lease = std::min(options.actors.lease, lease_);
    if (!program_.empty()) {
      options.client.nonce += "-" + std::to_string(self_.life() + 1);
      options.client.identity = {.machine = "c" + std::to_string(process_),
                                 .program = program_};
      options.client.name = DisplayName(options.client.identity);
      options.actors.reports = true;
    }
    self_.Begin(options, [this](registry::ProgramEffect one) {
      OnEffect(std::move(one));
    });
    context_->network->SetSecret(process_, SecretOfNeighbor(account_));
    self_->SetObserver([this](const auto& event, const auto& effects) {
      RecordProgramStep(*context_, process_, self_.life(), event, effects);
    });
    Begin();
  }

  void RunTurn() {
    self_.BeginTurn();
    self_.EndTurn(Work(self_.now()));
  }

  const bool* const ready_;
  const registry::ActorsOptions actors_;
  std::string program_;
  raft::Duration lease_ = raft::Millis(2'000);
  int64_t tick_max_us_ = 20'000;
  bool ticks_ = false;  // a tick is scheduled
  Instant down_until_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_NEIGHBOR_H_
