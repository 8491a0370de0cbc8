// HostingProgram is a simulated program that hosts and calls actors through the
// production ProgramLink. It also saves checkpoints under a lock.
//   answer_in_time  each call has one result by its deadline, and an exit ends
//                   by its deadline
//   same_founding   no handler runs a call that began before a recovery
//   probes_end      the leader check closes its links soon after their last use
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_HOSTING_PROGRAM_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_HOSTING_PROGRAM_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "raft/base/fields.h"
#include "registry/program/program_link.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/actors/handler_threads.h"
#include "sim/workloads/actors/hosting_context.h"
#include "sim/workloads/actors/subscribers.h"
#include "sim/world/random.h"

namespace raregistry::sim {

struct HostingProgramCounts {
  uint64_t drains = 0;
  uint64_t exits = 0;
  uint64_t kills = 0;
  uint64_t unreachable = 0;
  uint64_t clock_faults = 0;
  uint64_t refused_for_memory = 0;
  uint64_t refused_for_permission = 0;
  uint64_t joint_confirmations = 0;
  RAREGISTRY_FIELDS(drains, exits, kills, unreachable, clock_faults,
                    refused_for_memory, refused_for_permission,
                    joint_confirmations)
};

struct LeaderCheckCounts {
  uint64_t answered = 0;
  uint64_t followed = 0;
  RAREGISTRY_FIELDS(answered, followed)
};

class HostingProgram : public EmbeddingProgram {
 public:
  HostingProgram(HostingContext* context, Process process);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Rest() override;
  void Calm() override;
  void Count(Counters* counters) const override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;
  bool up() const override { return self_.up(); }
  void Restart() override {
    if (!up()) Begin();
  }
  void OnRecovery();

  // Sends a call as a node does for an HTTP client. The program must be up. If
  // it dies, the outcome is unknown.
  using Relayed = std::function<void(registry::Error, const std::string&)>;
  void Relay(registry::StartMessage call, Relayed done);

  // The following methods are for FinalChecks.

  // Calls every actor once.
  void Probe(const char* method);
  // Returns why the program is not hosting or still has calls, or "".
  std::string WhyBusy() const;
  // Describes a call that has failed since the last Probe, or is empty.
  const std::string& failure() const { return run_.failure; }
  // Drains the durable type, and hosts it again when `drained` is false.
  void SetDrained(bool drained);
  // Returns why a subscriber lacks the current response, or "".
  std::string WhyBehind() const;
  void UnsubscribeAll();
  // Whether the program has a subscription, or holds a poll of one.
  bool HasSubscriptionState() const;
  bool can_be_full() const { return run_.hosts[0].limited; }

 private:
  struct Host {
    registry::ActorHostId id;
    registry::ActorHostState state = registry::ActorHostState::kDrained;
    bool wanted = true;
    bool limited = false;
  };
  // The state of one run, from the program's start to its exit.
  struct Run {
    std::unique_ptr<HandlerThreads> threads;
    std::unique_ptr<Subscribers> subscribers;  // may be null
    bool unsubscribe_due = false;
    std::array<Host, 2> hosts;  // of the durable and the volatile type
    std::map<uint64_t, raft::Time> deadlines;  // of the open calls
    std::vector<registry::StartMessage> to_relay;
    std::map<registry::MessageId, Relayed> relayed;
    uint64_t last_id = 0;
    std::optional<registry::HeldId> lock;
    registry::Revision lock_token;  // is kept after the lock is lost
    std::optional<raft::Time> exit_by;
    raft::Time last_turn;
    bool leaves = false;
    bool unreachable = false;  // its advertised address refuses connections
    bool action_due = false;
    uint64_t step = 0;  // the number of the last enabled step
    // A step's fault follows its action, so that it hits calls in flight.
    uint64_t turns_until_fault = 0;
    const char* probe_due = nullptr;
    std::string failure;
    std::set<registry::LinkId> probes;  // the links that only ask who leads
    raft::Time probed_at;               // the last use of any of them
  };

  std::string Name() const;
  std::string Address() const;
  void Begin();
  void RunTurn();
  void CheckDeadlines(raft::Time now);
  void Observe(const registry::ProgramEvent& event,
               const registry::ProgramEffects& effects);
  void CountLeaderChecks(const registry::ProgramEvent& event,
                         const registry::ProgramEffects& effects);
  void OnEffect(registry::ProgramEffect effect);
  void OnDone(const registry::MessageDone& done);
  void CheckFounding(const registry::RunBatch& batch) const;
  void OnHostChanged(const registry::ActorHostChanged& changed);
  void OnResult(uint64_t call, registry::Error error, const std::string& text);
  void Die(bool power, int64_t down_us);
  void Late(const std::string& text);

  // hosting_program_actions.cc: the program's random choices.
  registry::ProgramOptions DrawOptions(Draws* draws) const;
  void UpdateHosts();
  void Act();
  void CallSeveral(Draws* draws);
  uint64_t Call(const char* type, uint64_t key, const char* method,
                raft::Duration timeout);
  void SendSeveral(Draws* draws);
  void UseLock(Draws* draws);
  void WriteSettings();
  void InjectFault();
  void BreakClock(Draws* draws);

  HostingContext* const context_;
  ClientContext* const world_;
  const Process process_;
  SimulatedProcess<registry::ProgramLink> self_;
  Run run_;
  uint64_t actions_ = 0;
  uint64_t nested_calls_ = 0;
  bool has_account_ = false;
  bool calm_ = false;
  bool rests_ = false;
  HostingProgramCounts counts_;
  LeaderCheckCounts leader_checks_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_HOSTING_PROGRAM_H_
