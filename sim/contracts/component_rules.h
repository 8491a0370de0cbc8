// ComponentRules attaches the rules of this directory to every client and
// program of a run. It checks these rules of a program itself:
//   host_bookkeeping  A host's queues, heaps and counts equal rebuilt ones.
//   program_bounds    Its queues and saves stay within their limits, and it
//                     runs no request that has arrived while too many replies
//                     wait for the caller.
//   hosts_begin_work  Between two turns, no call, save or delivery waits in a
//                     host that could begin it.
//   exact_bytes       See own_streams.h.
#ifndef RAREGISTRY_SIM_CONTRACTS_COMPONENT_RULES_H_
#define RAREGISTRY_SIM_CONTRACTS_COMPONENT_RULES_H_

#include <map>
#include <memory>

#include "sim/contracts/call_service.h"
#include "sim/contracts/client_contract.h"
#include "sim/contracts/message_waits.h"
#include "sim/world/process_witness.h"

namespace raregistry::sim {

class ComponentRules : public ProcessWitness {
 public:
  ComponentRules(const Calm& calm, Violations* violations);
  ~ComponentRules() override;

  void OnConnect(Process process, raft::Time now,
                 const registry::ClientOptions& options,
                 registry::ClientLink* link) override;
  void OnConnect(Process process, raft::Time now,
                 const registry::ProgramOptions& options,
                 registry::ProgramLink* link) override;
  void OnDisconnect(Process process) override;
  void OnPause(Instant until) override { calm_.Disturb(until); }

  Calm& calm() { return calm_; }
  // Call this regularly after Calm::Begin. `time` is the cluster's.
  void Examine(const registry::StateMachine& state, registry::ClusterTime time);

 private:
  class ProgramRules;

  Calm calm_;
  Violations* const violations_;
  HostTable hosts_{&calm_};
  CallService calls_{&calm_, &hosts_, violations_};
  MessageWaits messages_{&calm_, &hosts_, violations_};
  std::map<Process, std::unique_ptr<ClientContract>> clients_;
  std::map<Process, std::unique_ptr<ProgramRules>> programs_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_COMPONENT_RULES_H_
