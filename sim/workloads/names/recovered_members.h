// RecoveredMembers runs the nodes of a simulated world after a disaster, and
// performs the operator's recovery steps on them. As in Cluster, they are
// Replicas on SimDisks. ClusterChecker is not used, because it follows a single
// log from its first entry. Only what the programs observe is checked.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_RECOVERED_MEMBERS_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_RECOVERED_MEMBERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "registry/recovery/rival_check.h"
#include "registry/recovery/survivor.h"
#include "registry/replica/replica.h"
#include "sim/disk/sim_disk.h"
#include "sim/disk/sim_disk_queue.h"
#include "sim/workloads/names/ledger.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

class RecoveredMembers {
 public:
  // `disks` are the disks of all members, as the disaster has left them. The
  // pointers outlive this object.
  RecoveredMembers(uint64_t seed, const std::vector<SimDisk>& disks,
                   Scheduler* scheduler, SimNetwork* network, Ledger* ledger);

  // The readable disk of the highest rank, or of the lowest; nullopt: none can
  // be read.
  std::optional<uint32_t> Choose(bool highest) const;
  // The state on a readable disk.
  registry::StateMachine StateOn(uint32_t node) const;
  // Starts a new cluster from this node's disk.
  void Recover(uint32_t node);
  // Starts a new cluster from this state, on a new disk of the node.
  void Restore(uint32_t node, registry::StateMachine state);
  // All nodes get new disks with this state. None is started, and each runs its
  // RivalCheck when it is.
  void RestoreEverywhere(const registry::StateMachine& state);
  // Kills the node if it runs, and starts it unless its directory is refused.
  void Restart(uint32_t node);
  uint32_t ServingNodes() const;
  // The number of nodes that have yielded to a rival.
  uint32_t yielded() const { return yielded_; }
  // Stops the recovered node.
  void Stop() { Stop(*recovered_); }
  // All nodes get new disks, and found a cluster under the old token.
  void FormatAll(raft::Duration founding_wait);
  // The node's machine is cloned while it runs; `as` starts with the copy.
  void StartCopy(uint32_t node, Process as);
  bool HasHalted(Process process) const { return members_.at(process)->halted; }
  // Restarts a member that was only cut off, on its old disk.
  void Return(uint32_t node);
  // Whether the node was recovered, in the latest attempt or in an abandoned
  // one whose disk is deleted.
  bool WasRecovered(uint32_t node) const {
    return members_.at(node)->was_recovered;
  }
  // Whether the node has stopped and its directory no longer opens.
  bool HasGivenUp(uint32_t node) const;

  void OnNetworkInput(uint32_t node, NetworkInput input);
  // kTurn, kWake and kDiskJob of a member.
  void OnEvent(const SimEvent& event);

  // What the recovered cluster has committed.
  const registry::StateMachine& state() const { return state_; }

 private:
  struct Member {
    Member(uint64_t seed, uint32_t node, const SimDisk& its_disk,
           Scheduler* scheduler);
    SimDisk disk;
    SimDiskQueue queue;
    Turns turns;
    std::unique_ptr<registry::Replica> replica;
    std::vector<std::function<void(registry::Replica*)>> inbox;
    // While `check` exists, it gets the turns instead of the replica.
    std::optional<registry::RecoveryRecord> unserved;
    std::unique_ptr<registry::RivalCheck> check;
    std::vector<NetworkInput> check_inbox;
    uint64_t boots = 0;
    bool was_recovered = false;
    bool halted = false;  // in any life
  };

  static absl::StatusOr<registry::Survivor> Read(SimDisk disk);
  registry::ReplicaOptions OptionsOf(uint32_t node) const;
  registry::NewCluster NewClusterAt(uint32_t node) const;
  void GoOnWith(uint32_t node);
  bool Boot(uint32_t node);
  void Stop(uint32_t node);
  void RunTurn(uint32_t node);
  void BeginRivalCheck(uint32_t node);
  void RunRivalCheckTurn(uint32_t node);
  void Follow(const registry::Node& node);

  const uint64_t seed_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  Ledger* const ledger_;
  const uint32_t nodes_;
  std::map<Process, std::unique_ptr<Member>> members_;  // and a copy
  std::optional<raft::Duration> founding_wait_;         // since FormatAll
  std::optional<uint32_t> recovered_;
  bool restored_everywhere_ = false;
  uint32_t yielded_ = 0;
  registry::StateMachine state_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_RECOVERED_MEMBERS_H_
