// Tests what a node reports to load balancers and Prometheus for each fault.
#include "net/http/node_health.h"

#include <map>
#include <optional>
#include <sstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

using testing::StartsWith;

constexpr raft::Time kStart = raft::Time(1'000'000);
constexpr raft::NodeId kSelf{1, 1};

raft::Time After(int64_t ms) { return kStart + raft::Millis(ms); }

// A follower of n2, in a cluster of three that is well.
NodeMetrics Well() {
  NodeMetrics figures;
  registry::StatusReply& status = figures.status;
  status.node = kSelf;
  status.leader = {2, 1};
  for (const uint8_t slot : {1, 2, 3}) {
    status.members.push_back(
        {.node = {slot, 1}, .after = raft::Standing::kVoter});
    if (slot > 1) {
      status.counters.emplace_back(absl::StrCat("peer_reached.n", slot), 1);
    }
  }
  return figures;
}

class SelfViewTest : public testing::Test {
 protected:
  // The response of /readyz after `figures` has held for 5 s, or "ok" if the
  // node is ready. /livez must succeed throughout.
  std::string Ready(const NodeMetrics& figures) {
    view.Hear(Well(), kStart);
    for (int64_t ms = 1'000; ms <= 5'000; ms += 1'000) {
      view.Hear(figures, After(ms));
    }
    EXPECT_EQ(view.Live(After(5'000)).status, 200);
    const registry::HttpResponse answer = view.Ready(After(5'000));
    EXPECT_EQ(answer.status, answer.body == "ok\n" ? 200 : 503);
    return answer.body.substr(0, answer.body.find_first_of(":\n"));
  }
  double Metric(const std::string& name, int64_t at_ms = 0) const {
    std::istringstream lines(view.Metrics(After(at_ms)).body);
    for (std::string line; std::getline(lines, line);) {
      if (line.starts_with(name + " ")) {
        return std::stod(line.substr(name.size() + 1));
      }
    }
    ADD_FAILURE() << "no metric " << name;
    return 0;
  }

  DurationHistogram syncs;
  NodeHealth view{"/", "9.9.9", &syncs, kStart};
};

TEST_F(SelfViewTest, ReportsMessagesByTypeAndTheClockSkew) {
  NodeMetrics figures = Well();
  figures.messages["users"] = {5, 2, 1, 900, raft::Millis(1'500), 3};
  figures.messages["a\"b\\c\n\x1b\xc3\xa9"] = {.pending = 7};
  figures.messages["\xff"] = {.pending = 8};
  figures.status.counters.emplace_back("clock_skew_ms", 2'500);
  view.Hear(figures, kStart);
  EXPECT_EQ(Metric(R"(raregistry_messages{type="users"})"), 5);
  EXPECT_EQ(Metric(R"(raregistry_messages_failing{type="users"})"), 2);
  EXPECT_EQ(Metric(R"(raregistry_messages_parked{type="users"})"), 1);
  EXPECT_EQ(Metric(R"(raregistry_messages_sent_in_future{type="users"})"), 3);
  EXPECT_EQ(Metric(R"(raregistry_message_bytes{type="users"})"), 900);
  EXPECT_EQ(Metric(R"(raregistry_message_longest_wait_seconds{type="users"})"),
            1.5);
  EXPECT_EQ(Metric(R"(raregistry_messages{type="a\"b\\c\n\\x1bé"})"), 7);
  EXPECT_EQ(Metric(R"(raregistry_messages{type="\\xff"})"), 8);
  EXPECT_EQ(Metric("raregistry_clock_skew_seconds"), 2.5);
}

TEST_F(SelfViewTest, ARequestCountsAsASuccessOnlyAfterItHasEnded) {
  const auto succeeded = [this](uint64_t open, uint64_t failed) {
    NodeMetrics figures = Well();
    figures.status.counters = {{"reads", 30}, {"reads_failed", failed}};
    figures.open_requests = open;
    view.Hear(figures, kStart);
    return Metric(R"(raregistry_requests_total{surface="binary",result="ok"})");
  };
  EXPECT_EQ(succeeded(20, 0), 10);
  EXPECT_EQ(succeeded(0, 15), 15);
  EXPECT_EQ(succeeded(0, 18), 15);  // Keep-alives have failed.
}

TEST_F(SelfViewTest, SaysEachReasonForWhichItIsNotReady) {
  EXPECT_THAT(view.Ready(After(60'000)).body, StartsWith("starting: "));
  EXPECT_EQ(view.Live(After(60'000)).status, 200);  // it reads a long log
  EXPECT_EQ(Ready(Well()), "ok");
  NodeMetrics figures = Well();
  figures.status.leader = raft::kNobody;
  EXPECT_EQ(Ready(figures), "no_leader");
  figures = Well();
  figures.stopping = true;
  EXPECT_EQ(Ready(figures), "stopping");
  figures = Well();
  figures.status.room = registry::Room::kNone;
  EXPECT_EQ(Ready(figures), "disk_full");
  figures = Well();
  figures.status.counters.emplace_back("behind", 1);
  EXPECT_EQ(Ready(figures), "behind");
  figures = Well();
  figures.status.counters.emplace_back("disk_stalled", 1);
  EXPECT_EQ(Ready(figures), "disk_stalled");
  figures = Well();
  figures.status.counters.emplace_back("states_disputed", 1);
  EXPECT_EQ(Ready(figures), "states_differ");
  figures = Well();
  figures.status.members.erase(figures.status.members.begin());
  EXPECT_EQ(Ready(figures), "not_a_member");
}

// Alerts report these conditions. Taking the member out of service would not
// help.
TEST_F(SelfViewTest, StaysReadyWhileItCanServe) {
  NodeMetrics figures = Well();
  figures.status.counters.pop_back();
  figures.status.room = registry::Room::kShort;
  figures.listeners = {{"client", {.open = 10'000, .refused = 3}}};
  figures.config_current = false;
  TlsFigures tls;
  tls.own_ends = 1;
  tls.current = false;
  figures.tls = {{"peer", tls}};
  syncs.Add(raft::Millis(5'000));
  EXPECT_EQ(Ready(figures), "ok");
  EXPECT_EQ(Metric("raregistry_quorum_margin"), 0);
  EXPECT_EQ(Metric("raregistry_disk_room"), 1);
  EXPECT_EQ(Metric("raregistry_config_current"), 0);
  EXPECT_EQ(Metric(R"(raregistry_certificates_current{listener="peer"})"), 0);
  EXPECT_EQ(Metric("raregistry_connections_refused_total"
                   R"({listener="client",reason="full"})"),
            3);
}

TEST_F(SelfViewTest, LagAloneDoesNotMakeANodeUnready) {
  NodeMetrics figures = Well();
  figures.status.commit = raft::Index(20'000);
  EXPECT_EQ(Ready(figures), "ok");
}

TEST_F(SelfViewTest, AnElectionIsNoOutage) {
  NodeMetrics figures = Well();
  figures.status.leader = raft::kNobody;
  view.Hear(Well(), kStart);
  view.Hear(figures, After(1'000));
  EXPECT_EQ(view.Ready(After(2'000)).status, 200);
  EXPECT_EQ(view.Ready(After(3'000)).status, 503);
  figures.status.leader = {3, 1};
  view.Hear(figures, After(4'000));
  EXPECT_EQ(view.Ready(After(4'000)).status, 200);
  EXPECT_EQ(Metric("raregistry_leader_changes_total"), 1);
}

TEST_F(SelfViewTest, AMemberThatMovesNoMoreIsToBeStartedAgain) {
  view.Hear(Well(), kStart);
  EXPECT_EQ(view.Live(After(29'000)).status, 200);
  EXPECT_EQ(view.Live(After(30'000)).status, 503);
  EXPECT_THAT(view.Ready(After(30'000)).body, StartsWith("stuck: "));
}

TEST_F(SelfViewTest, AStalledVoterAddsNoMargin) {
  NodeMetrics figures = Well();
  figures.status.counters.emplace_back("stalled.n3", 1);
  view.Hear(figures, kStart);
  EXPECT_EQ(Metric("raregistry_quorum_margin"), 0);
}

TEST_F(SelfViewTest, MetricsTellHowFarTheClusterIsFromAStop) {
  view.Hear(Well(), kStart);
  EXPECT_EQ(Metric("raregistry_quorum_margin"), 1);
  EXPECT_EQ(Metric("raregistry_voters_missing"), 0);
  NodeMetrics figures = Well();
  figures.status.counters.pop_back();
  view.Hear(figures, After(1'000));
  EXPECT_EQ(Metric("raregistry_quorum_margin"), 0);
  EXPECT_EQ(Metric("raregistry_voters_missing"), 1);
  EXPECT_EQ(Metric("raregistry_peer_reached{peer=\"n2\"}"), 1);
  EXPECT_EQ(Metric("raregistry_peer_reached{peer=\"n3\"}"), 0);
}

TEST_F(SelfViewTest, ASilentVoterIsMissingAlthoughItIsConnected) {
  NodeMetrics figures = Well();
  figures.silent_peers = {{3, 1}};
  view.Hear(figures, kStart);
  EXPECT_EQ(Metric("raregistry_quorum_margin"), 0);
  EXPECT_EQ(Metric("raregistry_voters_missing"), 1);
  EXPECT_EQ(Metric("raregistry_peer_reached{peer=\"n3\"}"), 0);
}

TEST_F(SelfViewTest, AHungNodeDoesNotRepeatItsLastGoodFigures) {
  EXPECT_EQ(Metric("raregistry_stuck", 60'000), 0);  // It is still starting.
  NodeMetrics figures = Well();
  figures.status.role = raft::Role::kLeader;
  figures.status.leader = kSelf;
  view.Hear(figures, kStart);
  for (const char* name : {"raregistry_leader", "raregistry_has_leader",
                           "raregistry_peer_reached{peer=\"n2\"}"}) {
    EXPECT_EQ(Metric(name, 2'999), 1) << name;
    EXPECT_EQ(Metric(name, 3'000), 0) << name;
  }
  EXPECT_EQ(Metric("raregistry_quorum_margin", 3'000), -2);
  EXPECT_EQ(Metric("raregistry_stuck", 29'999), 0);
  EXPECT_EQ(Metric("raregistry_stuck", 30'000), 1);
  view.Hear(figures, After(31'000));
  EXPECT_EQ(Metric("raregistry_stuck", 31'000), 0);
  EXPECT_EQ(Metric("raregistry_quorum_margin", 31'000), 1);
}

// A name that stands twice, or a type behind its values, makes Prometheus
// refuse all of it.
TEST_F(SelfViewTest, PrometheusCanReadAll) {
  view.Hear(Well(), kStart);
  syncs.Add(raft::Millis(3));
  syncs.Add(raft::Millis(60'000));
  view.Count(200, raft::Millis(1));
  view.Count(503, std::nullopt);
  EXPECT_EQ(Metric("raregistry_log_sync_seconds_bucket{le=\"0.0025\"}"), 0);
  EXPECT_EQ(Metric("raregistry_log_sync_seconds_bucket{le=\"0.005\"}"), 1);
  EXPECT_EQ(Metric("raregistry_log_sync_seconds_bucket{le=\"+Inf\"}"), 2);
  EXPECT_EQ(Metric("raregistry_log_sync_seconds_sum"), 60.003);
  EXPECT_EQ(Metric("raregistry_request_seconds_count{kind=\"read\"}"), 1);
  std::istringstream lines(view.Metrics(kStart).body);
  std::map<std::string, int> types, series;
  std::string type;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("# HELP ")) continue;
    if (line.starts_with("# TYPE ")) {
      type = line.substr(7, line.find(' ', 7) - 7);
      EXPECT_EQ(++types[type], 1) << type;
      continue;
    }
    const size_t space = line.rfind(' ');
    ASSERT_NE(space, line.npos) << line;
    EXPECT_THAT(line, StartsWith(type));
    EXPECT_EQ(++series[line.substr(0, space)], 1) << line;
  }
  EXPECT_GT(series.size(), 50u);
}

}  // namespace
}  // namespace raregistry::net
