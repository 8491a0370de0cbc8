#include "registry/top/summary.h"

#include <limits>

#include "gtest/gtest.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/protocol/counters.h"
#include "registry/top/summary_fixture.h"

namespace raregistry::registry {
namespace {

TEST_F(TopSummaryTest, BusyOrDistantClustersAreHealthy) {
  Expect("");
  for (const int peer : {0, 1}) SetTrip(peer, 90'000);
  for (const size_t node : {0, 1, 2}) SetSync(node, 99'000);
  key->set_wait_micros(100'000);
  Expect("");
}

TEST_F(TopSummaryTest, HotKey) {
  const std::string hot =
      "hot_key: 900 calls/s mostly from shop@h4 saturate carts/a17 on bank@h1";
  key->set_handler_micros(1'000);
  Expect("");  // Nobody waits.
  key->set_wait_micros(300'000);
  load->set_calls_per_second(9'000);
  Expect(hot + ".");
  key->set_handler_micros(20);
  Expect("");
  load->set_calls_per_second(1'000);
  Expect(hot + ".");
  load->set_refused_per_second(208);
  Expect(hot + ", and the host refuses 208 calls/s.");
}

TEST_F(TopSummaryTest, AQuickKeyBesideABatchIsNotHot) {
  top::KeyLoad* batch = load->add_keys();
  batch->set_key("r1");
  batch->set_calls_per_second(1);
  batch->set_handler_micros(90'000);
  load->set_refused_per_second(19);
  key->set_wait_micros(30'000);
  EXPECT_TRUE(Warnings().starts_with("host_full")) << Warnings();
  key->set_wait_micros(900'000);
  EXPECT_TRUE(Warnings().starts_with("hot_key")) << Warnings();
  // Without refusals, nothing shows that threads are short.
  batch->set_handler_micros(200'000);
  key->set_wait_micros(300'000);
  load->set_refused_per_second(0);
  EXPECT_NE(Warnings().find("hot_key"), std::string::npos) << Warnings();
}

TEST_F(TopSummaryTest, SlowHandler) {
  key->set_handler_micros(800'000);
  Expect(
      "slow_handler: The handler Add of carts/a17 on bank@h1 takes 800ms; its "
      "main caller is shop@h4.");
  key->set_calls_per_second(1);
  key->set_handler_micros(300'000);
  Expect("");
  key->set_wait_micros(2'000'000);
  EXPECT_TRUE(Warnings().starts_with("slow_handler"));
}

TEST_F(TopSummaryTest, HungHandler) {
  key->set_hung_micros(42'000'000);
  Expect(
      "hung_handler: The handler Add of carts/a17 on bank@h1 has not returned "
      "for 42s.");
}

TEST_F(TopSummaryTest, FullHostIsNotBlamedOnItsBusiestKey) {
  load->set_refused_per_second(30);
  load->set_refusal_cause("too many carts");
  Expect(
      "host_full: The host bank@h1 of carts refuses 30 calls/s: too many "
      "carts.");
}

TEST_F(TopSummaryTest, BinaryFlood) {
  leader.mutable_commit()->set_mean_micros(900'000);
  EXPECT_TRUE(
      Warnings().ends_with("49000 requests/s, and n1 takes 900ms per commit."));
  RefuseForLoad();
  Expect(
      "flood: The client scan@h6 of the account batch sends 49000 requests/s, "
      "and n1 refuses 70 requests/s.");
  client->set_requests_per_second(100);
  Expect(
      "overloaded: n1 refuses 70 requests/s because of its load or an "
      "account's quota.");
}

TEST_F(TopSummaryTest, AHostIsNotBlamedForItsCallers) {
  RefuseForLoad();
  client->set_name(host->name());
  EXPECT_TRUE(Warnings().starts_with("flood: The client bank@h1"));
  load->set_calls_per_second(40'000);
  load->set_caller("shop@h4");
  Expect(
      "overloaded: n1 refuses 70 requests/s because of its load or an "
      "account's quota. Most calls come from shop@h4 to the host bank@h1, "
      "which sends 49000 requests/s.");
}

TEST_F(TopSummaryTest, HttpFloodThroughAnotherNode) {
  RefuseForLoad();
  client->set_indirect(true);
  top::ClientLoad* source = reports[1].add_clients();
  source->set_name("10.0.0.8");
  source->set_http(true);
  source->set_requests_per_second(48'000);
  reports[1].set_http_requests_per_second(48'000);
  Expect(
      "flood: The client 10.0.0.8 sends 48000 HTTP requests/s, and n1 refuses "
      "70 requests/s.");
  EXPECT_TRUE(JsonHas(R"("clients":[{"client":"10.0.0.8")"));
  source->set_requests_per_second(
      16'000);  // Each request is tried three times.
  reports[1].set_http_requests_per_second(16'000);
  EXPECT_TRUE(Warnings().starts_with("flood: The client 10.0.0.8"));
}

TEST_F(TopSummaryTest, SlowLink) {
  SetTrip(1, 80'000);
  leader.mutable_peers(1)->set_usual_micros(75'000);
  Expect("");  // n3 is in a distant region.
  leader.mutable_peers(1)->set_usual_micros(300);
  Expect(
      "slow_link: The link from the leader n1 to n3 has a round trip of 80ms "
      "instead of 300us.");
  SetTrip(0, 80'000);
  for (auto& link : *leader.mutable_peers()) link.set_usual_micros(300);
  EXPECT_EQ(Summary().warnings.size(), 2U);
}

TEST_F(TopSummaryTest, AFormerLeaderKnowsTheUsualRoundTrip) {
  SetTrip(1, 80'000);
  leader.mutable_peers(1)->set_usual_micros(80'000);
  top::PeerLink* back = reports[2].add_peers();
  back->set_usual_micros(300);
  back->set_node(2);
  Expect("");
  back->set_node(1);
  EXPECT_TRUE(Warnings().ends_with("80ms instead of 300us."));
}

TEST_F(TopSummaryTest, NoHost) {
  for (const size_t node : {1, 2}) reports[node].add_hostless_types("blobs");
  Expect(
      "no_host: Calls or messages wait for the type blobs, which has no live "
      "host.");
  EXPECT_EQ(Summary().tables[1].rows.size(), 1U);
  members[1].status->leader = members[2].status->leader = raft::kNobody;
  EXPECT_FALSE(JsonHas("no_host"));
}

TEST_F(TopSummaryTest, NotesAClientThatSendsMostOfManyRequests) {
  EXPECT_EQ(Notices(),
            "main_client: The client scan@h6 of the account batch sends 49000 "
            "requests/s, "
            "98% of all requests.");
  leader.set_redacted(true);
  EXPECT_TRUE(Notices().starts_with("main_client: One client sends 49000"));
  client->set_requests_per_second(20'000);
  EXPECT_EQ(Notices(), "");
  leader.set_requests_per_second(900);
  client->set_requests_per_second(900);
  EXPECT_EQ(Notices(), "");
}

TEST_F(TopSummaryTest, HttpRequestsCountOnce) {
  client->set_indirect(true);
  for (const size_t node : {0, 1}) {
    reports[node].set_http_requests_per_second(24'500);
    top::ClientLoad* source = reports[node].add_clients();
    source->set_name("10.0.0.8");
    source->set_http(true);
    source->set_requests_per_second(24'500);
  }
  const TopSummary summary = Summary();
  EXPECT_EQ(summary.tables[0].rows[0][3], TopCell(uint64_t{50'000}));
  EXPECT_EQ(summary.tables[0].rows[1][3], TopCell(uint64_t{24'500}));
  EXPECT_EQ(summary.requests_per_second, TopCell(uint64_t{50'000}));
  EXPECT_TRUE(Notices().ends_with("HTTP requests/s, 98% of all requests."));
}

TEST_F(TopSummaryTest, SlowDisk) {
  SetSync(1, 150'000);
  Expect("slow_disk: The disk of n2 takes 150ms per sync.");
  reports[1].set_pending_sync_micros(3'000'000);
  Expect("slow_disk: The disk of n2 has stalled in a sync.");
  reports[1].clear_pending_sync_micros();
  for (const size_t node : {0, 1, 2}) SetSync(node, 100'000);
  EXPECT_TRUE(Warnings().starts_with("slow_disk: The disk of n1 takes 100ms"));
}

TEST_F(TopSummaryTest, LackOfRoomExplainsRefusals) {
  leader.set_refused_per_second(70);
  members[0].status->room = Room::kShort;
  Expect("disk_full: The disk of n1 is full.");
  members[0].status->room = Room::kEnough;
  for (auto& member : members) {
    AddCounter(&*member.status, counters::kRecordsFull, 1);
  }
  Expect(
      "memory: The data is at or near the memory limit; the largest registry "
      "is blobs with 600MiB.");
  leader.set_state_bytes(1'500 << 20);
  EXPECT_TRUE(Warnings().ends_with("and other data take 900MiB."));
  leader.set_state_bytes_max(1'600 << 20);
  EXPECT_TRUE(JsonHas("limit, which allows 1600MiB;"));
}

TEST_F(TopSummaryTest, LostMajority) {
  members[1].status->leader = raft::kNobody;
  Expect("unreachable: n2 has no contact with the leader n1.");
  members[0].status->leader = raft::kNobody;
  members[1].status = members[2].status = std::nullopt;
  Expect(
      "unreachable: n2 does not respond at somewhere:1."
      "unreachable: n3 does not respond at somewhere:1."
      "no_leader: The cluster has no leader, so requests fail; 1 of 3 members "
      "responded.");
  EXPECT_EQ(Summary().tables[0].rows[1][7], TopCell());
  EXPECT_TRUE(JsonHas("a17"));
}

TEST_F(TopSummaryTest, OldNodesAndHostsHaveNoData) {
  reports[2].Clear();
  host->clear_report();
  Expect("");
  EXPECT_TRUE(JsonHas(
      R"("n3","role":"follower","state":"no data","requests_per_second":null)"));
  EXPECT_TRUE(JsonHas(R"("carts","state":"no data","calls_per_second":null)"));
}

TEST_F(TopSummaryTest, TheFreshestReportOfAHostWins) {
  *reports[1].add_hosts() = *host;
  (*reports[2].add_hosts() = *host).clear_report();
  host->set_age_micros(9'000'000);
  load->set_refused_per_second(30);
  Expect("");
  EXPECT_TRUE(JsonHas("a17"));
  EXPECT_EQ(Summary().tables[1].rows.size(), 1U);
}

TEST_F(TopSummaryTest, AMemberBehindATunnelIsUnreachableOnlyIfOthersMissIt) {
  members[1].relay = RelayOutcome::kBlocked;
  EXPECT_TRUE(Warnings().starts_with("unreachable: n2 does not respond at"));
  members[1].relay = RelayOutcome::kRelayed;
  members[2] = {.member = members[2].member, .relay = RelayOutcome::kDeclined};
  const std::string unreachable =
      "unreachable: n3 does not respond at somewhere:1.";
  EXPECT_EQ(Warnings(), unreachable);
  AddCounter(&*members[0].status, counters::kPeerReached, 1, "n3");
  EXPECT_EQ(Warnings(), "");
  EXPECT_TRUE(JsonHas("no direct response from n2,"));
  EXPECT_TRUE(JsonHas("cannot reach n3, although"));
  EXPECT_FALSE(JsonHas("unreachable"));
  members[2].relay =
      RelayOutcome::kNone;  // It ignored the relayed request too.
  EXPECT_EQ(Warnings(), unreachable);
  members[2].relay = RelayOutcome::kDeclined;
  AddCounter(&*members[1].status, counters::kStalled, 1, "n3");
  EXPECT_TRUE(Warnings().starts_with(unreachable));
}

TEST_F(TopSummaryTest, AllWarningsAppearButRowsAreBounded) {
  for (int i = 0; i < 100; ++i) load->add_keys()->set_hung_micros(9'000'000);
  load->set_refused_per_second(30);
  SetSync(2, 900'000);
  const TopSummary summary = Summary();
  ASSERT_EQ(summary.warnings.size(), 102U);
  EXPECT_EQ(summary.warnings.front().kind(), "slow_disk");
  EXPECT_EQ(summary.warnings.back().kind(), "host_full");
  EXPECT_EQ(summary.tables[2].rows_omitted, 81U);
  EXPECT_EQ(summary.tables[2].rows.size(), 20U);
  leader.set_hosts_omitted(499);
  reports[1].set_hosts_omitted(500);
  EXPECT_EQ(Summary().tables[1].rows_omitted, 499U);
}

TEST_F(TopSummaryTest, StrangeReportsStayTextAndNumbers) {
  key->set_key("\x1b[2J\xff");
  key->set_hung_micros(UINT64_MAX);
  key->set_calls_per_second(std::numeric_limits<float>::quiet_NaN());
  EXPECT_TRUE(JsonHas(R"(carts/\\x1b[2J\\xff on)"));
  EXPECT_TRUE(
      JsonHas(R"("\\x1b[2J\\xff","method":"Add","calls_per_second":0)"));
  members[0].status->top += "\xff";
  EXPECT_TRUE(SummarizeTop(members).warnings.empty());
}

}  // namespace
}  // namespace raregistry::registry
