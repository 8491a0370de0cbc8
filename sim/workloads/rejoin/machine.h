// EnrollingMachine is a simulated machine that runs a node as registryd does
// with `rejoin = auto`: it formats an empty disk, runs an Applicant next to the
// Replica, and restarts the Replica under its new identity.
#ifndef RAREGISTRY_SIM_WORKLOADS_REJOIN_MACHINE_H_
#define RAREGISTRY_SIM_WORKLOADS_REJOIN_MACHINE_H_

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "registry/enrollment/applicant.h"
#include "registry/replica/replica.h"
#include "sim/disk/sim_disk.h"
#include "sim/disk/sim_disk_queue.h"
#include "sim/workloads/rejoin/rules.h"
#include "sim/world/sim_network.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

class EnrollingMachine {
 public:
  // What all machines of a world share. It outlives them.
  struct Context {
    uint64_t seed = 0;
    std::vector<registry::MemberStatus> listed;
    registry::EnrollmentSettings settings;
    Scheduler* scheduler = nullptr;
    SimNetwork* network = nullptr;
    EnrollmentRules* rules = nullptr;
    bool cuts_power = true;  // While a directory is formatted or relabeled.
    uint64_t power_cuts = 0;
  };

  // The machine has the configuration of `node`. It is at that node's address
  // only if `process` equals `node`.
  EnrollingMachine(Context* context, Process process, uint32_t node);

  void Stop(bool power);
  void StartAfter(int64_t micros);
  // Stops the machine, and gives it another disk and configuration.
  void Install(const SimDisk& disk, uint32_t node);
  void Pause(Instant until) { turns_.Pause(until); }

  void OnNetworkInput(NetworkInput input);
  void OnEvent(const SimEvent& event);

  const SimDisk& disk() const { return disk_; }
  // The identity at the last boot on this disk.
  raft::NodeId id() const { return id_; }
  bool has_durable_entries() const { return has_durable_entries_; }
  // Both are null while the machine is down.
  const registry::Replica* replica() const { return replica_.get(); }
  const registry::Applicant* applicant() const { return applicant_.get(); }

 private:
  void Boot();
  absl::Status PrepareDirectory();
  // Returns false if the power failed or `work` failed.
  bool RunWithPowerCut(const std::function<absl::Status()>& work);
  void RunTurn();

  Context* const context_;
  const Process process_;
  uint32_t node_;
  Draws draws_;
  SimDisk disk_;
  SimDiskQueue queue_;
  Turns turns_;
  std::unique_ptr<registry::Replica> replica_;
  std::unique_ptr<registry::Applicant> applicant_;
  std::vector<std::function<void()>> inbox_;
  raft::NodeId id_;
  bool has_durable_entries_ = false;
  uint64_t starts_ = 0;  // Only the last scheduled start happens.
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_REJOIN_MACHINE_H_
