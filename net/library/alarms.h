// Alarms holds the timeouts of waits for the background thread.
#ifndef RAREGISTRY_NET_LIBRARY_ALARMS_H_
#define RAREGISTRY_NET_LIBRARY_ALARMS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "raft/base/types.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

class Alarms {
 public:
  using Key = std::pair<raft::Time, uint64_t>;  // the deadline and a unique ID

  void Add(Key key, std::function<void()> expire) {
    due_.emplace(key, std::move(expire));
  }
  void Remove(Key key) { due_.erase(key); }
  bool empty() const { return due_.empty(); }
  raft::Time NextDeadline() const {
    return empty() ? raft::Time::Never() : due_.begin()->first.first;
  }
  // Any further alarms that are due wait for the next turn.
  void RunDue(raft::Time now) {
    for (int i = 0; i < kPerTurnMax && NextDeadline() <= now; ++i) {
      due_.extract(due_.begin()).mapped()();
    }
  }

 private:
  static constexpr int kPerTurnMax = 1'024;

  std::map<Key, std::function<void()>> due_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_ALARMS_H_
