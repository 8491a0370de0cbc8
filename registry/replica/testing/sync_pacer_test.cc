// The pacer in a model of a disk and its writers.
#include "registry/replica/sync_pacer.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

struct PacedWorld {
  int64_t per_second = 0;  // writes that arrive at random
  int writers = 0;         // that each wait for their response
  int budget = 120;        // syncs per 100 ms; 0: any number
  // Other nodes commit the writes while this disk stalls.
  bool outvoted = false;
  bool paces = true;
  uint64_t seed = 1;
  int64_t alternates_with = 0;  // the rate of every other second
  int64_t writers_from_us = 0;  // they replace the random writes
};

struct PacedResult {
  size_t writes = 0;
  size_t paced = 0;
  int64_t p50_us = 0;
  int64_t p99_us = 0;
};

// Runs 30 s in steps of 50 us. A sync takes 200 us.
PacedResult RunPaced(const PacedWorld& world) {
  constexpr int64_t kStep = 50;
  constexpr int64_t kWindow = 100'000;
  SyncPacer pacer(raft::Micros(world.paces ? 2'000 : 0), raft::Millis(8));
  std::deque<int64_t> arrivals;
  for (int i = 0; i < world.writers; ++i) {
    arrivals.push_back(world.writers_from_us + i * kStep);
  }
  std::vector<int64_t> waiting;
  std::vector<int64_t> syncing;
  std::vector<int64_t> latencies;
  PacedResult result;
  int64_t ends = 0;
  int spent = 0;
  bool stalled = false;
  bool waited = false;
  for (int64_t now = 0; now < 30'000'000; now += kStep) {
    if (now % kWindow == 0) spent = 0;
    const auto draw =
        static_cast<int64_t>(raft::Mix(world.seed, now) % 1'000'000);
    const bool replaced = world.writers > 0 && now >= world.writers_from_us;
    const bool other =
        world.alternates_with > 0 && (now + 700'000) / 1'000'000 % 2 == 1;
    const int64_t rate = other ? world.alternates_with : world.per_second;
    if (!replaced && draw < rate * kStep) waiting.push_back(now);
    for (; !arrivals.empty() && arrivals.front() <= now; arrivals.pop_front()) {
      waiting.push_back(now);
    }
    if (world.outvoted && stalled && now % 500 == 0) waiting.push_back(-1);
    if (!syncing.empty() && now >= ends) {
      pacer.OnEnd(raft::Time(now));
      stalled = false;
      for (const int64_t arrived : syncing) {
        if (arrived < 0) continue;
        latencies.push_back(now - arrived);
        if (world.writers == 0 || arrived < world.writers_from_us) continue;
        arrivals.push_back(std::max(
            now + 300, arrivals.empty() ? 0 : arrivals.back() + kStep));
      }
      syncing.clear();
    }
    if (!syncing.empty() || waiting.empty()) continue;
    if (pacer.NextSync(waiting.size()) > raft::Time(now)) {
      waited = true;
      continue;
    }
    result.paced += waited;
    waited = false;
    pacer.OnBegin(raft::Time(now), waiting.size());
    syncing.swap(waiting);
    stalled = world.budget > 0 && ++spent > world.budget;
    ends = 200 + (stalled ? (now / kWindow + 1) * kWindow : now);
  }
  std::ranges::sort(latencies);
  result.writes = latencies.size();
  result.p50_us = latencies[latencies.size() / 2];
  result.p99_us = latencies[latencies.size() * 99 / 100];
  return result;
}

TEST(SyncPacer, ASteadyLoadStaysWithinTheDisksBudget) {
  for (const int64_t rate : {2'000, 5'000}) {
    SCOPED_TRACE(rate);
    const int budget = rate == 2'000 ? 150 : 300;
    const PacedResult unpaced =
        RunPaced({.per_second = rate, .budget = budget, .paces = false});
    EXPECT_GT(unpaced.p99_us, 15'000);
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      const PacedResult paced =
          RunPaced({.per_second = rate, .budget = budget, .seed = seed});
      EXPECT_LT(paced.p99_us, unpaced.p99_us * 2 / 5) << "seed " << seed;
      EXPECT_LE(paced.p50_us, 1'500) << "seed " << seed;
    }
  }
}

TEST(SyncPacer, PacingResumesAfterAChangeOfLoad) {
  for (const int64_t rate : {2'000, 3'000, 6'000, 8'000}) {
    const PacedResult result =
        RunPaced({.per_second = 4'000, .alternates_with = rate});
    EXPECT_GT(result.paced, 10'000U) << rate;  // of 15,000 spacings
  }
}

TEST(SyncPacer, ADiskThatMostlyStallsIsPaced) {
  EXPECT_LE(RunPaced({.per_second = 3'000, .budget = 55}).p50_us, 1'500);
}

TEST(SyncPacer, ADiskThatDoesNotStallIsNeverPaced) {
  EXPECT_EQ(RunPaced({.per_second = 5'000, .budget = 0}).paced, 0U);
  EXPECT_EQ(RunPaced({.writers = 16, .budget = 0}).paced, 0U);
}

TEST(SyncPacer, WritersThatWaitForTheStalledDiskAreNeverPaced) {
  for (const int writers : {1, 2, 7, 8, 16, 32}) {
    EXPECT_EQ(RunPaced({.writers = writers}).paced, 0U) << writers;
  }
}

TEST(SyncPacer, ALoneWriterEndsPacingThatAPileOfItsEntriesBegan) {
  const PacedResult result = RunPaced({.writers = 1, .outvoted = true});
  EXPECT_GT(result.paced, 0U);
  EXPECT_LT(result.paced, result.writes / 100);  // It stays outside the p99.
}

TEST(SyncPacer, NewWritersDoNotInheritThePacingOfAnEarlierLoad) {
  for (const int writers : {1, 16}) {
    PacedWorld world{.per_second = 5'000,
                     .writers = writers,
                     .budget = writers == 1 ? 150 : 300,
                     .writers_from_us = 1'000'000};
    const PacedResult paced = RunPaced(world);
    EXPECT_GT(paced.paced, 100U);
    world.paces = false;
    EXPECT_GE(paced.writes, RunPaced(world).writes * 98 / 100) << writers;
  }
}

TEST(SyncPacer, WritersThatWaitKeepTheirThroughput) {
  for (const int writers : {8, 12, 16, 20, 24, 28, 32, 64}) {
    for (const int budget : {100, 300, 450}) {
      const PacedResult unpaced =
          RunPaced({.writers = writers, .budget = budget, .paces = false});
      EXPECT_GE(RunPaced({.writers = writers, .budget = budget}).writes,
                unpaced.writes * 98 / 100)
          << writers << " writers, budget " << budget;
    }
  }
}

}  // namespace
}  // namespace raregistry::registry
