// Disaster simulates the loss of all members at once, and an operator who
// follows one of the procedures in docs/recovery.md. It checks these rules:
//   tokens_rise  a recovered cluster starts above all earlier indexes
//   recovers     the operator finishes the recovery
//   gives_up     a member stops if its cluster was recovered without it
//   copy_stops   a node on a copied disk stops, and the original does not
//   one_restore  of the nodes that restore one backup, exactly one serves
//   records_kept the new cluster has the records of its disk or backup
//   leases_end   it has no session with a lease
#ifndef RAREGISTRY_SIM_WORKLOADS_RECOVERY_DISASTER_H_
#define RAREGISTRY_SIM_WORKLOADS_RECOVERY_DISASTER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "raft/base/fields.h"
#include "registry/recovery/survivor.h"
#include "sim/clients/program_workload.h"
#include "sim/clients/request_program.h"

namespace raregistry::sim {

struct RecoveryCounts {
  uint64_t from_a_disk = 0;
  uint64_t by_format = 0;
  uint64_t from_a_file = 0;        // A backup was restored.
  uint64_t from_a_restored = 0;    // It was a backup of a restored cluster.
  uint64_t with_a_long_lease = 0;  // The product's rule made the wait longer.

  RAREGISTRY_FIELDS(from_a_disk, by_format, from_a_file, from_a_restored,
                    with_a_long_lease)
};

class Disaster {
 public:
  // Lower phase numbers belong to the world itself.
  static constexpr uint64_t kFirstPhase = 100;

  // Ends the cluster. `on_recovery` is called whenever a new cluster has
  // replaced the committed state, with a description.
  Disaster(WorkloadHost* host, const LoseCluster& fault,
           std::function<void(const std::string&)> on_recovery);
  void OnPhase(uint64_t phase);

  // No disk is left that can be read.
  bool hopeless() const { return hopeless_; }
  // The checker name and description of what has yet to happen; empty if
  // nothing.
  Finding Unfinished() const;
  // The sum of all waits for leases, including the current one.
  int64_t waited_us() const { return waited_us_; }
  const RecoveryCounts& counts() const { return counts_; }

 private:
  void After(int64_t us, uint64_t phase);
  // Chooses the disk or the backup, and waits for the leases before `phase`.
  void Prepare(uint64_t phase);
  void ChooseBackup(Draws* draws);
  // Whether the operator still waits for a backup of the restored cluster.
  bool AwaitsBackup();
  void Recover(Draws* draws);
  void BringOthersBack();
  void RestoreEverywhere(Draws* draws);
  void StartRestored();
  void FormatAll();
  void StartJoiners();
  void AddNextJoiner();
  // The readable disk of the highest rank, or of the lowest.
  std::optional<uint32_t> ChooseDisk(bool highest) const;
  absl::StatusOr<registry::Survivor> Read(uint32_t node) const;
  registry::NewCluster NewClusterAt(uint32_t node) const;
  void RestoreOn(uint32_t node);
  // The checkers follow the cluster that begins on this node's disk.
  void BeginFrom(uint32_t node);

  WorkloadHost* const host_;
  Cluster* const cluster_;
  const LoseCluster fault_;
  const std::function<void(const std::string&)> on_recovery_;
  std::set<uint32_t> recovered_;  // Including the nodes of abandoned tries.
  registry::StateMachine known_;  // The state of the chosen disk or backup.
  uint32_t disk_ = 0;             // On which the new cluster begins.
  raft::Index first_index_;       // Of the newest cluster.
  int backup_polls_ = 0;
  RecoveryCounts counts_;
  int64_t waited_us_ = 0;
  bool waits_ = false;
  bool wrong_ = false;  // The operator will abandon this try.
  std::vector<registry::MemberStatus> joiners_;  // Not yet added.
  RequestProgram* operator_ = nullptr;
  std::vector<uint32_t> returned_;
  // The nodes that are yet to be started or restarted, from last to first.
  std::vector<uint32_t> starts_;
  bool restored_everywhere_ = false;
  int tries_ = 0;
  bool copied_ = false;
  bool hopeless_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_RECOVERY_DISASTER_H_
