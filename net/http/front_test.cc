// Tests the HTTP front end on real sockets, with many simultaneous clients and
// without a cluster.
#include "net/http/front.h"

#include <array>
#include <asio.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/http/connection_slots.h"
#include "net/http/http_meter.h"
#include "net/runtime/address.h"

namespace raregistry::net {
namespace {

using asio::ip::tcp;
using registry::ConnectionId;
using testing::HasSubstr;

class Visitor {
 public:
  explicit Visitor(const std::string& address, const char* from = "127.0.0.1")
      : socket_(io_, tcp::endpoint(asio::ip::make_address(from), 0)) {
    const Address at = *ParseAddress(address);
    socket_.connect({asio::ip::make_address(at.host), at.port});
  }
  void Ask(const std::string& path, const std::string& headers = "") {
    Write("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n" + headers +
          "\r\n");
  }
  void Write(const std::string& bytes) {
    asio::write(socket_, asio::buffer(bytes));
  }
  void Reset() {
    socket_.set_option(asio::socket_base::linger(true, 0));
    socket_.close();
  }
  // Reads the next bytes. An empty result means that the connection is closed.
  std::string Hear() {
    std::array<char, 4096> bytes{};
    asio::error_code ended;
    const size_t size = socket_.read_some(asio::buffer(bytes), ended);
    return std::string(bytes.data(), size);
  }

 private:
  asio::io_context io_;
  tcp::socket socket_;
};

TEST(HttpFrontTest, ThereIsAlwaysAPlaceForHealth) {
  const DurationHistogram syncs;
  const auto front = HttpFront::Start({.listen = "127.0.0.1:0",
                                       .node = "n1",
                                       .data_dir = "/",
                                       .endpoints = {"127.0.0.1:1"},
                                       .syncs = &syncs,
                                       .connections_max = 3});
  ASSERT_TRUE(front.ok());
  const std::string& address = (*front)->address();
  std::vector<std::unique_ptr<Visitor>> visitors;
  const auto come = [&] {
    visitors.push_back(std::make_unique<Visitor>(address));
    visitors.back()->Ask("/livez");
    EXPECT_THAT(visitors.back()->Hear(), HasSubstr("200 OK"));
  };
  for (int i = 0; i < 4; ++i) come();
  // The first one has waited longest, and makes room.
  EXPECT_EQ(visitors[0]->Hear(), "");
  visitors[1]->Ask("/livez");
  EXPECT_THAT(visitors[1]->Hear(), HasSubstr("200 OK"));

  // These are in the middle of a request: they stay.
  for (int i = 1; i < 4; ++i) {
    visitors[i]->Ask("/", "Content-Length: 1\r\nExpect: 100-continue\r\n");
    EXPECT_THAT(visitors[i]->Hear(), HasSubstr("100 Continue"));
  }
  come();
  visitors.back()->Ask("/v1/registries");
  EXPECT_THAT(visitors.back()->Hear(), HasSubstr("no room for more"));
}

// A browser would not come back after any other status.
TEST(HttpFrontTest, AStreamBeginsAndEndsWhileNoMemberAnswers) {
  const DurationHistogram syncs;
  const auto front = HttpFront::Start(
      {.listen = "127.0.0.1:0", .endpoints = {"127.0.0.1:1"}, .syncs = &syncs});
  ASSERT_TRUE(front.ok());
  Visitor browser((*front)->address());
  browser.Ask("/v1/changes/s?output=stream");
  EXPECT_THAT(browser.Hear(), HasSubstr("200 OK"));
  EXPECT_EQ(browser.Hear(), "");
}

// A node of cluster 0xc1, which reaches no member.
class ExpectedClusterTest : public testing::Test {
 protected:
  void SetUp() override {
    auto started = HttpFront::Start({.listen = "127.0.0.1:0",
                                     .data_dir = "/",
                                     .endpoints = {"127.0.0.1:1"},
                                     .syncs = &syncs_,
                                     .ids = {raft::ClusterId(0xc1)}});
    ASSERT_TRUE(started.ok());
    front_ = *std::move(started);
  }
  // Returns when the front has the report.
  void Report(uint64_t founding) {
    NodeMetrics figures;
    figures.status.cluster = raft::ClusterId(0xc1);
    figures.founding = raft::FoundingId(founding);
    front_->Tell(std::move(figures));
    Get("", "/livez");
  }
  std::string Get(const std::string& headers,
                  const std::string& path = "/v1/status") {
    Visitor visitor(front_->address());
    visitor.Ask(path, headers);
    return visitor.Hear();
  }

  const DurationHistogram syncs_{};
  std::unique_ptr<HttpFront> front_;
};

TEST_F(ExpectedClusterTest, OnlyMatchingIdsAreServed) {
  Report(0xf1);
  const std::string response = Get("");
  EXPECT_THAT(response, HasSubstr("Raregistry-Cluster: 00000000000000c1\r\n"));
  EXPECT_THAT(response, HasSubstr("Raregistry-Founding: 00000000000000f1\r\n"));
  EXPECT_THAT(Get("Raregistry-Cluster: C1\r\nRaregistry-Founding: f1\r\n"),
              HasSubstr("200 OK"));
  EXPECT_THAT(Get("Raregistry-Founding: 0\r\n"), HasSubstr("200 OK"));
  EXPECT_THAT(Get("Raregistry-Cluster: c2\r\n"), HasSubstr("412 Pre"));
  EXPECT_THAT(Get("Raregistry-Founding: f2\r\n"), HasSubstr("412 Pre"));
  EXPECT_THAT(Get("Raregistry-Founding: f1x\r\n"), HasSubstr("400 Bad"));
  EXPECT_THAT(Get("Raregistry-Cluster: c2\r\n", "/livez"), HasSubstr("200 OK"));
}

TEST_F(ExpectedClusterTest, AnEmptyNodeMatchesAnyFoundingId) {
  EXPECT_THAT(Get("Raregistry-Cluster: c2\r\n"), HasSubstr("412 Pre"));
  EXPECT_THAT(Get("Raregistry-Founding: f1\r\n", "/v1/openapi.json"),
              HasSubstr("200 OK"));
  Report(0);
  const std::string response = Get("Raregistry-Founding: f1\r\n");
  EXPECT_THAT(response, HasSubstr("200 OK"));
  EXPECT_THAT(response, HasSubstr("Raregistry-Founding: 0000000000000000\r\n"));
  EXPECT_THAT(Get("Raregistry-Founding: f1\r\n", "/v1/registries"),
              HasSubstr("has not reached the expected cluster"));
}

TEST_F(ExpectedClusterTest, ANewFoundingIdEndsAWaitingRequest) {
  Report(0xf1);
  Visitor waiter(front_->address());
  // The front reads both requests at once, and responds to the first.
  waiter.Ask("/livez",
             "\r\nGET /v1/registries HTTP/1.1\r\nHost: localhost\r\n"
             "Raregistry-Founding: f1\r\n");
  EXPECT_THAT(waiter.Hear(), HasSubstr("200 OK"));
  Report(0xf2);
  EXPECT_EQ(waiter.Hear(), "");
}

// A front that reaches no member, so admitted requests stay open.
class FrontMemoryTest : public testing::Test {
 protected:
  static constexpr char kStream[] = "/v1/calls/t/k?method=m&output=stream";
  static constexpr char kCall[] = "/v1/calls/t/k?method=m&timeout=60s";
  static constexpr char kTooMuch[] = "holds too much of the node's memory";
  static constexpr char kGreedy[] = "127.0.0.1";
  static constexpr char kModest[] = "127.0.0.2";

  void SetUp() override {
    auto started = HttpFront::Start({.listen = "127.0.0.1:0",
                                     .data_dir = "/",
                                     .endpoints = {"127.0.0.1:1"},
                                     .syncs = &syncs_,
                                     .memory_bytes = 30 << 20});
    ASSERT_TRUE(started.ok());
    front_ = *std::move(started);
  }
  uint64_t Metric(const std::string& name) {
    front_->Tell({});
    Visitor visitor(front_->address());
    visitor.Ask("/metrics", "Connection: close\r\n");
    std::string page;
    for (std::string part; !(part = visitor.Hear()).empty();) page += part;
    const std::string line = "\nraregistry_http_" + name + " ";
    return std::stoull(page.substr(page.find(line) + line.size()));
  }
  // Sends a header. The response is 100 if the front has room for the body.
  std::string Announce(const std::string& path, const char* from,
                       size_t bytes) {
    visitors_.push_back(std::make_unique<Visitor>(front_->address(), from));
    visitors_.back()->Write("POST " + path +
                            " HTTP/1.1\r\nHost: localhost\r\nExpect: "
                            "100-continue\r\nContent-Length: " +
                            std::to_string(bytes) + "\r\n\r\n");
    return visitors_.back()->Hear();
  }
  // Returns the first refusal.
  std::string Fill(const std::string& path, size_t bytes) {
    while (true) {
      std::string response = Announce(path, kGreedy, bytes);
      if (!response.starts_with("HTTP/1.1 100")) return response;
      visitors_.back()->Write(std::string(bytes, 'x'));
    }
  }
  // The precondition makes the front respond without the cluster.
  std::string Put(const std::string& path, const char* from) {
    Visitor visitor(front_->address(), from);
    visitor.Write("PUT " + path +
                  " HTTP/1.1\r\nHost: localhost\r\nIf-Match: \"1\"\r\n\r\n");
    return visitor.Hear();
  }

  const DurationHistogram syncs_{};
  std::unique_ptr<HttpFront> front_;
  std::vector<std::unique_ptr<Visitor>> visitors_;
};

TEST_F(FrontMemoryTest, AGreedySubscriberMakesRoom) {
  EXPECT_THAT(Fill(kStream, 900'000), HasSubstr(kTooMuch));
  ASSERT_EQ(visitors_.size(), 11U);
  EXPECT_THAT(Put("/v1/metadata/registry/key", kGreedy), HasSubstr("412 Pre"));
  for (int i = 0; i < 3; ++i) {
    EXPECT_THAT(Announce(kStream, kModest, 900'000), HasSubstr("100 Continue"));
  }
  EXPECT_LT(Metric("bytes"), 30U << 20);
  EXPECT_EQ(Metric("refusals_total"), 4U);
  EXPECT_GE(front_->TakeLoad().memory_refusals, 3U);
  for (const auto& visitor : visitors_) visitor->Reset();
  while (Metric("bytes") > 500'000) {  // The connections of Metric remain.
  }
}

TEST_F(FrontMemoryTest, CallsOutliveTheirConnectionsAndRenewalsPass) {
  EXPECT_THAT(Fill(kCall, 900'000), HasSubstr("did not relay the call"));
  EXPECT_THAT(Fill(kCall, 60'000), HasSubstr(kTooMuch));
  // Even these are refused, when the room for small requests is used up.
  while (
      Put("/v1/metadata/registry/key", kGreedy).starts_with("HTTP/1.1 412")) {
    visitors_.push_back(std::make_unique<Visitor>(front_->address()));
    visitors_.back()->Write(std::string("POST ") + kCall +
                            " HTTP/1.1\r\nHost: localhost\r\n\r\n");
  }
  Visitor browser(front_->address());
  browser.Ask("/v1/changes/registry?output=stream",
              "Accept: text/event-stream\r\n");
  EXPECT_THAT(browser.Hear(),
              testing::AllOf(HasSubstr("200 OK"), HasSubstr(kTooMuch)));
  EXPECT_THAT(Put("/v1/sessions/s", kGreedy), HasSubstr("412 Pre"));
  // A refused hold goes on as a renewal if it names a session.
  const std::string hold = "/v1/names/registry/a-key-of-some-length?hold";
  EXPECT_THAT(Put(hold, kGreedy), HasSubstr(kTooMuch));
  EXPECT_THAT(Put(hold + "&session=s", kGreedy), HasSubstr("412 Pre"));
  EXPECT_THAT(Put("/v1/metadata/registry/key", kModest), HasSubstr("412 Pre"));
  for (const auto& visitor : visitors_) visitor->Reset();
  Metric("bytes");
  EXPECT_THAT(Announce(kCall, kGreedy, 900'000), HasSubstr(kTooMuch));
}

TEST(HttpFrontTest, IdleConnectionsOfTheLargestClientMakeRoom) {
  const DurationHistogram syncs;
  const auto front = HttpFront::Start({.listen = "127.0.0.1:0",
                                       .data_dir = "/",
                                       .endpoints = {"127.0.0.1:1"},
                                       .syncs = &syncs,
                                       .memory_bytes = 100'000});
  ASSERT_TRUE(front.ok());
  Visitor silent((*front)->address());
  Visitor halfway((*front)->address());
  halfway.Ask("/livez");
  ASSERT_THAT(halfway.Hear(), HasSubstr("200 OK"));
  halfway.Write("GET /livez HTTP/1.1\r\n");
  std::vector<std::unique_ptr<Visitor>> visitors;
  for (int i = 0; i < 40; ++i) {
    visitors.push_back(std::make_unique<Visitor>(
        (*front)->address(), i == 0 ? "127.0.0.2" : "127.0.0.1"));
    visitors.back()->Ask("/livez");
    ASSERT_THAT(visitors.back()->Hear(), HasSubstr("200 OK"));
  }
  EXPECT_EQ(visitors[1]->Hear(), "");
  silent.Ask("/livez");
  EXPECT_THAT(silent.Hear(), HasSubstr("200 OK"));
  halfway.Write("Host: localhost\r\n\r\n");
  EXPECT_THAT(halfway.Hear(), HasSubstr("200 OK"));
  for (const int kept : {0, 39}) {
    visitors[kept]->Ask("/livez");
    EXPECT_THAT(visitors[kept]->Hear(), HasSubstr("200 OK"));
  }
}

TEST(HttpMeterTest, ReportsOnlyFailuresThatLast) {
  using registry::Error;
  HttpMeter meter;
  const auto respond = [&](const char* from, const char* method,
                           const char* target,
                           const registry::HttpResponse& response) {
    meter.OnResponse(meter.OnRequest(from, "", method,
                                     *registry::ParseTarget(target), false),
                     response);
  };
  const auto missing = registry::ErrorResponse(Error::kNotFound, "registry");
  for (int64_t second = 1; second <= 10; ++second) {
    meter.OnTime(raft::Time(second * 1'000'000));
    for (int i = 0; i < 9; ++i) respond("writer", "PUT", "/v1/names/s/k", {});
    respond("writer", "PUT", "/v1/names/r/k", missing);
    respond("reader", "GET", "/v1/names?registry=r&key=waiter", missing);
    respond("guest", "POST", "/v1/calls/t/k",
            registry::ErrorResponse(Error::kPermissionDenied, "needs call"));
    HttpMeter::Request greedy;
    meter.OnMemoryRefusal("greedy", &greedy, registry::kClientHoldsTooMuch);
    respond("fine", "GET", "/v1/names/r/k?wait=1s", missing);
    respond("fine", "GET", "/v1/typo", registry::Refusal(404, "no page"));
    meter.OnUnread("fine", registry::Refusal(400, "no Host"));
    respond("fine", "POST", "/v1/calls?registry=t&key=k",
            registry::HandlerRefusal("no"));
    respond("fine", "POST", "/v1/names/r/k",
            registry::ErrorResponse(Error::kConflict, "modified"));
    respond("fine", "PUT", "/v1/names/r/k", registry::Refusal(400, "typo"));
    for (int i = 0; i < 9; ++i) respond("fine", "PUT", "/v1/names/r/k", {});
  }
  meter.Publish(0);
  const registry::HttpLoad load = meter.TakeLoad();
  std::vector<std::string> rows;
  for (const auto& row :
       load.failing.value_or(std::vector<top::FailingRequests>())) {
    rows.push_back(row.client() + " " + row.error());
  }
  EXPECT_THAT(rows, testing::ElementsAre("writer not_found", "reader not_found",
                                         "guest permission_denied",
                                         "greedy unavailable"));
}

TEST(HttpMeterTest, ReportsFailedRenewalsOnlyIfOneSessionRepeatsThem) {
  HttpMeter meter;
  const auto renew = [&](const char* from, const std::string& session) {
    const std::string target = "/v1/sessions/" + session;
    meter.OnResponse(
        meter.OnRequest(from, "", "PUT", *registry::ParseTarget(target), false),
        registry::ErrorResponse(registry::Error::kSessionExpired, "session"));
  };
  for (int64_t second = 1; second <= 16; ++second) {
    meter.OnTime(raft::Time(second * 1'000'000));
    if (second % 7 != 1) continue;
    renew("crashing", "s" + std::to_string(second));
    renew("heartbeat", "s");
  }
  meter.Publish(0);
  const auto rows =
      meter.TakeLoad().failing.value_or(std::vector<top::FailingRequests>());
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].client(), "heartbeat");
}

TEST(PlacesTest, TheAddressWithMostConnectionsMakesRoom) {
  ConnectionSlots places(4);
  for (int i = 1; i <= 5; ++i) {
    places.Take(ConnectionId(i), i == 1 ? "10.0.0.1" : "10.0.0.2");
    places.Idle(ConnectionId(i), raft::Time(i));
  }
  EXPECT_TRUE(places.full());
  EXPECT_EQ(places.ChooseConnectionToClose(), ConnectionId(2));
  places.Busy(ConnectionId(2));
  EXPECT_EQ(places.ChooseConnectionToClose(), ConnectionId(3));
  places.Leave(ConnectionId(3));
  EXPECT_FALSE(places.full());
  for (const int i : {4, 5}) places.Busy(ConnectionId(i));
  EXPECT_EQ(places.ChooseConnectionToClose(), ConnectionId(1));
  places.Leave(ConnectionId(1));
  EXPECT_EQ(places.ChooseConnectionToClose(), std::nullopt);
}

}  // namespace
}  // namespace raregistry::net
