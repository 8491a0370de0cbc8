#include "tools/debugger/node_pause.h"

#include <algorithm>

namespace raregistry::tools {
namespace {

// A running member's timers can fire this late.
constexpr raft::Duration kTimerSlack = raft::Millis(50);
// A length counts as exact within this time, or within a tenth of itself.
constexpr raft::Duration kPauseAccuracy = raft::Millis(100);

}  // namespace

NodePause EstimatePause(const PauseEvidence& evidence) {
  using enum NodePause::Certainty;
  const auto& [idle, overdue, waited, backlog] = evidence;
  const bool missed_deadline = overdue >= kTimerSlack;
  // One late message is no evidence. Its sender may have stalled before the
  // write, or it may be matched with an identical message that was lost.
  const raft::Duration length = missed_deadline || backlog
                                    ? std::max(overdue, std::min(waited, idle))
                                    : overdue;
  const bool whole = idle.value() - length.value() <=
                     std::max(kPauseAccuracy.value(), length.value() / 10);
  if (!missed_deadline && length > overdue) {
    return {length, whole ? kAmbiguous : kAmbiguousLowerBound};
  }
  return {length, whole ? kExact : kLowerBound};
}

}  // namespace raregistry::tools
