#include "tools/debugger/node_pause.h"

#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

using Certainty = NodePause::Certainty;

NodePause PauseOf(int idle_ms, int overdue_ms, int waited_ms, bool backlog) {
  return EstimatePause({raft::Millis(idle_ms), raft::Millis(overdue_ms),
                        raft::Millis(waited_ms), backlog});
}

TEST(NodePauseTest, BeginsWithTheFirstMessageThatWaited) {
  EXPECT_EQ(PauseOf(1'500, 200, 1'460, true),
            (NodePause{raft::Millis(1'460), Certainty::kExact}));
  EXPECT_EQ(PauseOf(1'200, 0, 1'160, true),
            (NodePause{raft::Millis(1'160), Certainty::kAmbiguous}));
}

TEST(NodePauseTest, ADistantDeadlineGivesOnlyALowerBound) {
  EXPECT_EQ(PauseOf(1'500, 200, 0, false),
            (NodePause{raft::Millis(200), Certainty::kLowerBound}));
  EXPECT_EQ(PauseOf(3'000, 0, 2'000, true),
            (NodePause{raft::Millis(2'000), Certainty::kAmbiguousLowerBound}));
  EXPECT_EQ(PauseOf(1'500, 1'450, 0, false),
            (NodePause{raft::Millis(1'450), Certainty::kExact}));
}

TEST(NodePauseTest, LateMessagesAloneAreNoPause) {
  EXPECT_EQ(PauseOf(900, 0, 850, false).length, raft::Millis(0));
  EXPECT_EQ(PauseOf(20, 0, 5'000, true).length, raft::Millis(20));
}

}  // namespace
}  // namespace raregistry::tools
