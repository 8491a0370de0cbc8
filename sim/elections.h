// The reasons for which a healthy cluster may be without a leader.
#ifndef RAREGISTRY_SIM_ELECTIONS_H_
#define RAREGISTRY_SIM_ELECTIONS_H_

#include <cstdint>

#include "sim/checkers/cluster_checker.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fault_injector.h"

namespace raregistry::sim {

// Before version 6, a node retries a split vote within 14 ms at any distance,
// and doubles that limit with each campaign. Two such nodes keep colliding
// until it reaches two round trips, where later releases start. Returns the
// duration of those campaigns.
int64_t OldSplitVotesUs(const Cluster& cluster, int64_t round_trip_us);

// Whether a node campaigns because its leader has handed over to it. A client's
// request for that may arrive long after the heal.
bool IsHandingOver(const Cluster& cluster);

// Remembers the last leader while a minority stays faulty after the heal.
class RecentLeader {
 public:
  void Observe(const Cluster& cluster, Instant now);
  // Whether a node has led after `since`, and the faults explain why it no
  // longer does.
  bool MayHaveJustGone(const FaultInjector& injector,
                       const ClusterChecker& checker, Instant since) const;
  // When the clock of a leader last stood still.
  Instant clock_stood_at() const { return clock_stood_at_; }

 private:
  Instant led_at_;
  Instant clock_stood_at_;
  uint32_t node_ = 0;
  bool clock_stood_ = false;  // at some time while that node led
};

// A founding needs every initial member, so a faulty minority can delay it.
class FoundingDelay {
 public:
  // `first_voters` is 0 if all nodes are initial members.
  explicit FoundingDelay(uint32_t first_voters) : first_voters_(first_voters) {}

  void Observe(const Cluster& cluster, const FaultInjector& injector,
               Instant now);
  // The last time at which an initial member was faulty after the heal, and no
  // healthy initial member had completed the founding.
  Instant until() const { return until_; }

 private:
  const uint32_t first_voters_;
  Instant until_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_ELECTIONS_H_
