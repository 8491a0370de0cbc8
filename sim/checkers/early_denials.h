// Checks that a leader keeps an account's denied commands out of the Raft log,
// and that it denies no command that the state machine might not deny.
#ifndef RAREGISTRY_SIM_CHECKERS_EARLY_DENIALS_H_
#define RAREGISTRY_SIM_CHECKERS_EARLY_DENIALS_H_

#include <cstdint>
#include <set>
#include <string>

#include "registry/node/node.h"
#include "sim/checkers/log/violation.h"
#include "sim/checkers/logged_entries.h"

namespace raregistry::sim {

// What a leader knew about an account's command, and what it decided.
struct CommandVerdict {
  enum class Need : uint8_t {
    kMet,      // in the account's own session
    kMissing,  // a grant, in the account's own session
    kUnknown,  // it depends on a session's owner
  };
  bool denied = false;  // otherwise it was accepted for the log
  Need need = Need::kUnknown;
  bool has_reply = false;
  bool change_pending = false;
};

// Returns the violation, or an empty string.
std::string WhyWrongVerdict(const CommandVerdict& verdict);

class EarlyDenials {
 public:
  // Returns the violation, or an empty string. `violations` only counts the
  // judgments.
  std::string OnStep(uint32_t node, const registry::Node& stepped,
                     const registry::Event& event,
                     const registry::Effects& effects,
                     const LoggedEntries& logged, Violations* violations);

 private:
  // The nodes that have accepted a change of accounts in their current turn.
  std::set<uint32_t> changing_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_EARLY_DENIALS_H_
