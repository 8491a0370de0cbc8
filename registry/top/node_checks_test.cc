#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/protocol/counters.h"
#include "registry/top/status_checks.h"
#include "registry/top/summary_fixture.h"

namespace raregistry::registry {
namespace {

class NodeChecksTest : public TopSummaryTest {
 protected:
  NodeChecksTest() {
    leader.clear_clients();  // The main client would be a notice.
    for (const size_t node : {0, 1, 2}) {
      Upkeep(node).set_leaderless_micros(0);
      reports[node].set_uptime_micros(3'600'000'000);
    }
  }

  top::Upkeep& Upkeep(size_t node) { return *reports[node].mutable_upkeep(); }
  StatusReply& StatusOf(size_t node) { return *members[node].status; }
  void StopLastNode(uint64_t micros_ago) {
    members[2].status.reset();
    Upkeep(0).clear_absences();
    top::Absence* absence = Upkeep(0).add_absences();
    absence->set_node(3);
    absence->set_micros(micros_ago);
  }
  std::vector<TopWarning> SaidByStatus() {
    EndpointStatuses answers;
    for (const MemberReport& one : members) {
      answers.push_back({ToString(one.member.node), &*one.status});
    }
    return CheckStatuses(answers);
  }
};

TEST_F(NodeChecksTest, ARollingRestartIsOnlyANotice) {
  const StatusReply restarted = StatusOf(2);
  AddCounter(&StatusOf(0), counters::kStalled, 1, "n3");
  StopLastNode(9'000'000);
  Expect("");
  EXPECT_EQ(Notices(),
            "member_away: n3 has just stopped responding, and may be "
            "restarting.");
  members[2].status = restarted;
  StatusOf(2).leader = raft::kNobody;
  reports[2].set_uptime_micros(100'000);
  Expect("");
  EXPECT_TRUE(Notices().starts_with("member_away: n3 is looking"));
  StatusOf(2).leader = restarted.leader;
  Expect("");  // It is catching up.
  reports[2].set_uptime_micros(10'000'000);
  EXPECT_TRUE(Warnings().starts_with("stalled: n3: the leader cannot reach"));
}

TEST_F(NodeChecksTest, ALossOfThePastIsOneNoticeForEachCause) {
  for (const size_t node : {0, 1, 2}) {
    Upkeep(node).mutable_past_cut()->set_wanted_micros(86'400'000'000);
  }
  Upkeep(0).mutable_past_cut()->set_reach_micros(600'000'000);
  Upkeep(1).mutable_past_cut()->set_for_free_space(true);
  Upkeep(2).mutable_past_cut()->set_reach_micros(300'000'000);
  Expect("");
  EXPECT_EQ(Notices(),
            "past_cut: n2 deleted past states to free disk space; the rest "
            "covers less than a minute instead of 24h."
            "past_cut: n1, n3 deleted past states to limit the size of the "
            "archive; the rest covers at most 10m instead of 24h.");
}

TEST_F(NodeChecksTest, AMemberThatStaysAwayIsUnreachable) {
  const std::string unreachable =
      "unreachable: n3 does not respond at somewhere:1.";
  StopLastNode(10'000'000);
  Expect(unreachable);
  // Only its client port is blocked.
  Upkeep(0).clear_absences();
  AddCounter(&StatusOf(0), counters::kPeerReached, 1, "n3");
  Expect(unreachable);
}

TEST_F(NodeChecksTest, ALeaderOfRelease16AllowsForARestartToo) {
  members[2].status.reset();
  leader.clear_upkeep();
  AddCounter(&StatusOf(0), counters::kPeerReached, 0, "n3");
  Expect("");
  AddCounter(&StatusOf(0), counters::kStalled, 1, "n3");
  Expect("unreachable: n3 does not respond at somewhere:1.");
}

TEST_F(NodeChecksTest, AMemberStopsJustAfterTheLeadersResponse) {
  members[2].status.reset();
  StatusReply newer = StatusOf(0);
  AddCounter(&StatusOf(0), counters::kPeerReached, 1, "n3");
  AddCounter(&newer, counters::kPeerReached, 0, "n3");
  StatusReply restarted = newer;
  restarted.role = raft::Role::kCandidate;
  members[0].UpdateCounters(restarted);
  Expect("unreachable: n3 does not respond at somewhere:1.");
  members[0].UpdateCounters(newer);
  Expect("");
}

TEST_F(NodeChecksTest, ATransferIsOnlyANotice) {
  StatusOf(1).term = raft::Term(2);
  StatusOf(0).leader = StatusOf(1).leader = StatusOf(2).leader = raft::kNobody;
  Expect("");
  EXPECT_EQ(Notices(), "election: The voters are electing a leader.");
  // One node that keeps restarting cannot hide the outage.
  for (const size_t node : {0, 1}) {
    Upkeep(node).set_leaderless_micros(3'000'000);
  }
  EXPECT_TRUE(Warnings().starts_with("no_leader")) << Warnings();
}

TEST_F(NodeChecksTest, ALostMajorityIsNoElection) {
  members[1].status.reset();
  StopLastNode(1'000'000);
  EXPECT_EQ(Summary().warnings.size(), 2U);  // The leader does not know yet.
  StatusOf(0).leader = raft::kNobody;
  EXPECT_EQ(Summary().warnings.size(), 3U);
  EXPECT_EQ(Notices(), "");
}

TEST_F(NodeChecksTest, ACandidateThatIsCutOffIsNoElection) {
  StatusOf(2).term = raft::Term(9);
  StatusOf(2).leader = raft::kNobody;
  Upkeep(2).set_leaderless_micros(60'000'000);
  Expect("unreachable: n3 has no contact with the leader n1.");
}

TEST_F(NodeChecksTest, WithoutAnyStatusTheClusterIsNotHealthy) {
  for (MemberReport& one : members) one.status.reset();
  EXPECT_TRUE(Warnings().ends_with("no_leader: No member responds."));
  for (MemberReport& one : members) one.denied = true;
  EXPECT_TRUE(Warnings().starts_with("no_status: The members refuse"));
  members.clear();
  EXPECT_TRUE(Warnings().starts_with("no_status: This node has not joined"));
}

TEST_F(NodeChecksTest, TopKnowsWhatStatusKnows) {
  AddCounter(&StatusOf(0), counters::kClockSkewMs, 3'599'960);
  AddCounter(&StatusOf(0), counters::kMessagesCautious, 1);
  AddCounter(&StatusOf(0), counters::kMessagesParked, 2);
  AddCounter(&StatusOf(0), counters::kMessagesSentInFuture, 1);
  AddCounter(&StatusOf(0), counters::kFramesRefused, 1, "checksum");
  AddCounter(&StatusOf(1), counters::kStalled, 1, "n2");
  StatusOf(0).version_held.push_back({.node = {3, 1}});
  StatusOf(0).room = StatusOf(2).room = Room::kShort;
  StatusOf(0).short_of_memory = true;
  StatusOf(2).state_digest_low = 1;
  const std::vector<TopWarning> said = SaidByStatus();
  EXPECT_EQ(said.size(), 10U);
  for (const TopWarning& one : said) {
    const std::string kind = std::string(one.kind()) + ": ";
    const std::string shown =
        one.severity() == Severity::kNotice ? Notices() : Warnings();
    EXPECT_NE(shown.find(kind), std::string::npos) << kind << shown;
    EXPECT_EQ(shown.find_first_of("\n\\"), std::string::npos) << shown;
  }
  EXPECT_TRUE(JsonHas(
      R"({"kind":"clock_skew","text":"The voters' clocks differ by 3600.0 s, )"
      R"(so timers may run early or late; synchronize the clocks.",)"
      R"("severity":"warning","remedy":")"));
  EXPECT_TRUE(
      JsonHas(R"(],"warnings_omitted":0,"notices":[{"kind":"version_held")"));
}

TEST_F(NodeChecksTest, AMembersOwnReleaseOutweighsWhatItsPeersRemember) {
  StatusOf(0).release = StatusOf(1).release = "2.0.0";
  StatusOf(0).peer_releases = {{{2, 1}, ""}, {{3, 1}, ""}};
  EXPECT_EQ(Notices(),
            "releases_differ: The members run different releases: 1.x on n3; "
            "2.0.0 on n1, n2.");
  StatusOf(2).release = "2.0.0";
  EXPECT_EQ(Notices(), "");
  members[2].status.reset();
  EXPECT_TRUE(JsonHas(R"("age_us":null,"release":"1.x")"));
}

TEST_F(NodeChecksTest, AStalledVoterSaysThatItWaitsForMemory) {
  const auto names_memory = [this] {
    return SaidByStatus().at(0).text.find("memory") != std::string::npos;
  };
  AddCounter(&StatusOf(1), counters::kStalled, 1, "n2");
  EXPECT_FALSE(names_memory());
  AddCounter(&StatusOf(1), counters::kWaitsForMemory, 1);
  EXPECT_TRUE(names_memory());
}

TEST_F(NodeChecksTest, DisputedStatesAreCritical) {
  AddCounter(&StatusOf(1), counters::kStatesDisputed, 1);
  ASSERT_EQ(Summary().warnings.size(), 1U);
  EXPECT_EQ(Summary().warnings[0].kind(), "states_differ");
  EXPECT_EQ(Summary().warnings[0].severity(), Severity::kCritical);
}

TEST_F(NodeChecksTest, AnEndpointOfAnotherCluster) {
  std::vector<StatusReply> heard = {StatusOf(0), StatusOf(1)};
  heard[0].cluster = heard[1].cluster = raft::ClusterId(7);
  EXPECT_TRUE(SummarizeTop(members, heard).warnings.empty());
  heard[1].cluster = raft::ClusterId(8);
  const TopSummary summary = SummarizeTop(members, heard);
  ASSERT_EQ(summary.warnings.size(), 1U);
  EXPECT_EQ(summary.warnings[0].kind(), "different_clusters");
}

TEST_F(NodeChecksTest, MessagesThatNeedAnOperator) {
  top::MessageTrouble* trouble = Upkeep(0).add_messages();
  trouble->set_type("carts");
  trouble->set_failing(30);
  trouble->set_longest_wait_micros(299'000'000);
  Expect("");
  trouble->set_failures(4);
  trouble->set_error("no a17");
  trouble->set_parked(1);
  AddCounter(&StatusOf(0), counters::kMessagesParked, 1);
  trouble->set_longest_wait_micros(300'000'000);
  Expect(
      "messages_parked: 1 message for the type carts is parked after "
      "repeatedly crashing or losing a host."
      "messages_failing: A message for the type carts has failed 4 times in a "
      "row, and 30 await a retry: no a17."
      "messages_waiting: A due message for the type carts has waited for 5m.");
}

TEST_F(NodeChecksTest, CertificatesAndRejectedFiles) {
  Upkeep(0).set_certificate_seconds_left(int64_t{3} * 86'400);
  Upkeep(1).set_certificate_seconds_left(-1);
  Upkeep(2).set_files_rejected(true);
  Expect(
      "certificate_expiry: n1 needs a new certificate or authority; the first "
      "one expires in 3d."
      "certificate_expiry: n2 needs a new certificate or authority; the first "
      "one has expired."
      "files_rejected: n3 has rejected its new configuration or certificates.");
}

TEST_F(NodeChecksTest, TheRateOfOneFailingClientIsNotGivenAsThatOfAll) {
  for (const char* name : {"a", "b"}) {
    top::FailingRequests* row = leader.add_failing();
    row->set_cause(top::FailingRequests::WRITES);
    row->set_client(name);
    row->set_account("shop");
    row->set_per_second(1);
    row->set_seconds(14);
    row->set_error("session_expired");
    row->set_detail("session");
  }
  const auto says = [this](const char* text) {
    return Warnings().find(text) != std::string::npos;
  };
  EXPECT_TRUE(says("shop (1/s for 14s) and of others keep failing on n1; the"));
  EXPECT_TRUE(says("the commonest error is session_expired"));
  EXPECT_FALSE(says("session_expired: session"));
  for (top::FailingRequests& row : *leader.mutable_failing()) {
    row.set_cause(top::FailingRequests::DENIED);
  }
  EXPECT_TRUE(says("shop (1/s for 14s) and of others; the"));
  leader.mutable_failing()->RemoveLast();
  leader.mutable_failing(0)->set_cause(top::FailingRequests::WRITES);
  EXPECT_TRUE(says("shop keep failing on n1 (1/s for 14s); the"));
}

TEST_F(NodeChecksTest, ALearnerOrAnAbsentVoterLeavesNoSpareVoter) {
  EXPECT_TRUE(JsonHas(R"("spare_voters":1)"));
  const auto third = std::exchange(members[2].status, std::nullopt);
  EXPECT_TRUE(JsonHas(R"("spare_voters":0)"));
  // Only the viewer does not reach it.
  AddCounter(&StatusOf(0), counters::kPeerReached, 1, "n3");
  EXPECT_TRUE(JsonHas(R"("spare_voters":1)"));
  members[2].status = third;
  // In a joint phase, the new voters need a majority as well.
  StatusOf(0).members[2].after = raft::Standing::kLearner;
  EXPECT_TRUE(JsonHas(R"("spare_voters":0)"));
  EXPECT_FALSE(JsonHas(R"("role":"learner")"));
  StatusOf(0).members[2].before = raft::Standing::kLearner;
  EXPECT_TRUE(JsonHas(R"("spare_voters":0)"));
  EXPECT_TRUE(JsonHas(R"("node":"n3","role":"learner")"));
}

}  // namespace
}  // namespace raregistry::registry
