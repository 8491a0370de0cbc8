// SyncPacer spaces the log's syncs while the disk is throttled. A volume with a
// limit on operations per second is fast until its budget is spent, and then
// stalls. Fewer, larger syncs stay within the budget: the median latency rises
// by half the spacing, and the stalls disappear.
//
// Pacing begins after repeated stalls between frequent syncs. It ends after a
// fixed period, or when the load rises or falls. Pacing lowers the throughput
// of closed-loop clients, which wait for each response. The pacer detects that
// drop and stops, with exponential backoff before it tries again.
#ifndef RAREGISTRY_REGISTRY_REPLICA_SYNC_PACER_H_
#define RAREGISTRY_REGISTRY_REPLICA_SYNC_PACER_H_

#include <cstdint>

#include "raft/base/types.h"

namespace raregistry::registry {

class SyncPacer {
 public:
  // A sync that takes `stall` has stalled. A `spacing` of 0 turns pacing off.
  SyncPacer(raft::Duration spacing, raft::Duration stall)
      : spacing_(spacing.value()), stall_(stall.value()) {}

  // The earliest time for a sync of so many log entries.
  raft::Time NextSync(uint64_t entries) const;
  void OnBegin(raft::Time now, uint64_t entries);
  void OnEnd(raft::Time now);

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(began_, interval_, suspect_, paced_since_, pause_, next_attempt_, usual_,
      shortfall_, excess_);
  }

 private:
  // The syncs since the last stall.
  struct Interval {
    raft::Time start;
    int64_t stall = 0;  // how long that stall took
    int64_t syncs = 0;
    int64_t entries = 0;
    int64_t largest = 0;  // number of entries in one sync
  };
  bool LooksThrottled(raft::Time now) const;
  void CompareLoad(raft::Time now, int64_t gap, int64_t entries);

  int64_t spacing_;
  int64_t stall_;
  raft::Time began_;  // the last sync
  Interval interval_;
  Interval suspect_;  // the one before, if it looked throttled
  raft::Time paced_since_;
  int64_t pause_ = 0;
  raft::Time next_attempt_;
  // In hundredths of an entry: how many arrived per spacing before pacing
  // (0 unless it is pacing), and how far the load has deviated since.
  int64_t usual_ = 0;
  int64_t shortfall_ = 0;
  int64_t excess_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_SYNC_PACER_H_
