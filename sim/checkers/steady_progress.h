// SteadyProgress demands progress while faults last elsewhere. A node is
// *steady* while it, its leader and a majority of the voters all
//   - exchange every heartbeat with that leader promptly, in one term;
//   - have a disk that has room and finishes its work on the Raft log. Slow
//     snapshots are no excuse, unless a follower needs one from the leader;
//   - have a clock that keeps pace with true time.
// The rule observes these conditions instead of reading the plan of faults, so
// it needs no exception for the partitions in which Raft legally stalls.
#ifndef RAREGISTRY_SIM_CHECKERS_STEADY_PROGRESS_H_
#define RAREGISTRY_SIM_CHECKERS_STEADY_PROGRESS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "registry/node/node.h"
#include "registry/node/node_io.h"
#include "sim/checkers/log/violation.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

// Whether each lane of a node's disk has finished its jobs.
struct IdleLanes {
  bool log = false;
  bool bulk = false;
};

class SteadyProgress {
 public:
  // `violations` only counts the judgments.
  SteadyProgress(uint32_t nodes, Violations* violations);
  ~SteadyProgress();

  // `booted` must stay valid until OnDeath.
  void OnBoot(uint32_t node, const registry::Node& booted);
  void OnDeath(uint32_t node);
  void OnStep(uint32_t node, Instant now, const registry::Event& event,
              const registry::Effects& effects);
  // Call this after each turn. Returns what has stood still for three election
  // timeouts at a steady node, or an empty string.
  std::string OnSleep(uint32_t node, Instant now, IdleLanes idle);

 private:
  struct Watched;

  const Watched* LeaderOf(const Watched& node) const;
  Instant SteadySince(const Watched& node, const Watched& leader,
                      Instant now) const;

  std::vector<Watched> nodes_;
  Violations* const violations_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_STEADY_PROGRESS_H_
