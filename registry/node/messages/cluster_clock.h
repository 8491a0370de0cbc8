// ClusterClock estimates the median of the voters' wall clocks. It decides when
// messages are due, and never affects leases.
#ifndef RAREGISTRY_REGISTRY_NODE_CLUSTER_CLOCK_H_
#define RAREGISTRY_REGISTRY_NODE_CLUSTER_CLOCK_H_

#include <map>
#include <optional>

#include "raft/base/types.h"
#include "raft/io/membership.h"
#include "registry/protocol/messages.h"

namespace raregistry::registry {

// How often a host reads its wall clock.
inline constexpr raft::Duration kClockReadingInterval = raft::Millis(1'000);
// The status reports a larger difference between two voters' clocks.
inline constexpr raft::Duration kClockSkewTolerated = raft::Millis(1'000);

class ClusterClock {
 public:
  // `now` is always this node's monotonic time.
  void OnReading(raft::NodeId node, ClusterTime reading, raft::Time now,
                 const raft::Membership& members);
  // Silent voters are extrapolated. Of two middle values, the lower one counts.
  ClusterTime Read(raft::Time now) const;
  raft::Duration skew() const { return skew_; }
  std::optional<ClusterTime> ClockOf(raft::NodeId node, raft::Time now) const;

  // Members exchange readings only from kMessagesSince on.
  void BeginExchange(raft::Time now) {
    settles_at_ = now + kClockReadingInterval + kClockReadingInterval;
  }
  bool exchanges() const { return settles_at_ != raft::Time::Never(); }
  // Whether every running voter has had the time to report. Before that, this
  // node's own wrong clock could fire all timers.
  bool IsSettled(raft::Time now) const {
    return !misses_voter_ || now >= settles_at_;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(offsets_, median_, skew_, misses_voter_, settles_at_);
  }

 private:
  // A clock minus the monotonic time, at its last two readings. A reading that
  // was delayed on its way is too low, so the higher one counts.
  struct Offsets {
    raft::Duration previous;
    raft::Duration last;
  };

  std::map<raft::NodeId, Offsets> offsets_;
  raft::Duration median_;
  raft::Duration skew_;
  bool misses_voter_ = false;
  raft::Time settles_at_ = raft::Time::Never();
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_CLUSTER_CLOCK_H_
