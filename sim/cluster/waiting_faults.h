// WaitingFaults watches the nodes, and schedules each fault of a plan that has
// a FaultWait once its condition holds.
#ifndef RAREGISTRY_SIM_CLUSTER_WAITING_FAULTS_H_
#define RAREGISTRY_SIM_CLUSTER_WAITING_FAULTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "registry/conditions/condition_words.h"
#include "registry/conditions/step_facts.h"
#include "sim/cluster/cluster.h"
#include "sim/faults/fault_plan.h"

namespace raregistry::sim {

class WaitingFaults {
 public:
  // The pointers outlive this object. The plan's conditions must be valid.
  WaitingFaults(const FaultPlan* plan, Scheduler* scheduler, uint32_t nodes);

  // Returns an observer for the cluster, which also calls `others`.
  NodeObserver Observer(const NodeObserver& others);
  // Call this after each event of the simulation.
  void AfterEvent() {
    if (changed_) {
      Examine();
    }
  }
  // A state may already hold at a fault's time, while no node takes a step. The
  // injector therefore calls this at that time.
  void Wake() { changed_ = !over_; }
  void OnBegun(size_t fault);
  // The node at which the fault's condition has held.
  std::optional<uint32_t> that(size_t fault) const;
  // Ends all waiting. Returns the faults that were never scheduled, with the
  // reasons.
  std::map<size_t, std::string> GiveUp();

 private:
  struct Waiter {
    std::vector<registry::ConditionPart> condition;
    bool armed = false;
    bool held = false;
    bool scheduled = false;
    std::optional<uint32_t> that = {};
  };

  void Examine();
  void Schedule(size_t fault, std::optional<uint32_t> that);

  const FaultPlan& plan_;
  Scheduler& scheduler_;
  std::map<size_t, Waiter> waiters_;               // by the number of the fault
  std::vector<registry::StepObserver> observers_;  // by node
  std::vector<bool> down_;
  std::vector<raft::NodeId> members_;  // The first step sets each.
  bool changed_ = false;
  bool over_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_WAITING_FAULTS_H_
