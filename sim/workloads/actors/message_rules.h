// MessageRules follows the committed log with its own list of the messages that
// must be stored.
//   money_conserved    only a program's Send, a discard and an overwritten
//                      state change the sum of all balances and transfers
//   effect_once        no message takes effect twice
//   never_lost         a message stays until it is done, cancelled or
//                      discarded, and is delivered after the faults end
//   only_after_commit  only what a committed handler or Send has sent is stored
//                      or run
//   sender_order       no message overtakes an earlier one in its queue
//   cancel_is_final    a cancelled, replaced or discarded message is gone
//   never_early        no message is taken before its time
//   crashes_bounded    a message crashes at most four hosts in a row
//   parked_alone       only the interruption of a last run parks a message, and
//                      no host has two last runs
//   no_drift           retries do not change the time for which a message is
//   due memory_bounded     messages use at most half of the cluster's space
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_RULES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/fields.h"
#include "registry/protocol/command.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/actors/call_history.h"
#include "sim/workloads/actors/message_plans.h"

namespace raregistry::sim {

struct MessageCounts {
  uint64_t of_programs = 0;
  uint64_t of_actors = 0;
  uint64_t done = 0;
  uint64_t timers_done = 0;
  uint64_t timers_removed = 0;        // cancelled or replaced
  uint64_t taken_timers_removed = 0;  // likewise, during their delivery
  uint64_t failed = 0;
  uint64_t interrupted = 0;
  uint64_t crashes = 0;
  uint64_t parked = 0;
  uint64_t retried = 0;  // by the operator
  uint64_t discarded = 0;
  uint64_t saves_refused = 0;  // because a message was gone
  uint64_t restored = 0;
  uint64_t patches = 0;
  uint64_t last_runs = 0;
  uint64_t rescheduled = 0;
  uint64_t imported = 0;
  RAREGISTRY_FIELDS(of_programs, of_actors, done, timers_done, timers_removed,
                    taken_timers_removed, failed, interrupted, crashes, parked,
                    retried, discarded, saves_refused, restored, patches,
                    last_runs, rescheduled, imported)
};

class MessageRules {
 public:
  // `memory` is that of the largest member; 0 means no limit.
  MessageRules(const ClientContext* context, CallHistory* history,
               MessagePlans* plans, uint64_t memory)
      : context_(context), history_(history), plans_(plans), memory_(memory) {}

  // Call this after the first execution of each command, before RecordRules.
  void OnApply(const registry::Command& command,
               const registry::CommandReply& reply);
  void OnRecovery();
  // A program has the result of its Send.
  void OnSent(uint64_t number, registry::Error error);
  void OnHandler(const registry::ActorMessage& message);
  void OnCrash(const std::string& key, const registry::ActorMessage& message);

  // The messages in the committed state, with their recipients.
  std::vector<std::pair<std::string, registry::ActorMessage>> Stored() const;
  bool IsOfTake(registry::Revision token) const {
    return takes_.contains(token);
  }
  const MessageCounts& counts() const { return counts_; }

 private:
  struct Pending {
    std::string key;
    uint64_t number = 0;
    std::string queue = {};  // empty: it has its own
    std::string timer = {};
    registry::ClusterTime due = {};
    registry::ClusterTime scheduled = {};  // 0: unknown
    uint32_t crashes = 0;
    int interruptions = 0;  // as last seen in the state
    bool taken = false;     // likewise
  };

  void OnSave(const registry::SaveRecord& save, registry::Revision revision);
  void OnDone(registry::ActorMessageId id, const Pending& message);
  void OnOutgoing(const std::string& sender,
                  const registry::OutgoingMessage& out,
                  registry::ActorMessageId id);
  void OnResolve(const registry::ResolveMessages& resolve);
  void Add(registry::ActorMessageId id, Pending message, raft::Duration delay);
  void OnImport(const registry::ImportMessages& all,
                const registry::CommandReply& reply);
  void CompareWithState();
  void CheckSchedule(const registry::ActorMessage& message, Pending* known);
  int64_t CountMoney() const;
  template <typename F>
  void ForEachStored(const F& visit) const;
  void Fail(std::string_view checker, uint64_t number, const std::string& text);

  const ClientContext* const context_;
  CallHistory* const history_;
  MessagePlans* const plans_;
  const uint64_t memory_;
  std::map<registry::ActorMessageId, Pending> pending_;
  std::map<registry::ActorMessageId, uint64_t> cancelled_;  // their numbers
  std::set<uint64_t> committed_;  // ever, also in a lost cluster
  std::set<uint64_t> refused_;
  std::set<registry::Revision> takes_;
  registry::ClusterTime stamp_;
  int64_t money_ = 0;
  MessageCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_RULES_H_
