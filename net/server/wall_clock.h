// WallClock passes the system's time to a replica, for due times of messages.
#ifndef RAREGISTRY_NET_SERVER_WALL_CLOCK_H_
#define RAREGISTRY_NET_SERVER_WALL_CLOCK_H_

#include <chrono>

#include "net/runtime/event_loop.h"
#include "registry/replica/replica.h"

namespace raregistry::net {

class WallClock {
 public:
  // Call this at the beginning of each turn. The reading is dated back to
  // `now`. A pause between the two clocks makes it too low, never too high.
  void Feed(registry::Replica* replica, raft::Time now) {
    if (now < next_) {
      return;
    }
    next_ = now + registry::kClockReadingInterval;
    const auto wall = std::chrono::duration_cast<std::chrono::microseconds>(
        std::chrono::system_clock::now().time_since_epoch());
    replica->OnWallClock(
        registry::ClusterTime(wall.count() - (Now() - now).value()));
  }
  raft::Time NextDeadline() const { return next_; }

 private:
  raft::Time next_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_WALL_CLOCK_H_
