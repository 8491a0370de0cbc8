#include "sim/checkers/log/version_rise.h"

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

constexpr raft::NodeId kSecond{2, 1};
constexpr raft::NodeId kThird{3, 1};
constexpr raft::Versions kOld{raft::kFirstVersion, raft::kFirstVersion};

TEST(VersionRiseTest, TheLastAnswerOfEachMemberCounts) {
  VersionRise rise(3);
  const auto why = [&rise] {
    return rise.WhyTooEarly(0, raft::kNewestVersion, {kSecond, kThird});
  };
  rise.OnAnswer(0, kSecond, raft::kNewestVersions);
  EXPECT_NE(why(), "");  // the third is silent
  rise.OnAnswer(0, kThird, raft::kNewestVersions);
  EXPECT_EQ(why(), "");
  rise.OnAnswer(0, kSecond, kOld);  // it went back
  EXPECT_NE(why(), "");
  rise.OnAnswer(0, kSecond, raft::kNewestVersions);
  EXPECT_EQ(why(), "");
  rise.OnElected(0);  // reports to the previous leader no longer count
  EXPECT_NE(why(), "");
}

}  // namespace
}  // namespace raregistry::sim
