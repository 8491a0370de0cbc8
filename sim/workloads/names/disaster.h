// Disaster simulates the loss of all members at once, and an operator who
// follows one of the procedures in docs/recovery.md. It checks these rules:
//   tokens_rise  a recovered cluster starts above all earlier indexes
//   recovers     the operator finishes the recovery
//   gives_up     a member stops if its cluster was recovered without it
//   copy_stops   a node on a copied disk stops, and the original does not
//   one_restore  of the nodes that restore one backup, exactly one serves
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_DISASTER_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_DISASTER_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "raft/base/fields.h"
#include "sim/checkers/cluster_checker.h"
#include "sim/clients/simulated_client.h"
#include "sim/cluster/cluster.h"
#include "sim/workloads/names/backup_rules.h"
#include "sim/workloads/names/ledger.h"
#include "sim/workloads/names/name_scenario.h"
#include "sim/workloads/names/recovered_members.h"

namespace raregistry::sim {

struct RecoveryCounts {
  uint64_t from_a_file = 0;        // A backup was restored.
  uint64_t from_a_restored = 0;    // It was a backup of a restored cluster.
  uint64_t with_a_long_lease = 0;  // The product's rule made the wait longer.

  RAREGISTRY_FIELDS(from_a_file, from_a_restored, with_a_long_lease)
};

class Disaster {
 public:
  // Lower phase numbers belong to the world itself.
  static constexpr uint64_t kFirstPhase = 4;

  // Everything that these fields point to outlives the Disaster.
  struct World {
    const NameScenario* scenario;
    ProcessLayout layout;
    Scheduler* scheduler;
    SimNetwork* network;
    Cluster* cluster;
    const ClusterChecker* checker;
    Ledger* ledger;
    Violations* violations;
    const BackupRules* backups;
  };
  explicit Disaster(const World& world) : world_(world) {}

  // Nothing happens unless the options want it.
  void Start();
  void OnPhase(uint64_t phase);

  // Replaces the world's Cluster. Null before the disaster.
  RecoveredMembers* members() const { return members_.get(); }
  // What the newest cluster has committed.
  const registry::StateMachine& state() const {
    return began_ ? members_->state() : world_.checker->state();
  }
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

  const World world_;
  std::unique_ptr<RecoveredMembers> members_;
  registry::StateMachine backup_;
  uint32_t disk_ = 0;        // For RecoveryMethod::kRecover.
  raft::Index first_index_;  // Of the newest cluster.
  int backup_polls_ = 0;
  RecoveryCounts counts_;
  int64_t waited_us_ = 0;
  bool waits_ = false;
  bool wrong_ = false;  // The operator will abandon this try.
  std::vector<uint32_t> returned_;
  // The nodes that are yet to be started or restarted, from last to first.
  std::vector<uint32_t> starts_;
  bool restored_everywhere_ = false;
  int tries_ = 0;
  bool began_ = false;
  bool copied_ = false;
  bool hopeless_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_DISASTER_H_
