// MessagePlans decides what each handler sends. A handler sends the same in all
// of its executions, so that MessageRules knows what its Save must contain.
//
// A message has a number like a call, and its request begins with that number.
// Each message except a timer transfers money from its sender to its recipient.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_PLANS_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_PLANS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "registry/protocol/messages.h"
#include "sim/workloads/actors/call_history.h"
#include "sim/world/random.h"

namespace raregistry::sim {

class MessagePlans {
 public:
  using Plan = std::vector<registry::OutgoingMessage>;

  MessagePlans(uint64_t seed, CallHistory* history)
      : seed_(seed), history_(history) {}

  // Returns a new message to the actor `key`.
  registry::OutgoingMessage Draw(const std::string& key, Draws* draws);
  // Returns what the actor `key` sends for a call or message. A handler whose
  // first execution is `quiet` sends nothing. With the cluster's time `now`, it
  // also uses the timer operations of cluster version 6.
  const Plan& Of(uint64_t number, const std::string& key, bool quiet,
                 registry::ClusterTime now = {});

  bool IsMessage(uint64_t number) const { return amounts_.contains(number); }
  int64_t AmountOf(uint64_t number) const;
  // The money that an actor with this state has received, minus what it sent.
  int64_t BalanceOf(const std::string& state) const;

 private:
  const uint64_t seed_;
  CallHistory* const history_;
  const bool poisons_ = Draws(seed_, ShapeKey::kPoisonMessages).Chance(300'000);
  std::map<uint64_t, Plan> plans_;
  std::map<uint64_t, int64_t> amounts_;  // of each message
  std::map<uint64_t, int64_t> spent_;    // by each handler
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_PLANS_H_
