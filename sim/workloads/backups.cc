// The workload `backups`. A restore uses its files. The rules are in recovery/.
#include "registry/protocol/backup.h"
#include "sim/clients/program_workload.h"
#include "sim/workloads/recovery/backup_client.h"

namespace raregistry::sim {
namespace {

class BackupsWorkload : public ProgramWorkload {
 public:
  BackupsWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : rules_(&host->ledger, host->violations, &host->backups) {
    for (Process one = first; one < first + spec.Get("clients"); ++one) {
      host->Add(one, std::make_unique<BackupClient>(
                         host, one, &rules_, host->scenario.config.accounts));
    }
  }

 private:
  BackupRules rules_;
};

const bool kBackupsWorkload = RegisterWorkload(
    "backups",
    {
        .options = {{"clients", 1, registry::kBackupsMax, 1, 2}},
        .processes = [](auto&, auto& spec) { return spec.Get("clients"); },
        .sessions = WorkloadKind::Always(0U),
        .allows_format = WorkloadKind::Always(true),
        .make = MakeWorkload<BackupsWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim
