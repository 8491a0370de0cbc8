#include "sim/checkers/normal_state.h"

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

// The planted bugs of testdata/mutants/mixed test the rules for leaks.
TEST(WhyUnhealthy, OnlyALostMemberExcusesAnAlarm) {
  registry::StatusReply status{.leader = {1, 1},
                               .members = {{.node = {1, 1}}, {.node = {2, 1}}},
                               .counters = {{"reads", 7}}};
  const auto nobody = [](raft::NodeId) { return false; };
  const auto second = [](raft::NodeId node) { return node.slot == 2; };
  EXPECT_EQ(WhyUnhealthy(status, nobody), "");
  for (const char* alarm : {"stalled.n2", "clock_skew_ms"}) {
    status.counters = {{alarm, 1}};
    EXPECT_NE(WhyUnhealthy(status, nobody), "") << alarm;
    EXPECT_EQ(WhyUnhealthy(status, second), "") << alarm;
  }
  status.counters = {{"stalled.n1", 1}};
  EXPECT_NE(WhyUnhealthy(status, second), "");
  status.counters.clear();
  status.room = registry::Room::kShort;
  EXPECT_NE(WhyUnhealthy(status, nobody), "");
}

}  // namespace
}  // namespace raregistry::sim
