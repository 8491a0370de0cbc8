// FaultInjector: carries out a FaultPlan on a cluster, its network and its
// clients, and takes everything back when the plan heals.
#ifndef RAREGISTRY_SIM_CLUSTER_FAULT_INJECTOR_H_
#define RAREGISTRY_SIM_CLUSTER_FAULT_INJECTOR_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/cluster/operator_clients.h"
#include "sim/cluster/strike.h"
#include "sim/cluster/workload.h"
#include "sim/faults/fault_plan.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {

class FaultInjector {
 public:
  // Everything outlives the injector. `fair` is how links are without weather.
  FaultInjector(const FaultPlan& plan, const LinkProfile& fair,
                Scheduler* scheduler, SimNetwork* network, Cluster* cluster,
                Workload* workload, OperatorClients* operators);

  // Call this before Start. Weather, ClientCut and ProxyRestart then also hit
  // the processes below `end`.
  void SetLinksUpTo(Process end) { links_end_ = end; }
  // Schedules the plan's faults (not its healing). `processes` counts the nodes
  // and all clients.
  void Start(Process processes);
  // kFault and kFaultEnd events.
  void OnEvent(const SimEvent& event);
  // Takes everything back, and begins what lingers.
  void Heal();
  // Takes everything back, including what lingers.
  void EndAll();

  uint64_t happened() const { return happened_; }
  // What topologies, flaps and loops did, by name.
  std::vector<std::pair<std::string, uint64_t>> Effects() const;
  // Bit i: what lingers touches node i. Nothing else is wrong after Heal.
  uint32_t sick() const { return sick_; }
  // What lingers comes and goes: a node that leads may be gone at any moment.
  bool restless() const { return restless_; }
  // How often since Heal something began or ended that may cost a leader.
  uint64_t upsets() const { return upsets_; }
  // What has become of the faults so far, in the order in which they were due.
  const std::vector<Strike>& strikes() const { return strikes_; }
  // Records that the faults which still wait for their trigger were withheld.
  void SettleArmed();
  // The faults that Heal began.
  const std::vector<Fault>& lingering() const { return lingering_; }
  // Whether the client reaches a node of a fully connected majority in which no
  // node is stopped or has a full or hung disk, or has only just recovered.
  bool ReachesHealthyMajority(uint32_t client) const;

 private:
  static constexpr std::string_view kNoConnection =
      "the two processes had no connection";

  // Something that lasts, and is to be taken back.
  struct Active {
    const Fault* fault = nullptr;
    uint32_t node = 0;
    std::vector<std::pair<Process, Process>> blocked;
    SimNetwork::Block block = SimNetwork::Block::kHold;
    std::vector<uint32_t> stalled;  // connections
    std::vector<std::pair<Process, Process>> refused;
    bool over = false;
    size_t strike = 0;  // the position in `strikes_`
    // If the victim was down at the start, how often it had booted.
    std::optional<uint64_t> boots;
    uint64_t steps = 0;  // of a fault that happens again and again
  };

  void Begin(Strike strike, const Fault& fault);
  Strike Aim(size_t fault) const;
  void Report(const Deviation& deviation);
  uint32_t Arm(uint32_t node, Trigger trigger);
  void Cut(Active active, int64_t length_us);
  uint32_t Resolve(const Victim& victim) const;
  uint32_t MarkUnhealthy(const Victim& victim, int64_t length_us);
  template <typename T>
  uint32_t Pin(T* fault) const;
  size_t Last(Active active, int64_t length_us);
  void ReportOverlaps(const Active& ending);
  void End(Active* active);
  void SetLinks();
  void BlockLinks(Active* active);
  void UnblockLinks(Active* active);
  std::vector<std::pair<Process, Process>> LinksOf(uint32_t side,
                                                   Way way) const;

  // fault_injector_steps.cc: faults that happen again and again.
  void Step(size_t index);
  int64_t Step(Active* active, const Flap& fault);
  int64_t Step(Active* active, const Swizzle& fault);
  int64_t Step(Active* active, const CrashLoop& fault);
  int64_t Step(Active* active, const ClientHop& fault);

  void Do(const Crash& fault);
  void Do(const CrashAtEffect& fault);
  void Do(const CrashInDiskJob& fault);
  void Do(const PowerCut& fault);
  void Do(const Pause& fault);
  void Do(const SlowNode& fault);
  void Do(const SlowDisk& fault);
  void Do(const DiskStall& fault);
  void Do(const SyncError& fault);
  void Do(const ClockRate& fault);
  void Do(const Partition& fault);
  void Do(const Clog& fault);
  void Do(const ResetLink& fault);
  void Do(const BlackHole& fault);
  void Do(const Weather& fault);
  void Do(const ClientCrash& fault);
  void Do(const ClientPause& fault);
  void Do(const Depose& fault);
  void Do(const Topology& fault);
  void Do(const Flap& fault);
  void Do(const Swizzle& fault);
  void Do(const NodeWeather& fault);
  void Do(const ClientCut& fault);
  void Do(const CrashLoop& fault);
  void Do(const WildClock& fault);
  void Do(const ClockJump& fault);
  void Do(const CoarseClock& fault);
  void Do(const LateTimers& fault);
  void Do(const TimerStorm& fault);
  void Do(const ClientClock& fault);
  void Do(const SlowReader& fault);
  void Do(const ClientsAway& fault);
  void Do(const ClientHop& fault);
  void Do(const DiskFailure& fault);
  void Do(const DiskFull& fault);
  void Do(const DiskReadOnly& fault);
  void Do(const DamageDisk& fault);
  void Do(const PathStall& fault);
  void Do(const CleanStop& fault);
  void Do(const ReplaceDisk& fault);
  void Do(const ChangeRelease& fault);
  void Do(const WipeDisk& fault);
  void Do(const CloneNode& fault);
  void Do(const Isolate& fault);
  void Do(const SidecarRestart& fault);
  void Do(const ProxyRestart& fault);
  void Do(const LoseCluster&) {}  // The driver passes it to its operator.
  void Do(const TransferLeader& one) { operators_->Request(one, Withholder()); }
  void Do(const Reconfigure& one) { operators_->Request(one, Withholder()); }
  void Do(const CompactLog& one) { operators_->Request(one, Withholder()); }
  // Records, possibly later, that the fault which is beginning had no effect.
  OperatorClients::OnRefusal Withholder();

  const FaultPlan plan_;
  const LinkProfile fair_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  Cluster* const cluster_;
  Workload* const workload_;
  OperatorClients* const operators_;
  std::vector<Active> active_;    // also those that are over
  std::vector<Fault> lingering_;  // the plan's, victims by number
  const Fault* doing_ = nullptr;
  std::vector<Strike> strikes_;
  // For each node and trigger, the position in `strikes_`.
  std::map<std::pair<uint32_t, Trigger>, size_t> armed_;
  Process processes_ = 0;
  Process links_end_ = 0;
  uint64_t happened_ = 0;
  bool healed_ = false;
  std::map<uint32_t, Instant> unhealthy_until_;  // see ReachesHealthyMajority
  uint32_t sick_ = 0;
  bool restless_ = false;
  uint64_t upsets_ = 0;
  uint64_t links_cut_ = 0;  // by a topology
  uint64_t leaders_half_cut_ = 0;
  uint64_t flaps_ = 0;
  uint64_t links_swizzled_ = 0;
  uint64_t client_links_cut_ = 0;
  uint64_t loop_crashes_ = 0;
  uint64_t left_unread_ = 0;
  uint64_t hops_ = 0;
  uint64_t closed_by_proxies_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_FAULT_INJECTOR_H_
