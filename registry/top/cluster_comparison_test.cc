#include "registry/top/cluster_comparison.h"

#include <cstdint>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

// Leader 0 stands for none.
StatusReply StatusWith(uint8_t node, uint8_t leader, uint64_t term,
                       const std::vector<uint8_t>& members) {
  StatusReply status{.cluster = raft::ClusterId(7),
                     .node = {node, 1},
                     .term = raft::Term(term)};
  if (leader != 0) status.leader = {leader, 1};
  for (const uint8_t member : members) {
    status.members.push_back({.node = {member, 1}});
  }
  return status;
}

bool Differ(const StatusReply& a, const StatusReply& b) {
  EXPECT_EQ(InDifferentClusters(a, b), InDifferentClusters(b, a));
  return InDifferentClusters(a, b);
}

TEST(ClusterComparisonTest, FindsClustersThatShareAToken) {
  EXPECT_TRUE(Differ(StatusWith(1, 1, 2, {1}), StatusWith(2, 2, 3, {2})))
      << "two restores";
  EXPECT_TRUE(Differ(StatusWith(1, 1, 2, {1}), StatusWith(2, 3, 5, {1, 2, 3})))
      << "a recovered node, and the rest of its old cluster";
  EXPECT_TRUE(
      Differ(StatusWith(1, 1, 2, {1, 2, 3}), StatusWith(2, 3, 2, {1, 2, 3})))
      << "two leaders in one term";
  StatusReply elsewhere = StatusWith(1, 1, 2, {1});
  elsewhere.members[0].peer_address = "other:7101";
  EXPECT_TRUE(Differ(StatusWith(1, 1, 2, {1}), elsewhere))
      << "one number twice";
}

TEST(ClusterComparisonTest, OutdatedViewsAreNotAnotherCluster) {
  const StatusReply now = StatusWith(4, 4, 9, {3, 4, 5});
  EXPECT_FALSE(Differ(now, now)) << "one node under two names";
  EXPECT_FALSE(Differ(now, StatusWith(5, 3, 8, {3, 4, 5})))
      << "a former leader";
  EXPECT_FALSE(Differ(now, StatusWith(6, 0, 0, {}))) << "a node that joins";
  EXPECT_FALSE(Differ(now, StatusWith(5, 4, 9, {1, 2})))
      << "it replays the log";
  EXPECT_FALSE(Differ(now, StatusWith(1, 0, 2, {1, 2}))) << "removed long ago";
  EXPECT_FALSE(Differ(now, StatusWith(2, 4, 9, {2, 3, 4, 5})))
      << "just removed";
  StatusReply learner = StatusWith(2, 1, 2, {1, 2});
  learner.members[1].after = raft::Standing::kLearner;
  EXPECT_FALSE(Differ(now, learner)) << "a learner that was cut off";
}

}  // namespace
}  // namespace raregistry::registry
