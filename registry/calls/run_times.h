// RunTimes estimates how long a handler takes, and thus how long a call to it
// may wait. Actors and servers refuse calls that have waited longer.
#ifndef RAREGISTRY_REGISTRY_CALLS_RUN_TIMES_H_
#define RAREGISTRY_REGISTRY_CALLS_RUN_TIMES_H_

#include <algorithm>
#include <cstdint>
#include <utility>

#include "raft/base/types.h"

namespace raregistry::registry {

class RunTimes {
 public:
  void Add(raft::Duration took) { before_ = std::exchange(last_, took); }
  raft::Duration last() const { return last_; }
  // Ignores a single slow run.
  raft::Duration usual() const { return std::min(last_, before_); }

  // `commit` is the time between the handler and its response. The estimate can
  // be wrong, so a call may wait for half of its timeout. But in a queue that
  // is `overloaded`, every call would then start at its last moment, and a slow
  // run would be wasted. There it may use only half of its spare time.
  raft::Time LatestStart(raft::Time arrived, raft::Time deadline,
                         bool overloaded, raft::Duration commit = {}) const {
    const int64_t timeout = (deadline - arrived).value();
    const int64_t spare = timeout - usual().value() - commit.value() -
                          std::min(kMargin.value(), timeout / 4);
    return arrived + raft::Duration(overloaded
                                        ? std::max(spare / 2, timeout / 16)
                                        : std::max(spare, timeout / 2));
  }

 private:
  // Allows for the rest of a batch, and for the network.
  static constexpr raft::Duration kMargin = raft::Millis(100);

  raft::Duration last_;
  raft::Duration before_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_RUN_TIMES_H_
