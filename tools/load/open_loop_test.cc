#include "tools/load/open_loop.h"

#include <deque>
#include <random>

#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

// The generator and the cluster stall at random, and the run ends at any time.
TEST(OpenLoopTest, AccountsForExactlyTheRequestsOfItsInterval) {
  std::mt19937 random(1);
  const auto up_to = [&](uint32_t micros) {
    return raft::Duration(static_cast<int64_t>(random() % micros) + 1);
  };
  for (int round = 0; round < 1000; ++round) {
    const uint64_t rate = 1 + random() % 500;
    const raft::Time begin(5'000'000);
    const raft::Time end = begin + up_to(2'000'000);
    const raft::Time interrupted = begin + up_to(4'000'000);
    OpenLoop loop(rate, begin);
    loop.EndAt(end);
    std::deque<raft::Time> waiting(random() % 200, raft::Time(4'999'999));
    uint64_t counted = 0;
    raft::Time now = begin;
    while (now < interrupted) {
      now = now + up_to(random() % 20 == 0 ? 4'000'000 : 50'000);
      for (; loop.due() <= now && waiting.size() < 256; loop.OnSent()) {
        ASSERT_TRUE(loop.due() < end);
        waiting.push_back(loop.due());
      }
      for (auto n = random() % 40; n > 0 && !waiting.empty(); --n) {
        counted += loop.OnResponse(waiting.front()) ? 1 : 0;
        waiting.pop_front();
      }
    }
    const raft::Time stop = now + raft::Duration(1);
    loop.EndAt(stop);
    const auto micros =
        static_cast<uint64_t>((std::min(stop, end) - begin).value());
    uint64_t scheduled = 0;
    while (scheduled * 1'000'000 < micros * rate) ++scheduled;
    std::erase_if(waiting, [&](raft::Time time) { return time < begin; });
    ASSERT_EQ(loop.in_flight(), waiting.size());
    ASSERT_EQ(counted + loop.in_flight() + loop.unsent(), scheduled);
    ASSERT_LE(
        counted * 1'000'000 / static_cast<uint64_t>(loop.Elapsed(now).value()),
        rate);
  }
}

TEST(OpenLoopTest, StopsAtItsLimit) {
  OpenLoop loop(1, raft::Time(0), 2);
  loop.OnSent();
  EXPECT_EQ(loop.due(), raft::Time(1'000'000));
  loop.OnSent();
  loop.EndAt(raft::Time(9'000'000));
  EXPECT_EQ(loop.due(), raft::Time::Never());
  EXPECT_EQ(loop.Elapsed(raft::Time(1'000'100)), raft::Millis(2000));
}

}  // namespace

}  // namespace raregistry::tools
