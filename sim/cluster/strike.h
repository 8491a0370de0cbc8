// A Strike says what became of a planned fault in one run.
#ifndef RAREGISTRY_SIM_CLUSTER_STRIKE_H_
#define RAREGISTRY_SIM_CLUSTER_STRIKE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "sim/faults/fault_plan.h"

namespace raregistry::sim {

class Cluster;
class Workload;

struct Strike {
  size_t fault = 0;                // see FaultPlan::at
  std::optional<uint32_t> leader;  // just before the fault began
  // Why the fault was withheld, or else why it differed from the plan. This is
  // empty if the fault struck as planned.
  std::string problem = {};
  bool withheld = false;
  std::string place = {};  // the file and the offset that it has corrupted
  int64_t at_us = 0;
  std::optional<uint32_t> that = {};  // see Victim::kThat
};

// These examine a fault just before it begins, and return an empty string if
// they find no reason.
std::string WhyWithoutEffect(const Fault& fault, const Cluster& cluster,
                             const Workload& clients);
std::string WhyRedirected(const Fault& fault, Cluster* cluster,
                          uint32_t clients);

// Whether the end of one fault also ends the other, if both hit the same node.
bool SharesSetting(const Fault& a, const Fault& b);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_STRIKE_H_
