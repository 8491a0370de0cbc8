// BackupClient: takes backups at random moments as `registryctl backup` does,
// each in a new process, from one node, with the Backup read and BackupFile.
// BackupRules judges the files. A backup may fail under faults, but:
//   backup_finishes  after the faults have ended, some node delivers a backup
#ifndef RAREGISTRY_SIM_WORKLOADS_RECOVERY_BACKUP_CLIENT_H_
#define RAREGISTRY_SIM_WORKLOADS_RECOVERY_BACKUP_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/fields.h"
#include "registry/client/client_link.h"
#include "registry/recovery/backup_file.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/recovery/backup_rules.h"

namespace raregistry::sim {

struct BackupCounts {
  uint64_t finished = 0;
  uint64_t overtaken = 0;  // Finished, although later writes were committed.
  uint64_t refused = 0;    // The first request failed.
  uint64_t broken = 0;     // The request for a later piece failed.

  RAREGISTRY_FIELDS(finished, overtaken, refused, broken)
};

class BackupClient : public FaultyClient {
 public:
  // `context` and `rules` outlive the client. With `accounts` it uses the
  // secret of `admin`.
  BackupClient(ClientContext* context, Process process, BackupRules* rules,
               bool accounts);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;
  // From now on the client tries until one more backup is finished.
  void Rest() override;
  Finding Unsettled() override;
  void Count(Counters* counters) const override;

 private:
  // One run of the command.
  struct Attempt {
    std::optional<registry::CallResult> response;
    uint64_t requests = 0;
    raft::Index committed;  // At the first request.
    std::optional<registry::BackupFile> file;
    std::string bytes;
  };

  void Begin();
  void RunTurn();
  void Request(const registry::Backup& request);
  // Returns false if the attempt is over.
  bool OnResponse(const registry::CallResult& response);
  void Fail(const std::string& why);
  void End(bool power);

  ClientContext* const context_;
  const Process process_;
  BackupRules* const rules_;
  const bool accounts_;
  SimulatedProcess<registry::ClientLink> self_;
  std::unique_ptr<Attempt> attempt_;
  uint64_t steps_ = 0;
  uint64_t attempts_ = 0;  // They go to the nodes in turn.
  bool rests_ = false;
  bool settled_ = false;
  std::string last_failure_;
  BackupCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_RECOVERY_BACKUP_CLIENT_H_
