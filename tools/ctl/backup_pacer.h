// BackupPacer decides how long to pause between the pieces of a backup. A node
// that sends one piece after another doubles the latency of writes, so only an
// idle node is read at full speed.
#ifndef RAREGISTRY_TOOLS_CTL_BACKUP_PACER_H_
#define RAREGISTRY_TOOLS_CTL_BACKUP_PACER_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

class BackupPacer {
 public:
  // From the node's status.
  struct Activity {
    uint64_t applied = 0;
    uint64_t reads = 0;  // including the requests for pieces
    bool operator==(const Activity&) const = default;
  };

  // Whether to ask for the status before the next piece. Over a slow link, that
  // round trip would cost more than the pause that it can save.
  bool NeedsStatus(raft::Time now) const {
    return !slow_link_ && (idle_ || now >= status_due_);
  }
  // nullopt: the node did not report its status.
  void OnStatus(raft::Time now, const std::optional<Activity>& activity) {
    idle_ = activity.has_value() && activity == expected_;
    expected_ = activity;
    status_due_ = now + kQuietPeriod;
  }
  // Returns the pause. A slow network leaves the node enough time by itself.
  raft::Duration OnPiece(raft::Duration took) {
    if (expected_.has_value()) ++expected_->reads;
    slow_link_ = took >= kPauseMax;
    if (slow_link_) return kPauseMax;
    return std::min(raft::Duration(idle_ ? 0 : 8 * took.value()), kPauseMax);
  }

 private:
  static constexpr raft::Duration kQuietPeriod = raft::Millis(100);
  static constexpr raft::Duration kPauseMax = raft::Millis(20);

  std::optional<Activity> expected_;  // if the node has no other clients
  raft::Time status_due_;
  bool idle_ = false;
  bool slow_link_ = false;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_BACKUP_PACER_H_
