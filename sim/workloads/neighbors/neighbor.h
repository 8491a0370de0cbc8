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
#include "sim/world/turns.h"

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
        turns_(context->seed, process, context->scheduler,
               NodeClock(Instant(), 0, 0)),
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
    if (link_ == nullptr) return;
    context_->network->KillProcess(process_);
    link_.reset();
    inbox_.clear();
    turns_.Die();
    down_until_ = context_->scheduler->now() + down_us;
    OnDeath();
    // After Rest, no tick would restart it.
    if (!ticks_) Start();
  }
  void Pause(int64_t length_us) {
    turns_.Pause(context_->scheduler->now() + length_us);
  }

  void Start() override {
    ticks_ = true;
    context_->scheduler->After(draws_.Between(1, tick_max_us_),
                               {SimEvent::Kind::kClient, process_});
  }
  void OnNetworkInput(NetworkInput input) override {
    if (link_ == nullptr) return;
    inbox_.push_back(std::move(input));
    turns_.Request();
  }
  void OnEvent(const SimEvent& event) override {
    if (event.kind != SimEvent::Kind::kClient) {
      if (turns_.OnEvent(event)) RunTurn();
    } else if (link_ != nullptr ||
               (*ready_ && context_->scheduler->now() >= down_until_)) {
      if (link_ == nullptr) Connect();
      ticks_ = false;
      if (!rests_) Start();
      turns_.Request();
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
  Turns turns_;
  std::unique_ptr<registry::ProgramLink> link_;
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
    ++life_;
    if (!program_.empty()) {
      options.client.nonce += "-" + std::to_string(life_);
      options.client.identity = {.machine = "c" + std::to_string(process_),
                                 .program = program_};
      options.client.name = DisplayName(options.client.identity);
      options.actors.reports = true;
    }
    turns_.NewLife();
    context_->network->StartProcess(process_);
    context_->network->SetSecret(process_, SecretOfNeighbor(account_));
    link_ = std::make_unique<registry::ProgramLink>(
        options, context_->network->transport(process_), turns_.Read(),
        [this](registry::ProgramEffect one) { OnEffect(std::move(one)); });
    link_->SetObserver([this](const auto& event, const auto& effects) {
      RecordProgramStep(*context_, process_, life_, event, effects);
    });
    Begin();
  }

  void RunTurn() {
    const raft::Time now = turns_.Read();
    link_->OnTime(now);
    for (const NetworkInput& input : std::exchange(inbox_, {})) {
      Dispatch(input, link_.get());
    }
    const raft::Time next = Work(now);
    link_->OnTurnEnd();
    turns_.SetDeadline(std::min(next, link_->NextDeadline()));
  }

  const bool* const ready_;
  const registry::ActorsOptions actors_;
  std::string program_;
  raft::Duration lease_ = raft::Millis(2'000);
  int64_t tick_max_us_ = 20'000;
  bool ticks_ = false;  // a tick is scheduled
  uint64_t life_ = 0;
  Instant down_until_;
  std::vector<NetworkInput> inbox_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_NEIGHBOR_H_
