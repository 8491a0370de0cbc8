#include "net/server/long_turns.h"

#include <cstddef>
#include <cstdint>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

raft::Time AtMs(int64_t ms) { return raft::Time(1'000 * ms); }

TEST(LongTurns, NamesTheWorkAndItsClient) {
  registry::TurnWork work{.cause = {.operation = "Unregister"}};
  work.spent[static_cast<size_t>(registry::Job::kApply)] = 200'000'000;
  EXPECT_EQ(LongTurns::Describe(raft::Millis(240), work, "session 7"),
            "this node served nobody else for 240 ms, mostly while applying "
            "Raft log entries (Unregister) for session 7");
  EXPECT_THAT(LongTurns::Describe(raft::Millis(9'000), work, "session 7"),
              testing::HasSubstr("little work"));
}

TEST(LongTurns, LogsOncePerMinuteUnlessItGetsWorse) {
  LongTurns turns;
  EXPECT_FALSE(turns.OnTurn(AtMs(0), AtMs(99)));
  EXPECT_TRUE(turns.OnTurn(AtMs(100), AtMs(200)));
  EXPECT_FALSE(turns.OnTurn(AtMs(200), AtMs(350)));
  EXPECT_TRUE(turns.OnTurn(AtMs(400), AtMs(600)));
  EXPECT_TRUE(turns.OnTurn(AtMs(61'000), AtMs(61'100)));
}

TEST(LongTurns, ExplainOnlyRecentDelaysOfTheirOwnSize) {
  LongTurns turns;
  EXPECT_FALSE(turns.Explain(raft::Millis(300), AtMs(0)));
  turns.OnTurn(AtMs(0), AtMs(400));
  EXPECT_TRUE(turns.Explain(raft::Millis(500), AtMs(500)));
  EXPECT_FALSE(turns.Explain(raft::Millis(2'000), AtMs(500)));
  EXPECT_FALSE(turns.Explain(raft::Millis(500), AtMs(6'000)));
}

}  // namespace
}  // namespace raregistry::net
