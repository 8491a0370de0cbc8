// Compares ChangeTimes with a map of all kept changes.
#include "net/server/change_times.h"

#include <map>

#include "gtest/gtest.h"
#include "net/server/catch_up_tracker.h"
#include "raft/base/digest.h"

namespace raregistry::net {
namespace {

// The history keeps 20 changes, and shows each one up to three turns late.
TEST(ChangeTimesTest, KnowsEveryKeptChangeInBoundedMemory) {
  for (const uint64_t one_in : {1, 3, 500}) {
    ChangeTimes times;
    ChangeTimes::Kept kept;
    std::map<raft::Index, int64_t> changes;
    for (uint64_t turn = 1; turn < 20'000; ++turn) {
      const raft::Index applied(2 * turn);
      const auto unix_ms = static_cast<int64_t>(turn % 100 < 10 ? 0 : turn / 2);
      if (raft::Mix(turn) % one_in == 0) changes[applied - turn % 2] = unix_ms;
      if (changes.size() > 20) {
        kept.begin = changes.extract(changes.begin()).key();
      }
      if (turn % 4 == 0) {
        kept.through = applied;
        if (!changes.empty()) kept.newest = changes.rbegin()->first;
      }
      times.OnApplied(applied, unix_ms, kept);
      for (const auto& [revision, time] : changes) {
        ASSERT_EQ(times.TimeOf(revision), time) << turn;
      }
      ASSERT_LE(times.size(), 5U * 21);
    }
  }
}

TEST(ChangeTimesTest, AFollowerThatLagsForASecondIsCatchingUp) {
  CatchUpTracker tracker(raft::Millis(1'000), /*tolerates_lag=*/false);
  for (int64_t ms = 0; ms <= 1'500; ms += 100) {
    const raft::Time now(ms * 1'000);
    tracker.OnLeaderMessage(raft::AppendRequest{.commit = raft::Index(5 + ms)},
                            now);
    tracker.OnTurnEnd({.applied = raft::Index(5), .applied_in_term = true},
                      now);
    EXPECT_EQ(tracker.caught_up(), ms <= 1'000) << ms;
  }
}

}  // namespace

}  // namespace raregistry::net
