#include "net/http/connections.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"

namespace raregistry::net {
namespace {

using registry::ConnectionId;

// The clients' end of the connections.
struct HttpTestClients : TurnHandler {
  void OnTime(raft::Time) override {}
  void OnAccepted(ConnectionId, registry::Listener) override {}
  void OnOpened(ConnectionId) override { ++opened; }
  void OnBytes(ConnectionId, std::string_view) override {}
  void OnClosed(ConnectionId id) override { closed.push_back(id); }
  void OnTurnEnd() override {}
  raft::Time NextDeadline() const override { return raft::Time::Never(); }

  size_t opened = 0;
  std::vector<ConnectionId> closed;
};

// A server that begins to read one or two uploads in each turn.
class HttpConnectionsTest : public testing::Test,
                            public TurnHandler,
                            public HttpConnections::Handler {
 protected:
  using RequestId = HttpConnections::RequestId;

  static constexpr size_t kPlaces = 12;

  void SetUp() override {
    const auto address =
        transport_.Bind("127.0.0.1:0", registry::Listener::kClient);
    ASSERT_TRUE(address.ok());
    address_ = *address;
    ASSERT_TRUE(transport_.Start(this).ok());
    ASSERT_TRUE(dialer_.Start(&clients_).ok());
  }
  ConnectionId Dial() {
    const size_t count = accepted_ + 1;
    const ConnectionId id = dialer_.Connect(address_);
    loop_.RunUntil(
        [&] { return clients_.opened == count && accepted_ == count; });
    return id;
  }
  void Upload(ConnectionId id) {
    dialer_.Send(id, absl::StrCat("PUT / HTTP/1.1\r\nHost: n1\r\n",
                                  "Content-Length: 30000\r\n\r\n",
                                  std::string(30'000, 'u')));
  }

  void OnTime(raft::Time now) override {
    const uint64_t reads = transport_.counters().reads;
    if (std::exchange(reads_, reads) < reads && jumps_ > 0) {
      --jumps_;
      now = connections_.NextDeadline() + raft::Millis(9'000);
    }
    connections_.OnTime(now);
  }
  void OnAccepted(ConnectionId id, registry::Listener) override {
    ++accepted_;
    connections_.OnAccepted(id);
  }
  void OnOpened(ConnectionId) override {}
  void OnBytes(ConnectionId id, std::string_view bytes) override {
    connections_.OnBytes(id, bytes);
  }
  void OnClosed(ConnectionId id) override { connections_.OnClosed(id); }
  void OnTurnEnd() override { connections_.OnTurnEnd(); }
  raft::Time NextDeadline() const override {
    return connections_.NextDeadline();
  }

  void OnRequest(RequestId, const ReceivedRequest&, const OtherSide&) override {
    ++requests_;
  }
  registry::MemoryClaim ClaimOf(const ReceivedRequest&, size_t,
                                const OtherSide&) const override {
    return {};
  }
  void OnHalfClose(RequestId) override {}
  void OnConnectionLost(RequestId) override {}
  void OnReaderCaughtUp(RequestId) override {}
  void OnStreamRefused(RequestId, const std::string&) override {}

  EventLoop loop_;
  TcpTransport transport_{&loop_,
                          {.client_bytes_per_turn = 8 << 10,
                           .single_requests = true,
                           .half_close = true}};
  HttpMeter meter_;
  FrontIds ids_;
  HttpConnections connections_{&transport_, this,  &meter_,
                               "n1",        &ids_, kPlaces};
  HttpTestClients clients_;
  TcpTransport dialer_{&loop_};
  std::string address_;
  size_t jumps_ = 0;  // how many more turns with a read find a deadline expired
  uint64_t reads_ = 0;
  size_t accepted_ = 0;
  size_t requests_ = 0;
};

TEST_F(HttpConnectionsTest, ARequestThatWaitsForTheServerIsNotLate) {
  const ConnectionId silent = Dial();
  for (const ConnectionId id : {Dial(), Dial(), Dial()}) Upload(id);
  jumps_ = 1;
  loop_.RunUntil([&] { return requests_ + clients_.closed.size() >= 4; });
  EXPECT_EQ(requests_, 3u);
  EXPECT_EQ(clients_.closed, std::vector{silent});
}

TEST_F(HttpConnectionsTest, AClientCannotPostponeItsDeadlineForever) {
  const ConnectionId id = Dial();
  jumps_ = 100;
  while (jumps_ > 0 && clients_.closed.empty()) {
    const size_t before = jumps_;
    dialer_.Send(id, "\r\n");
    loop_.RunUntil([&] { return jumps_ < before || !clients_.closed.empty(); });
  }
  EXPECT_EQ(clients_.closed, std::vector{id});
  EXPECT_EQ(jumps_, 39u);  // 60 postponements, and the expiry
}

TEST_F(HttpConnectionsTest, ANewcomerDoesNotDisplaceAnUnreadRequest) {
  std::vector<ConnectionId> uploads(kPlaces - 1);
  for (ConnectionId& id : uploads) id = Dial();
  const ConnectionId idle = Dial();
  for (const ConnectionId id : uploads) Upload(id);
  loop_.RunUntil([&] { return requests_ > 0; });
  Dial();
  loop_.RunUntil([&] { return requests_ + clients_.closed.size() >= kPlaces; });
  EXPECT_EQ(clients_.closed, std::vector{idle});
}

}  // namespace
}  // namespace raregistry::net
