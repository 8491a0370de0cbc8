// The rules of ServerSlots, under random sequences of events.
#include "registry/program/server_slots.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <random>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

// Keeps its own record of all unfinished jobs, oldest first.
class SlotsHost {
 public:
  enum class State : uint8_t { kQueued, kActive, kWaiting };

  SlotsHost(size_t bound, uint64_t seed)
      : bound_(bound), slots_(bound), random_(seed) {}

  void Step(bool adds) {
    if (adds && (jobs_.empty() || random_() % 5 == 0)) {
      jobs_.push_back({.id = slots_.Add()});
    } else {
      Change(random_() % jobs_.size());
    }
    while (const auto job = slots_.Next()) Begin(*job);
    CheckNothingWaitsNeedlessly();
    EXPECT_EQ(slots_.size(), jobs_.size());
  }
  bool empty() const { return jobs_.empty(); }
  size_t begun_in_reserve() const { return begun_in_reserve_; }

 private:
  struct Job {
    ServerSlots::Job id = 0;
    State state = State::kQueued;
    bool stop = false;
    bool reserve = false;
  };

  size_t Count(State state, bool reserve) const {
    return std::ranges::count_if(jobs_, [&](const Job& job) {
      return job.state == state && job.reserve == reserve;
    });
  }

  void Change(size_t index) {
    Job& job = jobs_[index];
    if (random_() % 8 == 0) {
      slots_.MarkStop(job.id);
      job.stop = true;
    } else if (job.state == State::kWaiting) {
      slots_.Resume(job.id);
      job.state = State::kActive;
    } else if (job.state == State::kActive && random_() % 2 == 0) {
      slots_.Wait(job.id);
      job.state = State::kWaiting;
    } else if (job.state == State::kActive) {
      EXPECT_EQ(slots_.MustYield(job.id),
                job.reserve || Count(State::kQueued, false) > 0 ||
                    Count(State::kActive, false) > bound_);
      slots_.Finish(job.id);
      jobs_.erase(jobs_.begin() + static_cast<std::ptrdiff_t>(index));
    }
  }

  void Begin(ServerSlots::Job id) {
    const bool full = Count(State::kActive, false) >= bound_;
    if (full) {
      EXPECT_EQ(Count(State::kActive, true), 0u) << "exceeds the bound";
      ++begun_in_reserve_;
    }
    const auto oldest = std::ranges::find_if(jobs_, [&](const Job& job) {
      return job.state == State::kQueued && (job.stop || !full);
    });
    ASSERT_NE(oldest, jobs_.end()) << "exceeds the bound";
    ASSERT_EQ(oldest->id, id) << "overtakes an older job";
    oldest->state = State::kActive;
    oldest->reserve = full;
  }

  void CheckNothingWaitsNeedlessly() const {
    for (const Job& job : jobs_) {
      if (job.state != State::kQueued) continue;
      EXPECT_GE(Count(State::kActive, false), bound_);
      EXPECT_TRUE(!job.stop || Count(State::kActive, true) > 0);
    }
  }

  const size_t bound_;
  ServerSlots slots_;
  std::mt19937_64 random_;
  std::vector<Job> jobs_;
  size_t begun_in_reserve_ = 0;
};

TEST(ServerSlotsTest, KeepsTheBoundAndTheOrderAndFinishesEveryJob) {
  size_t begun_in_reserve = 0;
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SlotsHost host(1 + seed % 4, seed);
    for (int i = 0; i < 300; ++i) host.Step(/*adds=*/true);
    for (int i = 0; i < 100'000 && !host.empty(); ++i) {
      host.Step(/*adds=*/false);
    }
    EXPECT_TRUE(host.empty());
    begun_in_reserve += host.begun_in_reserve();
  }
  EXPECT_GT(begun_in_reserve, 200u);
}

TEST(ServerSlotsTest, UrgentAndOrdinaryJobsTakeTurnsOnOneThread) {
  ServerSlots slots(1);
  for (const bool urgent : {false, false, true, true, true}) slots.Add(urgent);
  for (const ServerSlots::Job job : {3, 1, 4, 2, 5}) {
    ASSERT_EQ(slots.Next(), job);
    slots.Finish(job);
  }
}

TEST(ServerSlotsTest, LowerTagsBeginFirstButNoOtherJobStarves) {
  ServerSlots slots(1);
  for (const uint64_t tag : {7, 3, 0, 7, 5}) slots.Add(/*urgent=*/false, tag);
  slots.Add(/*urgent=*/true);
  slots.Add(/*urgent=*/true);
  EXPECT_EQ(slots.size(), 7U);
  for (const ServerSlots::Job job : {6, 2, 7, 3, 5, 1, 4}) {
    ASSERT_EQ(slots.Next(), job);
    EXPECT_FALSE(slots.Next().has_value());
    slots.Finish(job);
  }
}

TEST(ServerSlotsTest, OneNestedJobPassesJobsThatResumedAboveTheBound) {
  ServerSlots slots(1);
  const ServerSlots::Job resumed = slots.Add();
  ASSERT_EQ(slots.Next(), resumed);
  slots.Wait(resumed);
  const ServerSlots::Job running = slots.Add();
  ASSERT_EQ(slots.Next(), running);
  const ServerSlots::Job outer = slots.Add(false, 1);
  const ServerSlots::Job second = slots.Add(false, 3, /*nested=*/true);
  const ServerSlots::Job first = slots.Add(false, 2, /*nested=*/true);
  EXPECT_FALSE(slots.Next().has_value());
  slots.Resume(resumed);
  EXPECT_EQ(slots.Next(), first);
  EXPECT_FALSE(slots.Next().has_value());
  slots.Wait(first);  // Its own nested call must be able to pass too.
  EXPECT_EQ(slots.Next(), second);
  slots.Resume(first);
  for (const ServerSlots::Job job : {first, second, resumed}) slots.Finish(job);
  EXPECT_FALSE(slots.Next().has_value());
  slots.Finish(running);
  EXPECT_EQ(slots.Next(), outer);
}

TEST(ServerSlotsTest, NestedJobsPassOnlyALimitedNumberOfTimesInARow) {
  ServerSlots slots(1);
  const ServerSlots::Job resumed = slots.Add();
  ASSERT_EQ(slots.Next(), resumed);
  slots.Wait(resumed);
  slots.Add();
  ASSERT_TRUE(slots.Next().has_value());
  slots.Resume(resumed);
  for (size_t i = 0; i < 2 * ServerSlots::kPassesPerJob; ++i) {
    const ServerSlots::Job nested = slots.Add(false, 1, /*nested=*/true);
    ASSERT_EQ(slots.Next(), nested);
    slots.Wait(nested);
    slots.Resume(nested);
  }
  slots.Add(false, 1, /*nested=*/true);
  EXPECT_FALSE(slots.Next().has_value());
}

TEST(ServerSlotsTest, UrgentJobsBeginFirstButKeepToTheirShare) {
  ServerSlots slots(3);
  slots.set_urgent_max(1);
  const ServerSlots::Job ordinary = slots.Add();
  const ServerSlots::Job first = slots.Add(/*urgent=*/true);
  const ServerSlots::Job second = slots.Add(/*urgent=*/true);
  EXPECT_EQ(slots.Next(), first);
  EXPECT_EQ(slots.Next(), ordinary);
  slots.Wait(first);
  EXPECT_FALSE(slots.Next().has_value());
  EXPECT_EQ(slots.size(), 3U);
  slots.Resume(first);
  slots.Finish(first);
  EXPECT_EQ(slots.Next(), second);
}

}  // namespace
}  // namespace raregistry::registry
