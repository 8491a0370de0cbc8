// CallRules records what happened to each message between simulated programs,
// and checks these rules, listed by the checker name in a violation:
//   at_most_once    no message begins twice
//   not_begun       a message reported as not begun never begins
//   right_reply     a reply belongs to its message
//   in_order        one program's messages to one name begin in order
//   newest_begins   no holder begins a message after a later holder has
//   runs_alone      no holder begins a message while another holder is
//                   running one under a valid lease
//   found_if_there  "no server" is reported only if the name was free at
//                   some moment during the call
//   answer_in_time  each message has a result by its deadline
//   brings_out      messages sent before a program exits are delivered
//   program_bounds  no message begins while too many replies wait for its
//                   caller
// A server whose name an operator removed may overlap with its successor until
// it notices, so the order of those two is not checked.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_CALL_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_CALL_RULES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "raft/base/fields.h"
#include "registry/calls/calls.h"
#include "sim/checkers/log/violation.h"
#include "sim/clients/ledger.h"
#include "sim/workloads/names/server_rules.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

struct CallEffectsSeen {
  uint64_t replied = 0;
  uint64_t not_found = 0;
  uint64_t unavailable = 0;
  uint64_t unknown = 0;
  uint64_t unknown_done = 0;  // of them, those that a server ran
  uint64_t begun = 0;
  uint64_t refused = 0;      // by a process that takes no more
  uint64_t brought_out = 0;  // by a program that ended
  RAREGISTRY_FIELDS(replied, not_found, unavailable, unknown, unknown_done,
                    begun, refused, brought_out)
};

class CallRules {
 public:
  CallRules(const Scheduler* scheduler, const Ledger* ledger,
            Violations* violations)
      : scheduler_(scheduler),
        ledger_(ledger),
        violations_(violations),
        servers_(ledger, violations) {}

  // Returns the text of the new message. `life` numbers the caller's run.
  std::string Start(Process caller, uint64_t life, const std::string& key);
  // The server's program has received the message.
  void Receive(const std::string& text) {
    messages_.at(std::stoull(text)).received = true;
  }
  // A holder of the name begins the message. Returns its reply.
  std::string Begin(const std::string& text, Process server,
                    registry::Revision token);
  void CheckReplies(bool over_limit, const std::string& text);
  // The message with this reply has finished. `held` means that the lease was
  // still valid.
  void End(const std::string& text, bool held);
  void Refuse() { ++seen_.refused; }
  // The caller has received the result.
  void Done(const std::string& text, registry::Error error,
            const std::string& reply);
  // The caller's exiting program has learned that the message was delivered.
  void Arrived(const std::string& text);

  const CallEffectsSeen& seen() const { return seen_; }
  ServerRules& servers() { return servers_; }
  const ServerRules& servers() const { return servers_; }

 private:
  struct Message {
    std::string key;
    std::string begun;  // its reply; empty if it has not begun
    bool received = false;
    registry::Revision token;
    registry::Error told = registry::Error::kOk;
    Process caller = 0;
    uint64_t life = 0;
    Instant asked;
  };

  void Judged(std::string_view checker) const;
  void Wrong(const std::string& checker, const std::string& text);

  const Scheduler* const scheduler_;
  const Ledger* const ledger_;
  Violations* const violations_;
  ServerRules servers_;
  std::vector<Message> messages_;
  // The newest message that was begun, by caller, life and name.
  std::map<std::tuple<Process, uint64_t, std::string>, uint64_t> newest_;
  std::map<std::string, registry::Revision> tokens_;  // that began, by name
  CallEffectsSeen seen_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_CALL_RULES_H_
