// DerivedState compares what a node has derived from its Raft log and its state
// with the same information, rebuilt from the committed entries. Clients notice
// such an error only after a second rare event, such as that node's election.
// FIELDS.md lists which fields are compared, and why the others are not.
#ifndef RAREGISTRY_SIM_CHECKERS_DERIVED_STATE_H_
#define RAREGISTRY_SIM_CHECKERS_DERIVED_STATE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "raft/io/membership.h"
#include "raft/io/message.h"
#include "registry/node/node.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"
#include "sim/checkers/logged_entries.h"

namespace raregistry::sim {

// The functions that return a string return the violation, or an empty string.
class DerivedState {
 public:
  // `violations` only counts the judgments.
  DerivedState(uint32_t nodes, Violations* violations,
               const LoggedEntries* logged);
  ~DerivedState();

  // Starts from a recovered state instead of the empty state.
  void StartFrom(registry::StateMachine state);
  // Sets the members that are in force until an entry names others. Call this
  // before the first entry is committed.
  void SetInitialMembers(const raft::Membership& members);
  // Call this for each committed entry, in order.
  void OnCommitted(const raft::Entry& entry);

  std::string OnBoot(uint32_t node, const registry::Node& booted);
  // Checks Raft after an install, a truncation, a membership change or a new
  // snapshot.
  std::string OnMoved(uint32_t node, const registry::Node& moved);
  // Puts the clients' questions to the node, as soon as it has caught up after
  // a boot, an install or a truncation, and at intervals otherwise.
  std::string OnTurnEnd(uint32_t node, const registry::Node& stepped);

 private:
  struct Records;

  std::unique_ptr<Records> records_;
  Violations* const violations_;
  const LoggedEntries* const logged_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_DERIVED_STATE_H_
