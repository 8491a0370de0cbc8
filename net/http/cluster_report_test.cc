#include "net/http/cluster_report.h"

#include <string>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

class ClusterReportTest : public testing::Test {
 protected:
  // n1 leads n2 and n3, and all have applied 10 entries.
  ClusterReportTest() : reports_(3) {
    for (uint32_t i = 0; i < 3; ++i) {
      registry::StatusReply& status = reports_[i].status.emplace();
      reports_[i].member.node = status.node =
          raft::NodeId{static_cast<uint8_t>(i + 1), 1};
      status.leader = raft::NodeId{1, 1};
      status.term = raft::Term(1);
      status.commit = status.applied = raft::Index(10);
    }
    reports_[0].status->role = raft::Role::kLeader;
  }
  void Expect(const std::string& part) const {
    const std::string body = ClusterReport(raft::NodeId{2, 1}, reports_).body;
    EXPECT_NE(body.find(part), std::string::npos) << part << " in " << body;
  }

  std::vector<MemberReport> reports_;
};

TEST_F(ClusterReportTest, LagIsNeverNegative) {
  reports_[1].status->applied = raft::Index(3);
  reports_[2].status->applied = raft::Index(12);
  reports_[2].status->counters = {{"behind", 1}, {"states_disputed", 0}};
  Expect(R"("leader":"n1","quorum_margin":1)");
  Expect(R"("problems":[],"lag":7,)");
  Expect(R"("problems":["behind"],"lag":0,)");
}

TEST_F(ClusterReportTest, ALeaderOfAnEarlierTermDoesNotCount) {
  reports_[2].status->term = raft::Term(2);
  Expect(R"("leader":null,"quorum_margin")");
  reports_[2].status->role = raft::Role::kLeader;
  Expect(R"("leader":"n3","quorum_margin")");
}

TEST_F(ClusterReportTest, AVoterThatIsCutOffAddsNoMargin) {
  reports_[2].status->leader = raft::NodeId();
  Expect(R"("quorum_margin":0)");
  Expect(R"("problems":["no_leader"])");
}

TEST_F(ClusterReportTest, AStalledVoterAddsNoMargin) {
  reports_[2].status->counters = {{"disk_stalled", 1}, {"stalled.n3", 1}};
  Expect(R"("quorum_margin":0)");
  Expect(R"("problems":["disk_stalled"])");
  reports_[0].status->counters = {{"stalled.n2", 1}};
  Expect(R"("quorum_margin":-1)");
}

TEST_F(ClusterReportTest, BothSetsOfVotersNeedAMajority) {
  reports_[1].status.reset();
  Expect(R"("quorum_margin":0)");
  reports_[2].member.before = raft::Standing::kLearner;
  Expect(R"("quorum_margin":-1)");
}

}  // namespace
}  // namespace raregistry::net
