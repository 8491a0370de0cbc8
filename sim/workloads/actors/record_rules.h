// RecordRules checks how the state machine applies each committed Save.
//   save_is_fenced         its session holds the name with its token, or the
//                          token is 0 and the name is free
//   save_is_permitted      token 0 needs the `admin` permission
//   obsolete_is_refused    the sequence in a slot never falls
//   receipts_bounded       there is one receipt for each used slot of an open
//                          session, and no other
//   digest_covers_records  different records or messages give different digests
//   memory_is_counted      a larger record or message counts as more memory
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_RECORD_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_RECORD_RULES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "raft/base/fields.h"
#include "registry/protocol/command.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/actors/call_history.h"

namespace raregistry::sim {

struct SaveCounts {
  uint64_t committed = 0;
  uint64_t of_several_calls = 0;
  uint64_t with_token_0 = 0;
  uint64_t deleting = 0;
  uint64_t fenced = 0;
  uint64_t duplicate = 0;
  uint64_t obsolete = 0;
  uint64_t of_ended_callers = 0;
  RAREGISTRY_FIELDS(committed, of_several_calls, with_token_0, deleting, fenced,
                    duplicate, obsolete, of_ended_callers)
};

// Whether RecordUndo has sent `save`, which `state` has just accepted.
bool IsRestore(const registry::StateMachine& state,
               const registry::SaveRecord& save);

class RecordRules {
 public:
  // Passes each accepted Save on to `history`. Callers have `slots` slots.
  RecordRules(const ClientContext* context, CallHistory* history,
              uint32_t slots)
      : context_(context), history_(history), slots_(slots) {}

  // Call this after the first execution of each command.
  void OnApply(const registry::Command& command,
               const registry::CommandReply& reply);

  const SaveCounts& counts() const { return counts_; }

 private:
  void OnAccepted(const registry::Command& command,
                  const registry::SaveRecord& save);
  void OnRefused(const registry::CommandReply& reply);
  void CheckAccounting(const registry::Command& command, bool of_message);
  void Fail(std::string_view checker, const registry::Command& command,
            const std::string& text);

  const ClientContext* const context_;
  CallHistory* const history_;
  const uint32_t slots_;
  std::map<registry::SessionId, std::map<uint32_t, registry::Sequence>>
      receipts_;
  SaveCounts counts_;
  std::map<registry::SessionId, registry::Revision> opened_by_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_RECORD_RULES_H_
