// CallService judges the calls between programs that no fault touches.
//   untouched_calls_succeed  Such a call reaches its handler, and gets the
//                            reply. Drains and orderly exits are no faults.
//   calls_do_not_wait        It does not wait for 1 s while its actor has no
//                            batch and the hosts have a free thread.
// A call to an actor is excused if no host with room has its method, if the
// actor cannot start, if its caller has no free slot, or if the open calls
// would keep one host's threads or its own actor busy for half of its timeout.
#ifndef RAREGISTRY_SIM_CONTRACTS_CALL_SERVICE_H_
#define RAREGISTRY_SIM_CONTRACTS_CALL_SERVICE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "sim/contracts/host_table.h"

namespace raregistry::sim {

class CallService {
 public:
  // The pointers outlive this object.
  CallService(const Calm* calm, const HostTable* hosts, Violations* violations)
      : calm_(calm), hosts_(hosts), violations_(violations) {}

  void OnStart(Process caller, const registry::StartMessage& start,
               raft::Time now, uint32_t slots);
  void OnDone(Process caller, const registry::MessageDone& done);
  // A program that exits gives up its own calls.
  void OnExit(Process caller);
  // Call this regularly, and whenever the hosts can serve less than before.
  void Examine();

 private:
  struct Call {
    std::string registry;
    std::string key;
    std::optional<std::string> method;  // of an actor
    Instant began;
    int64_t timeout_us = 0;
    uint32_t slots = 0;  // of its caller, for each type
    bool relayed = false;
    bool excused = false;
    Instant idle_since = began;
  };
  // A host that was overloaded keeps refusing early for some seconds.
  struct Peak {
    int64_t needed_us = 0;
    Instant at;
  };

  bool StaysOnOldHost(const Call& call) const;
  bool ExpiredInSecondMove(const Call& call) const;
  bool HasFailed(const Call& call, const registry::MessageDone& done) const;
  bool IsJudged(const Call& call) const;
  // Returns a host that could serve the call, or nullptr.
  const HostTable::Host* HostFor(const Call& call) const;
  void ExamineType(const std::string& type);
  void Fail(const char* rule, Process caller, const Call& call,
            const std::string& text);

  const Calm* const calm_;
  const HostTable* const hosts_;
  Violations* const violations_;
  std::map<std::pair<Process, registry::MessageId>, Call> calls_;
  std::map<std::string, Peak> peaks_;  // by type
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_CALL_SERVICE_H_
