// ServiceWatch tells the rules of sim/contracts when the simulated world has a
// fault, and lets them examine the work that waits.
#ifndef RAREGISTRY_SIM_SERVICE_WATCH_H_
#define RAREGISTRY_SIM_SERVICE_WATCH_H_

#include <cstdint>

#include "sim/cluster/fault_injector.h"
#include "sim/contracts/component_rules.h"
#include "sim/workload_set.h"

namespace raregistry::sim {

class ServiceWatch {
 public:
  static constexpr int64_t kPeriodUs = 100'000;

  // The pointers outlive this object.
  ServiceWatch(const WorldConfig& config, const Scheduler* scheduler,
               Violations* violations);

  ProcessWitness* witness() { return &rules_; }
  // Call this after every event. `programs` may be null.
  void AfterEvent(const FaultInjector& faults, const ClusterChecker& checker,
                  const WorkloadSet* programs) {
    if (rules_.calm().now() >= next_at_) {
      Poll(faults, checker, programs);
    }
  }
  // The next event is a fault.
  void BeforeFault() { rules_.calm().Disturb(); }

 private:
  void Poll(const FaultInjector& faults, const ClusterChecker& checker,
            const WorkloadSet* programs);

  ComponentRules rules_;
  const bool judges_;
  Instant next_at_;
  uint64_t changes_ = 0;  // of the membership, and restarts of nodes
  bool has_formed_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SERVICE_WATCH_H_
