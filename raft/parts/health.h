// What a node measures about its own disk and its own progress.
#ifndef RAREGISTRY_RAFT_PARTS_HEALTH_H_
#define RAREGISTRY_RAFT_PARTS_HEALTH_H_

#include <algorithm>
#include <cstdint>

#include "raft/base/types.h"

namespace raregistry::raft {

// A disk whose sync takes longer has stalled.
inline constexpr Duration kSyncOverdue = Millis(10'000);
// Timeouts grow with the time of a sync, up to this time.
inline constexpr Duration kSlowestSync = Millis(2'000);
// A follower on a fast disk may lag behind the commit index for this long.
inline constexpr Duration kLagMax = Millis(5'000);

// Why a running node does not help to commit entries.
enum class Stall : uint8_t { kNone, kDiskFull, kSyncOverdue, kBehind };

// Measures the syncs of the Raft log.
struct SyncTimer {
  Time begun;  // of the sync in progress, if there is one
  Duration last = Duration(INT64_MAX);
  // The shorter of the last two syncs, so that a single pause does not count.
  Duration usual;

  // The next sync, if one is waiting, begins at once.
  void OnDone(Time now) {
    usual = std::min(last, now - begun);
    last = now - begun;
    begun = now;
  }
  // A write that begins a new segment has four more syncs.
  Time overdue_at() const {
    if (usual >= kSyncOverdue) return begun;
    return begun + kSyncOverdue +
           Duration(4 * std::min(usual, kSlowestSync).value());
  }
};

// Decides whether a follower stays behind. It notes the leader's commit index,
// and measures how long the follower takes to reach it. The follower is behind
// from one late measurement until a punctual one, so a constant lag gives a
// constant result.
struct LagTimer {
  Term term;
  Index goal;
  Time since;
  bool behind = false;

  void OnHeartbeat(Term leader_term, Index leader_commit, bool reached_goal,
                   Time now, Duration limit) {
    // The time without a leader does not count.
    if (leader_term == term) {
      const bool late = now - since >= limit;
      behind = late || (behind && !reached_goal);
      if (!reached_goal) return;
    }
    term = leader_term;
    goal = leader_commit;
    since = now;
  }
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_HEALTH_H_
