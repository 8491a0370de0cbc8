// Tests which waiting requests a change wakes.
#include "registry/watch/watchers.h"

#include <algorithm>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

constexpr Revision kWatched{1};

Watcher Of(uint64_t request, KeyRange range, uint64_t connection = 1) {
  return {.connection = ConnectionId(connection),
          .request = request,
          .asked = {.range = std::move(range), .after = Revision(10)},
          .registry = kWatched,
          .until = raft::Time(static_cast<int64_t>(100 * request))};
}

// With the smallest budget, so that everything takes many turns.
class WatchersTest : public testing::Test {
 protected:
  WatchersTest() {
    history_.Begin(Revision(20));
    Add(Of(1, KeyRange::OfKey("a")));
    Add(Of(2, KeyRange::OfKey("b"), /*connection=*/2));
    Add(Of(3, KeyRange()));
    Add(Of(4, KeyRange::OfPrefix("b")));
  }
  void Add(Watcher watcher) { watchers_.Add(std::move(watcher), Revision(10)); }
  std::vector<uint64_t> TakeWoken() {
    std::vector<uint64_t> requests;
    while (const std::optional<Watcher> watcher = watchers_.TakeWoken()) {
      requests.push_back(watcher->request);
      after_ = watcher->asked.after;
    }
    return requests;
  }
  std::vector<uint64_t> Wake(const std::string& key, uint64_t revision = 11,
                             Pid pid = {}) {
    const ChangeView change{kWatched, Revision(revision), key, {.pid = pid}};
    TurnBudget budget(1);
    while (!watchers_.OnChange(change, Revision(10), &budget)) budget.EndTurn();
    return TakeWoken();
  }
  std::vector<uint64_t> Sweep(raft::Time now) {
    for (TurnBudget budget(1); watchers_.NextDeadline() <= now;
         budget.EndTurn()) {
      watchers_.Sweep(now, history_, &budget);
    }
    return TakeWoken();
  }

  History history_{kHistoryChanges};
  Watchers watchers_;
  Revision after_;  // of the last watcher that was taken
};

TEST_F(WatchersTest, AReusedRequestNumberReplacesTheWatcher) {
  Add(Of(1, KeyRange::OfKey("c")));
  EXPECT_EQ(watchers_.size(), 4u);
  EXPECT_THAT(Wake("a"), ElementsAre(3));
  EXPECT_THAT(Wake("c"), ElementsAre(1));
}

TEST_F(WatchersTest, OnlyThoseThatAskedForItWake) {
  EXPECT_THAT(Wake("a"), UnorderedElementsAre(1, 3));
  EXPECT_THAT(Wake("a"), IsEmpty());
  EXPECT_THAT(Wake("b"), UnorderedElementsAre(2, 4));
  EXPECT_EQ(watchers_.size(), 0u);
  EXPECT_EQ(watchers_.bytes(), 0u);
}

TEST_F(WatchersTest, WhatAClientHasHeardElsewhereWakesNobody) {
  EXPECT_THAT(Wake("a", 10), IsEmpty());
}

TEST_F(WatchersTest, EndWithTheirTimeOrTheirConnection) {
  EXPECT_EQ(watchers_.NextDeadline(), raft::Time(100));
  EXPECT_THAT(Sweep(raft::Time(100)), ElementsAre(1));
  for (uint64_t i = 5; i < 100; ++i) Add(Of(i, KeyRange()));
  watchers_.Drop(ConnectionId(1));
  EXPECT_EQ(watchers_.size(), 1u);
  watchers_.WakeAll(history_);
  EXPECT_THAT(Sweep(raft::Time(100)), ElementsAre(2));
  // Nothing up to there was missed, though it may be forgotten by now.
  EXPECT_EQ(after_, Revision(20));
  EXPECT_EQ(watchers_.NextDeadline(), raft::Time::Never());
}

// A later change or timeout must not move a watcher past the changes it missed.
TEST_F(WatchersTest, AfterAGapNoneMovesOn) {
  watchers_.OnGap(kWatched, Revision(12));
  EXPECT_THAT(Wake("a", 19), IsEmpty());
  EXPECT_EQ(Sweep(raft::Time(1'000)).size(), 4u);
  EXPECT_EQ(after_, Revision(12));
}

TEST_F(WatchersTest, AConnectionWithManyWatchesDelaysNoOther) {
  for (uint64_t i = 5; i < 900; ++i) Add(Of(i, KeyRange::OfKey("a")));
  watchers_.WakeAll(history_);
  const std::vector<uint64_t> order = Sweep(raft::Time(0));
  ASSERT_EQ(order.size(), 899u);
  EXPECT_LE(std::ranges::find(order, 2) - order.begin(), 2);
}

TEST_F(WatchersTest, TheIndexFindsWhatAScanWould) {
  uint64_t draws = 0;
  const auto below = [&](uint64_t n) { return raft::Mix(7, ++draws) % n; };
  const auto key = [&] {
    return std::to_string(below(1'000)).substr(below(2));
  };
  const auto pid = [&] { return Pid{SessionId(1), below(2)}; };
  watchers_ = Watchers();
  std::vector<Watcher> waiting;
  for (uint64_t request = 1; request < 5'000; ++request) {
    const std::string from = key();
    Watcher watcher = Of(request, below(2) == 0 ? KeyRange::OfPrefix(from)
                                                : KeyRange{from, from + key()});
    if (below(20) == 0) watcher.asked.range.to.reset();
    if (below(4) == 0) watcher.asked.process = pid();
    Add(waiting.emplace_back(std::move(watcher)));
    if (below(10) > 0) continue;
    const std::string changed = key() + "5";
    const ChangeView change{.key = changed, .registration = {.pid = pid()}};
    std::vector<uint64_t> expected;
    std::erase_if(waiting, [&](const Watcher& one) {
      if (Matches(one.asked, change)) expected.push_back(one.request);
      return Matches(one.asked, change);
    });
    std::vector<uint64_t> woken = Wake(changed, 11, change.registration.pid);
    std::ranges::sort(woken);
    ASSERT_EQ(woken, expected);
  }
}

}  // namespace
}  // namespace raregistry::registry
