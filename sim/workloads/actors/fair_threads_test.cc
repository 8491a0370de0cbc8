// Which calls an overloaded host serves, and which it refuses.
#include <algorithm>
#include <vector>

#include "gtest/gtest.h"
#include "sim/workloads/actors/fleet.h"

namespace raregistry::sim {
namespace {

// Calls at a constant rate, to each of its keys in turn.
struct CallStream {
  size_t caller = 0;
  int keys = 1'000'000;  // each key is used once
  int per_second = 100;
  int took_ms = 0;
  int method = 1;
  int timeout_ms = 5'000;
  bool nested = false;
  int from_ms = 0;
  int callers = 1;  // from `caller` on, in turn
  int until_ms = 1'000'000;
};

class FairThreadsTest : public testing::Test {
 protected:
  static constexpr int kLoadMs = 12'000;
  // Asks for 18 of the 16 threads.
  static constexpr CallStream kBatchJob{
      .per_second = 200, .took_ms = 90, .from_ms = 1'000};

  // Runs the streams, and checks that the threads were used for calls that
  // succeeded. Returns the percentage of each stream's calls that succeeded.
  static std::vector<int> Serve(const std::vector<CallStream>& streams,
                                const Fleet::HostOptions& options = {},
                                int commit_ms = 3) {
    size_t callers = 0;
    for (const CallStream& one : streams) {
      callers = std::max(callers, one.caller + one.callers);
    }
    Fleet fleet(callers);
    const size_t host = fleet.AddHost(options);
    fleet.SetCommitTime(commit_ms);
    std::vector<size_t> stream_of;
    std::vector<int> started(streams.size());
    for (int ms = 0; ms < kLoadMs; ++ms) {
      for (size_t i = 0; i < streams.size(); ++i) {
        const CallStream& one = streams[i];
        while (ms < one.until_ms &&
               started[i] * 1'000 < one.per_second * (ms - one.from_ms)) {
          const int key =
              static_cast<int>(i) * 1'000'000 + started[i]++ % one.keys;
          fleet.Start({one.caller + key % one.callers, key, one.took_ms,
                       one.method, one.timeout_ms, one.nested});
          stream_of.push_back(i);
        }
      }
      fleet.Run(1);
    }
    fleet.Run(5'000);
    EXPECT_EQ(fleet.Queued(host), 0U);
    std::vector<int> percent(streams.size());
    int work_ms = 0;
    for (size_t id = 0; id < stream_of.size(); ++id) {
      const Fleet::Call& call = fleet.calls()[id];
      if (call.done.error != registry::Error::kOk) continue;
      percent[stream_of[id]] += 100;
      work_ms += call.took_ms;
    }
    for (size_t i = 0; i < streams.size(); ++i) percent[i] /= started[i];
    if (options.start_ms == 0) {
      EXPECT_GE(work_ms, Fleet::kThreads * (kLoadMs - kBatchJob.from_ms));
    }
    return percent;
  }
};

TEST_F(FairThreadsTest, AQuickKeyKeepsItsCallsBesideABatchJob) {
  CallStream job = kBatchJob;
  job.per_second = 300;  // so that its calls soon become late
  for (const CallStream& quick :
       {CallStream{.keys = 1}, CallStream{.caller = 1, .keys = 1},
        CallStream{.caller = 1, .keys = 1, .from_ms = 8'000}}) {
    const std::vector<int> percent = Serve({quick, job});
    EXPECT_GE(percent[0], 95);
    EXPECT_LT(percent[1], 90);
  }
}

TEST_F(FairThreadsTest, AJobGainsNothingFromManySessions) {
  CallStream workers = kBatchJob;
  workers.caller = 2;
  workers.callers = 40;
  CallStream job = kBatchJob;
  job.per_second = 100;
  const CallStream quick{.keys = 1, .timeout_ms = 500};
  const CallStream modest{.caller = 1, .per_second = 2, .took_ms = 90};
  const std::vector<int> percent = Serve({quick, modest, job, workers});
  EXPECT_GE(percent[0], 95);
  EXPECT_GE(percent[1], 95);
}

// It needs half a thread, and its share is a little more.
TEST_F(FairThreadsTest, ABusyKeyBelowItsShareKeepsItsCalls) {
  const CallStream busy{.keys = 1, .per_second = 50, .took_ms = 10};
  const CallStream hot{.keys = 24, .per_second = 60, .took_ms = 500};
  EXPECT_GE(Serve({busy, hot})[0], 95);
}

TEST_F(FairThreadsTest, ASlowBurstOfAQuickMethodDoesNotStayAhead) {
  const CallStream before{.until_ms = 900};
  const CallStream burst{.per_second = 100'000,
                         .took_ms = 90,
                         .from_ms = 1'000,
                         .until_ms = 1'010};
  const CallStream modest{.caller = 1,
                          .keys = 1,
                          .per_second = 4,
                          .took_ms = 90,
                          .timeout_ms = 2'000};
  EXPECT_GE(Serve({modest, before, burst, kBatchJob})[0], 95);
}

TEST_F(FairThreadsTest, AQuickKeyKeepsItsCallsIfSavesAreSlowOrAbsent) {
  const CallStream quick{.keys = 1, .timeout_ms = 1'000};
  EXPECT_GE(Serve({quick, kBatchJob}, {}, /*commit_ms=*/80)[0], 95);
  EXPECT_GE(Serve({quick, kBatchJob}, {.durable = false})[0], 95);
}

TEST_F(FairThreadsTest, FreshKeysWithAQuickMethodKeepTheirCalls) {
  const CallStream quick{.took_ms = 1, .method = 100, .timeout_ms = 500};
  EXPECT_GE(Serve({quick, kBatchJob})[0], 95);
}

// Only its caller tells a new key's first call from those of the job.
TEST_F(FairThreadsTest,
       AModestCallerOfFreshKeysKeepsItsCallsBesideManyCallers) {
  const CallStream modest{.per_second = 20, .timeout_ms = 2'000};
  const CallStream job{.caller = 1,
                       .per_second = 100,
                       .took_ms = 240,
                       .from_ms = 1'000,
                       .callers = 10};
  CallStream late = modest;
  late.from_ms = 5'000;
  EXPECT_GE(Serve({modest, job})[0], 95);
  EXPECT_GE(Serve({late, job})[0], 95);
}

// Its keys are no lighter than those of the job.
TEST_F(FairThreadsTest, AModestCallerKeepsItsCalls) {
  CallStream job = kBatchJob;
  job.per_second = 600;
  for (const bool nested : {false, true}) {
    for (const int keys : {1, 1'000'000}) {
      SCOPED_TRACE(testing::Message() << keys << " keys, nested: " << nested);
      job.nested = nested;
      const CallStream modest{.caller = 1,
                              .keys = keys,
                              .per_second = 8,
                              .took_ms = 90,
                              .timeout_ms = 1'000};
      EXPECT_GE(Serve({modest, job})[0], 95);
    }
  }
}

TEST_F(FairThreadsTest, TheRefusalsFallOnHotKeysThatAreGreedy) {
  const CallStream light{.per_second = 1'000, .took_ms = 9, .timeout_ms = 500};
  const CallStream hot{.caller = 1,
                       .keys = 200,
                       .per_second = 150,
                       .took_ms = 200,
                       .method = 100,
                       .from_ms = 1'000};
  const CallStream hottest{.caller = 1, .keys = 1, .took_ms = 50};
  const std::vector<int> percent = Serve({light, hot, hottest});
  EXPECT_GE(percent[0], 95);
  EXPECT_LT(percent[1], 50);
  EXPECT_LT(percent[2], 50);
}

TEST_F(FairThreadsTest, ASlowCallRunsBesideManyBusySessions) {
  const CallStream slow{
      .per_second = 1, .took_ms = 1'000, .method = 1'000, .timeout_ms = 2'500};
  const CallStream busy{
      .caller = 1, .keys = 40, .per_second = 400, .took_ms = 50, .callers = 40};
  EXPECT_GE(Serve({slow, busy})[0], 95);
}

// The light keys need 12 threads, which is less than their share.
TEST_F(FairThreadsTest, SlowKeysThatAreAlwaysBusyGetOnlyTheirShare) {
  const CallStream light{
      .keys = 300, .per_second = 600, .took_ms = 20, .timeout_ms = 2'000};
  for (const size_t caller : {0, 1}) {
    const CallStream slow{.caller = caller,
                          .keys = 12,
                          .per_second = 15,
                          .took_ms = 1'000,
                          .method = 1'000};
    EXPECT_GE(Serve({light, slow})[0], 95) << caller;
  }
}

// The first 32 slow calls arrive before the host knows that they are slow.
TEST_F(FairThreadsTest, LightKeysOfOneCallerBesideSlowKeysOfSeveral) {
  const CallStream light{
      .keys = 300, .per_second = 600, .took_ms = 20, .timeout_ms = 2'000};
  const CallStream slow{.caller = 1,
                        .keys = 32,
                        .per_second = 40,
                        .took_ms = 1'000,
                        .method = 1'000,
                        .callers = 4};
  EXPECT_GE(Serve({light, slow})[0], 95);
}

TEST_F(FairThreadsTest, StartHooksCountAsThreadTime) {
  const CallStream quick{.keys = 1, .took_ms = 1};
  const CallStream fresh{.per_second = 60, .from_ms = 1'000};
  EXPECT_GE(Serve({quick, fresh}, {.start_ms = 399})[0], 95);
}

TEST_F(FairThreadsTest, AFloodOfLightKeysDoesNotStarveAHeavyKey) {
  const CallStream heavy{.per_second = 2, .took_ms = 100, .method = 100};
  const CallStream flood{.keys = 3'000, .per_second = 810, .took_ms = 20};
  EXPECT_GE(Serve({heavy, flood})[0], 95);
}

// The slow calls begin while the host is overloaded, and its queue is gone soon
// afterward.
TEST_F(FairThreadsTest, ABusyHostServesSlowCallsAboutAsSoonAsOthers) {
  struct Load {
    int quick_callers, slow_callers, slow_ms;
  };
  for (const Load load : {Load{64, 1, 1'500}, Load{256, 1, 400},
                          Load{256, 1, 4'000}, Load{64, 12, 1'500}}) {
    SCOPED_TRACE(testing::Message()
                 << load.quick_callers << " beside " << load.slow_callers);
    Fleet fleet;
    fleet.AddHost({});
    for (int key = 1'000; key < 1'100; ++key) {
      fleet.Start({.key = key, .took_ms = 200, .timeout_ms = 500});
    }
    const size_t burst = fleet.calls().size();
    std::vector<size_t> last(load.quick_callers + load.slow_callers, 0);
    for (int ms = 0; ms < 16'000; ++ms, fleet.Run(1)) {
      for (int key = 0; key < std::ssize(last); ++key) {
        if (last[key] != 0 && fleet.calls()[last[key]].end == raft::Time()) {
          continue;
        }
        last[key] = fleet.calls().size();
        fleet.Start({.key = key,
                     .took_ms = key < load.slow_callers ? load.slow_ms : 20});
      }
    }
    const raft::Time recovered = fleet.calls()[0].end + raft::Millis(7'000);
    const int round_ms =
        load.quick_callers * 20 / (Fleet::kThreads - load.slow_callers);
    int slow_calls = 0;
    for (size_t id = burst; id < fleet.calls().size(); ++id) {
      const Fleet::Call& call = fleet.calls()[id];
      const raft::Time began = raft::Time(call.deadline.micros() - 5'000'000);
      if (began < recovered || call.end == raft::Time()) continue;
      slow_calls += call.took_ms == load.slow_ms ? 1 : 0;
      ASSERT_EQ(call.done.error, registry::Error::kOk) << call.done.text;
      ASSERT_LE((call.end - began).value() / 1'000,
                call.took_ms + 2 * round_ms + 100);
    }
    EXPECT_GE(slow_calls, load.slow_callers);
  }
}

// Neither the slow calls that wait for the strain to end, nor those that seem
// overdue while they run, may prolong it.
TEST_F(FairThreadsTest, ManySlowKeysAreServedAgainAfterAnOverload) {
  Fleet fleet(2);
  fleet.AddHost({});
  std::vector<size_t> last(512, 0);
  std::vector<size_t> slow;
  for (int ms = 0; ms < 24'000; ++ms, fleet.Run(1)) {
    for (int key = 0; ms == 3'000 && key < 100; ++key) {
      fleet.Start({.key = 2'000 + key, .took_ms = 200, .timeout_ms = 500});
    }
    for (int key = 0; key < std::ssize(last); ++key) {
      if (last[key] == 0 || fleet.calls()[last[key]].end != raft::Time()) {
        last[key] = fleet.calls().size();
        fleet.Start({.key = key, .took_ms = 10});
      }
    }
    if (ms % 125 == 0) {
      if (ms >= 15'000 && ms < 20'000) slow.push_back(fleet.calls().size());
      fleet.Start({.key = 1'000 + ms / 125 % 24, .took_ms = 600});
    }
    if (ms % 2'000 == 0) {
      fleet.Start(
          {.caller = 1, .key = 10'000 + ms, .took_ms = 400, .timeout_ms = 600});
    }
  }
  for (const size_t id : slow) {
    const Fleet::Call& call = fleet.calls()[id];
    EXPECT_EQ(call.done.error, registry::Error::kOk) << call.end.micros();
  }
}

TEST_F(FairThreadsTest, ANewCallerIsNotTakenForTheSlowCallersOfItsMethod) {
  Fleet fleet(3);
  fleet.AddHost({});
  std::vector<size_t> last(76, 0);
  std::vector<size_t> modest;
  for (int ms = 0; ms < 10'000; ++ms, fleet.Run(1)) {
    for (int key = 0; key < std::ssize(last) && ms >= (key < 64 ? 0 : 500);
         ++key) {
      if (last[key] == 0 || fleet.calls()[last[key]].end != raft::Time()) {
        last[key] = fleet.calls().size();
        fleet.Start({key < 64 ? 0U : 1U, key, key < 64 ? 20 : 1'500});
      }
    }
    if (ms >= 5'000 && ms < 9'000 && ms % 100 == 0) {
      modest.push_back(fleet.calls().size());
      fleet.Start({.caller = 2, .key = ms, .took_ms = 5, .timeout_ms = 300});
    }
  }
  EXPECT_GE(std::ranges::count(
                modest, registry::Error::kOk,
                [&](size_t id) { return fleet.calls()[id].done.error; }),
            38);
}

}  // namespace
}  // namespace raregistry::sim
