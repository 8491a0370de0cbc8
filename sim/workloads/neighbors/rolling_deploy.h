// RollingDeploy replaces hosts one at a time, after draining them, with hosts
// that have one more method.
#ifndef RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_ROLLING_DEPLOY_H_
#define RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_ROLLING_DEPLOY_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sim/workloads/neighbors/shared_host.h"
#include "sim/world/durations.h"

namespace raregistry::sim {

class RollingDeploy {
 public:
  void Add(SharedHost* host) { hosts_.push_back(host); }
  // Whether an upgraded host has begun to accept actors.
  const bool* has_new_host() const { return &has_new_host_; }

  // Call this often. `elapsed_us` is the time for which the load has lasted.
  void Advance(uint64_t elapsed_us) {
    if (next_ == hosts_.size() || elapsed_us < due_us_) {
      return;
    }
    SharedHost* const host = hosts_[next_];
    if (stage_ == Stage::kOld && *host->accepts()) {
      host->Exit();
      stage_ = Stage::kExits;
    } else if (stage_ == Stage::kExits && host->must_die()) {
      host->Kill(/*down_us=*/1);
      host->Upgrade();
      stage_ = Stage::kStarts;
    } else if (stage_ == Stage::kStarts && *host->accepts()) {
      has_new_host_ = true;
      stage_ = Stage::kOld;
      due_us_ = elapsed_us + 2 * kSecond;
      ++next_;
    }
  }

 private:
  enum class Stage : uint8_t { kOld, kExits, kStarts };

  std::vector<SharedHost*> hosts_;
  size_t next_ = 0;
  Stage stage_ = Stage::kOld;
  uint64_t due_us_ = kSecond / 2;
  bool has_new_host_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_ROLLING_DEPLOY_H_
