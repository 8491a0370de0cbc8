// BackupRules: judges each backup that a client has finished, and keeps the
// files for a restore. Its rules:
//   backup_loads     the file loads as `registryd restore` loads it
//   backup_complete  it holds the committed state at its revision, and that
//                    revision covers all that was committed before the request
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_BACKUP_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_BACKUP_RULES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"
#include "sim/workloads/names/ledger.h"

namespace raregistry::sim {

// Loads the bytes of a backup file with the product's reader.
absl::StatusOr<registry::StateMachine> LoadBackup(const std::string& bytes);

class BackupRules {
 public:
  struct File {
    raft::Index revision;
    std::string bytes;
  };

  // Both outlive the rules.
  BackupRules(const Ledger* ledger, Violations* violations)
      : ledger_(ledger), violations_(violations) {}

  // `committed` was the commit index when the backup was requested. No write
  // beyond it can have been acknowledged by then.
  void OnFinished(raft::Index committed, std::string bytes);

  // The files that broke no rule, in the order in which they were finished.
  const std::vector<File>& files() const { return files_; }

 private:
  const Ledger* const ledger_;
  Violations* const violations_;
  std::vector<File> files_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_BACKUP_RULES_H_
