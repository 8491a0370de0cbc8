// FaultInjector: carries out a FaultPlan on a cluster, its network and its
// clients, and takes everything back when the plan heals.
#ifndef RAREGISTRY_SIM_CLUSTER_FAULT_INJECTOR_H_
#define RAREGISTRY_SIM_CLUSTER_FAULT_INJECTOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/cluster/injection.h"
#include "sim/cluster/waiting_faults.h"

namespace raregistry::sim {

class FaultInjector {
 public:
  // Everything outlives the injector. `fair` is how links are without weather.
  FaultInjector(const FaultPlan& plan, const LinkProfile& fair,
                Scheduler* scheduler, SimNetwork* network, Cluster* cluster,
                Workload* workload, OperatorClients* operators,
                WaitingFaults* waiting);

  // Call this before Start. Weather, ClientCut and ProxyRestart then also hit
  // the processes below `end`.
  void SetLinksUpTo(Process end) { at_.links_end = end; }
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
  // When the first fault before the heal was due, or INT64_MAX.
  int64_t first_us() const { return first_us_; }
  // What topologies, flaps and loops did, by name.
  std::vector<std::pair<std::string, uint64_t>> Effects() const;
  // Bit i: what lingers touches node i. Nothing else is wrong after Heal.
  uint32_t sick() const { return sick_; }
  // What lingers comes and goes: a node that leads may be gone at any moment.
  bool restless() const { return restless_; }
  // How often since Heal something began or ended that may cost a leader.
  uint64_t upsets() const { return upsets_; }
  // What has become of the faults so far, in the order in which they were due.
  const std::vector<Strike>& strikes() const { return at_.strikes; }
  void SettleArmed() { at_.SettleArmed(); }
  // The faults that Heal began.
  const std::vector<Fault>& lingering() const { return lingering_; }
  const Injection& injection() const { return at_; }
  // When a fault last began or ended. While a fault lasts that is not
  // kAllOrNothing, this is its end.
  Instant unchanged_since() const { return changed_at_; }
  // Whether all faults that have begun are over.
  bool IsIdle() const;

 private:
  // Something that lasts, and is to be taken back.
  struct Active {
    const Fault* fault = nullptr;
    Lasting lasting;
    size_t strike = 0;  // the position in `strikes()`
    uint32_t node = 0;  // the victim, with kNeedsVictimUpSometime
    // If the victim was down at the start, how often it had booted.
    std::optional<uint64_t> boots = {};
    uint64_t steps = 0;  // of a fault that happens again and again
    bool over = false;
  };

  void Begin(Strike strike, const Fault& fault);
  Strike Aim(size_t fault) const;
  template <typename T>
  uint32_t Pin(T* fault) const;
  void Keep(const Fault& fault, Lasting lasting);
  void Step(size_t index);
  void ReportOverlaps(const Active& ending);
  void End(Active* active);
  void Undo();

  FaultPlan plan_;  // A fault is bound to its Victim::kThat when it begins.
  WaitingFaults* const waiting_;
  Injection at_;
  std::vector<Active> active_;    // also those that are over
  std::vector<Fault> lingering_;  // the plan's, victims by number
  uint64_t happened_ = 0;
  bool healed_ = false;
  bool ended_early_ = false;  // by EndFaults
  int64_t first_us_ = INT64_MAX;
  uint32_t sick_ = 0;
  bool restless_ = false;
  uint64_t upsets_ = 0;
  Instant changed_at_;
  Instant planned_until_;  // the latest end of a fault that has begun
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_FAULT_INJECTOR_H_
