// BackupRules: judges each backup that a client has finished, and keeps the
// files for a restore. Its rules:
//   backup_loads     the file loads as `registryd restore` loads it
//   backup_complete  it holds the committed state at its revision, and that
//                    revision covers all that was committed before the request
#ifndef RAREGISTRY_SIM_WORKLOADS_RECOVERY_BACKUP_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_RECOVERY_BACKUP_RULES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"
#include "sim/clients/ledger.h"

namespace raregistry::sim {

class BackupRules {
 public:
  // The pointers outlive the rules. Each correct backup is added to `backups`.
  BackupRules(const Ledger* ledger, Violations* violations,
              std::vector<registry::StateMachine>* backups)
      : ledger_(ledger), violations_(violations), backups_(backups) {}

  // `committed` was the commit index when the backup was requested. No write
  // beyond it can have been acknowledged by then.
  void OnFinished(raft::Index committed, const std::string& bytes);

 private:
  const Ledger* const ledger_;
  Violations* const violations_;
  std::vector<registry::StateMachine>* const backups_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_RECOVERY_BACKUP_RULES_H_
