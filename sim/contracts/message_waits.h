// MessageWaits checks `messages_do_not_wait`. While no fault is recent, a
// durable message or timer that is due and first in its queue does not wait for
// 1 s beside an idle host that has its method. The pauses after a failure are
// part of the due time. The waits after a crash are exempt.
#ifndef RAREGISTRY_SIM_CONTRACTS_MESSAGE_WAITS_H_
#define RAREGISTRY_SIM_CONTRACTS_MESSAGE_WAITS_H_

#include <map>
#include <string>

#include "registry/state/state_machine.h"
#include "sim/contracts/host_table.h"

namespace raregistry::sim {

class MessageWaits {
 public:
  // The pointers outlive this object.
  MessageWaits(const Calm* calm, const HostTable* hosts, Violations* violations)
      : calm_(calm), hosts_(hosts), violations_(violations) {}

  // Call this regularly, with the committed state and the leader's time.
  void Examine(const registry::StateMachine& state, registry::ClusterTime time);

 private:
  using Waits = std::map<registry::ActorMessageId, Instant>;

  const HostTable::Host* IdleHostFor(const std::string& type,
                                     const std::string& method) const;
  void Judge(const std::string& type, const std::string& key,
             const registry::ActorMessage& message, const Waits& earlier);

  const Calm* const calm_;
  const HostTable* const hosts_;
  Violations* const violations_;
  Waits waits_;  // since when each message could have run
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_MESSAGE_WAITS_H_
