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

// A server that reads one upload in each turn. All deadlines expire in the turn
// of its first read.
class HttpConnectionsTest : public testing::Test,
                            public TurnHandler,
                            public HttpConnections::Handler {
 protected:
  using RequestId = HttpConnections::RequestId;

  void OnTime(raft::Time now) override {
    const bool jumps =
        transport_.counters().reads > 0 && !std::exchange(jumped_, true);
    connections_.OnTime(jumps ? now + raft::Millis(60'000) : now);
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
                           .whole_requests = true,
                           .half_close = true}};
  HttpMeter meter_;
  FrontIds ids_;
  HttpConnections connections_{&transport_, this, &meter_, "n1", &ids_, 100};
  bool jumped_ = false;
  size_t accepted_ = 0;
  size_t requests_ = 0;
};

TEST_F(HttpConnectionsTest, OnlyAClientThatHasSentNothingIsLate) {
  const auto address =
      transport_.Bind("127.0.0.1:0", registry::Listener::kClient);
  ASSERT_TRUE(address.ok());
  ASSERT_TRUE(transport_.Start(this).ok());
  HttpTestClients clients;
  TcpTransport dialer(&loop_);
  ASSERT_TRUE(dialer.Start(&clients).ok());
  const ConnectionId silent = dialer.Connect(*address);
  const std::vector uploads = {dialer.Connect(*address),
                               dialer.Connect(*address)};
  loop_.RunUntil([&] { return clients.opened == 3 && accepted_ == 3; });

  for (const ConnectionId id : uploads) {
    dialer.Send(id, absl::StrCat("PUT / HTTP/1.1\r\nHost: n1\r\n",
                                 "Content-Length: 30000\r\n\r\n",
                                 std::string(30'000, 'u')));
  }
  loop_.RunUntil(
      [&] { return requests_ + clients.closed.size() >= accepted_; });
  EXPECT_EQ(requests_, uploads.size());
  EXPECT_EQ(clients.closed, std::vector{silent});
}

}  // namespace
}  // namespace raregistry::net
