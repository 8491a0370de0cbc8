#include "net/runtime/tcp_transport.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "net/runtime/address.h"
#include "net/runtime/tcp_test_ends.h"

namespace raregistry::net {
namespace {

using raft::Time;
using registry::ConnectionId;
using registry::Listener;
using transport_testing::RawSocket;
using transport_testing::Recorder;

// Text in which a lost, doubled or swapped byte shows.
std::string Pattern(size_t size) {
  std::string text(size, '\0');
  uint32_t state = 12345;
  for (char& c : text) {
    state = state * 1664525 + 1013904223;
    c = static_cast<char>(state >> 24);
  }
  return text;
}

class TcpTransportTest : public testing::Test {
 protected:
  void SetUp() override {
    const auto address =
        server_transport_.Bind("127.0.0.1:0", Listener::kClient);
    ASSERT_TRUE(address.ok()) << address.status();
    address_ = *address;
    ASSERT_TRUE(server_transport_.Start(&server_).ok());
    ASSERT_TRUE(client_transport_.Start(&client_).ok());
  }
  ConnectionId Dial(const std::string& address) {
    return client_.NotReentered(
        [&] { return client_transport_.Connect(address); });
  }
  ConnectionId DialAndOpen() {
    const ConnectionId id = Dial(address_);
    const size_t accepted = server_.accepted_.size() + 1;
    const size_t opened = client_.opened_.size() + 1;
    loop_.RunUntil([&] {
      return server_.accepted_.size() >= accepted &&
             client_.opened_.size() >= opened;
    });
    return id;
  }
  size_t ServerSend(ConnectionId id, std::string bytes) {
    return server_.NotReentered(
        [&] { return server_transport_.Send(id, std::move(bytes)); });
  }
  void ServerEchoes() {
    server_.on_bytes = [this](ConnectionId id, std::string_view bytes) {
      ServerSend(id, std::string(bytes));
    };
  }

  EventLoop loop_;
  Recorder server_, client_;
  TcpTransport server_transport_{&loop_};
  TcpTransport client_transport_{&loop_};
  std::string address_;
};

TEST_F(TcpTransportTest, CarriesBytesBothWays) {
  ServerEchoes();
  const ConnectionId id = DialAndOpen();
  EXPECT_EQ(server_.listeners_.back(), Listener::kClient);
  EXPECT_EQ(client_transport_.Send(id, "hello"), 5u);
  EXPECT_EQ(client_transport_.Send(id, " there"), 11u);
  loop_.RunUntil([&] { return client_.received_[id.value()].size() == 11; });
  EXPECT_EQ(client_.received_[id.value()], "hello there");
  // Both sends of one turn left in one write.
  EXPECT_EQ(client_transport_.counters().writes, 1u);
}

TEST_F(TcpTransportTest, ANameIsResolved) {
  const std::string port = address_.substr(address_.rfind(':'));
  // The resolver's business (no address of four numbers), and resolved on a
  // bare system too, which has no /etc/hosts to find "localhost" in.
  Dial("127.1" + port);
  loop_.RunUntil(
      [&] { return !client_.opened_.empty() || !client_.closed_.empty(); });
  EXPECT_EQ(client_.opened_.size(), 1u);
}

TEST_F(TcpTransportTest, ARefusedDialIsClosedOnceAndFromTheLoop) {
  // Bound and not listening: nobody else can take the port meanwhile.
  TcpTransport silent(&loop_);
  const auto nobody = silent.Bind("127.0.0.1:0", Listener::kPeer);
  ASSERT_TRUE(nobody.ok());
  const ConnectionId refused = Dial(*nobody);
  const ConnectionId malformed = Dial("no port here");
  EXPECT_NE(refused, malformed);
  EXPECT_TRUE(client_.closed_.empty());
  EXPECT_EQ(client_transport_.Send(refused, "too early"), 0u);
  loop_.RunUntil([&] { return client_.closed_.size() == 2; });
  EXPECT_TRUE(client_.opened_.empty());
  EXPECT_EQ(client_.refused_, std::vector{refused});
  EXPECT_EQ(client_transport_.counters().dial_failed, 2u);
  EXPECT_EQ(client_transport_.Send(refused, "too late"), 0u);
}

TEST_F(TcpTransportTest, CloseIsTheEndForTheCloserAndReportedToTheOther) {
  const ConnectionId id = DialAndOpen();
  client_transport_.Close(id);
  client_transport_.Close(id);
  EXPECT_EQ(client_transport_.Send(id, "gone"), 0u);
  const ConnectionId accepted = server_.accepted_.back();
  loop_.RunUntil([&] { return server_.closed_.contains(accepted.value()); });
  EXPECT_FALSE(client_.closed_.contains(id.value()));
}

TEST_F(TcpTransportTest, CloseInsideOnBytesStopsTheStreamThere) {
  const ConnectionId id = DialAndOpen();
  server_.on_bytes = [this](ConnectionId from, std::string_view) {
    server_transport_.Close(from);
  };
  client_transport_.Send(id, Pattern(4 << 20));
  loop_.RunUntil([&] { return client_.closed_.contains(id.value()); });
  EXPECT_EQ(client_transport_.Send(id, "gone"), 0u);
  const ConnectionId accepted = server_.accepted_.back();
  EXPECT_FALSE(server_.closed_.contains(accepted.value()));
  EXPECT_LE(server_.received_[accepted.value()].size(), size_t{256} << 10);
}

TEST_F(TcpTransportTest, BytesBeforeTheEndAreDelivered) {
  RawSocket raw(address_);
  raw.Write("last words");
  raw.Reset();
  loop_.RunUntil([&] { return server_.closed_.size() == 1; });
  // A reset may overtake the bytes; what came, came before OnClosed (Recorder
  // checks) and was not made up.
  const std::string got = server_.received_[server_.accepted_[0].value()];
  EXPECT_TRUE(got.empty() || got == "last words") << got;
}

// The kernel tells of both at once, and not again after the bytes were read.
TEST_F(TcpTransportTest, AnEndThatCameWithBytesIsHeard) {
  for (const size_t size : {size_t{10}, size_t{256} << 10}) {
    const std::string sent = Pattern(size);
    {
      RawSocket raw(address_);
      raw.Write(sent);
    }
    const size_t ends = server_.closed_.size() + 1;
    loop_.RunUntil([&] { return server_.closed_.size() == ends; });
    EXPECT_TRUE(server_.received_[server_.accepted_.back().value()] == sent);
  }
}

TEST_F(TcpTransportTest, NothingIsHeardOfAConnectionClosedInTheSameTurn) {
  RawSocket first(address_), second(address_);
  loop_.RunUntil([&] { return server_.accepted_.size() == 2; });
  server_.on_bytes = [this](ConnectionId from, std::string_view) {
    for (const ConnectionId id : server_.accepted_) {
      if (id != from) server_transport_.Close(id);
    }
    // Gets the number of the descriptor that has just become free.
    Dial(address_);
  };
  first.Write("x");
  second.Write("x");
  loop_.RunUntil([&] { return client_.opened_.size() == 1; });
  EXPECT_EQ(server_.received_.size(), 1u);
  EXPECT_TRUE(server_.closed_.empty());
  EXPECT_TRUE(client_.received_.empty());
}

// A turn takes 2 MiB; the connections beyond that come first in the next one.
TEST_F(TcpTransportTest, MoreBytesThanATurnTakesReachEveryConnection) {
  constexpr size_t kConnections = 20;
  const std::string sent = Pattern(1 << 20);
  client_.on_opened = [&](ConnectionId id) {
    client_transport_.Send(id, sent);
  };
  for (size_t i = 0; i < kConnections; ++i) Dial(address_);
  loop_.RunUntil([&] {
    return server_.received_.size() == kConnections &&
           std::ranges::all_of(server_.received_, [&](const auto& received) {
             return received.second.size() == sent.size();
           });
  });
  for (const auto& [id, received] : server_.received_) {
    EXPECT_TRUE(received == sent) << id;
  }
}

TEST_F(TcpTransportTest, AReaderThatStallsDoesNotKeepTheLoopAwake) {
  RawSocket raw(address_);
  loop_.RunUntil([&] { return !server_.accepted_.empty(); });
  ServerSend(server_.accepted_[0], Pattern(32 << 20));
  // Until the kernel takes nothing more.
  uint64_t writes = 0;
  do {
    writes = server_transport_.counters().writes;
    loop_.Turn(Now() + raft::Millis(20));
  } while (server_transport_.counters().writes > writes);
  const int before = server_.turns_;
  const Time until = Now() + raft::Millis(20);
  while (Now() < until) loop_.Turn(until);
  EXPECT_LE(server_.turns_ - before, 1);
}

// The reader frees too little of the kernel's buffer to cause an event.
TEST_F(TcpTransportTest, AnEmptySendShowsTheProgressOfASlowReader) {
  RawSocket raw(address_);
  loop_.RunUntil([&] { return !server_.accepted_.empty(); });
  const ConnectionId id = server_.accepted_[0];
  ServerSend(id, std::string(16 << 20, 'x'));
  uint64_t taken = 0;
  do {
    taken = server_transport_.counters().bytes_out;
    loop_.Turn(Now() + raft::Millis(50));
  } while (taken == 0 || server_transport_.counters().bytes_out > taken);
  raw.Read(taken / 6);
  const size_t queued = server_transport_.Unsent(id);
  while (ServerSend(id, "") == queued) loop_.Turn(Now() + raft::Millis(10));
  EXPECT_GT(server_transport_.counters().bytes_out, taken);
}

// Else a program that a service starts keeps its connections open after the
// service has died, and the other side waits for it.
TEST_F(TcpTransportTest, NoConnectionIsLeftToAProgramThatIsStarted) {
  DialAndOpen();
  const uint16_t port = ParseAddress(address_)->port;
  int found = 0;
  for (int fd = 0; fd < 1024; ++fd) {
    sockaddr_in own{}, other{};
    socklen_t size = sizeof(own), other_size = sizeof(other);
    if (getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) != 0 ||
        getpeername(fd, reinterpret_cast<sockaddr*>(&other), &other_size) !=
            0) {
      continue;
    }
    if (ntohs(own.sin_port) != port && ntohs(other.sin_port) != port) continue;
    ++found;
    EXPECT_NE(fcntl(fd, F_GETFD) & FD_CLOEXEC, 0)
        << (ntohs(own.sin_port) == port ? "accepted" : "dialled");
  }
  EXPECT_EQ(found, 2);
}

TEST_F(TcpTransportTest, AReaderThatStallsFillsTheQueueAndLosesNothing) {
  RawSocket raw(address_);
  loop_.RunUntil([&] { return !server_.accepted_.empty(); });
  const ConnectionId id = server_.accepted_[0];
  const std::string sent = Pattern(24 << 20);
  size_t queued = 0, offset = 0;
  // The kernel takes some megabytes; then the queue is the caller's to bound.
  while (queued < (size_t{8} << 20)) {
    ASSERT_LT(offset, sent.size());
    queued = ServerSend(id, sent.substr(offset, 64 << 10));
    offset += 64 << 10;
    loop_.Turn(Now());
  }
  std::string got;
  std::thread reader([&] { got = raw.Read(offset); });
  while (queued > 0) {
    loop_.Turn(Now() + raft::Millis(10));
    queued = server_transport_.Send(id, "");
  }
  reader.join();
  EXPECT_EQ(got.size(), offset);
  EXPECT_TRUE(got == sent.substr(0, offset)) << "the stream was damaged";
}

TEST_F(TcpTransportTest, MuchDataInBothDirectionsAtOnce) {
  ServerEchoes();
  const ConnectionId id = DialAndOpen();
  const std::string sent = Pattern(32 << 20);
  client_transport_.Send(id, sent);
  loop_.RunUntil(
      [&] { return client_.received_[id.value()].size() >= sent.size(); });
  EXPECT_TRUE(client_.received_[id.value()] == sent);
  EXPECT_LE(server_.largest_, size_t{256} << 10);
}

TEST_F(TcpTransportTest, ManyConnectionsKeepTheirStreamsApart) {
  constexpr size_t kConnections = 300;
  constexpr size_t kMessages = 20;
  ServerEchoes();
  client_.on_opened = [this](ConnectionId id) {
    client_transport_.Send(id, std::to_string(id.value()) + ";");
  };
  size_t finished = 0;
  std::map<uint64_t, size_t> rounds;
  client_.on_bytes = [&](ConnectionId id, std::string_view bytes) {
    if (bytes.back() != ';') return;  // half a message
    if (++rounds[id.value()] == kMessages) {
      ++finished;
    } else {
      client_transport_.Send(id, std::to_string(id.value()) + ";");
    }
  };
  for (size_t i = 0; i < kConnections; ++i) Dial(address_);
  loop_.RunUntil([&] { return finished == kConnections; });
  for (const auto& [id, received] : client_.received_) {
    std::string expected;
    for (size_t i = 0; i < kMessages; ++i) expected += std::to_string(id) + ";";
    EXPECT_EQ(received, expected);
  }
}

TEST_F(TcpTransportTest, AFloodDoesNotStarveAQuietConnection) {
  RawSocket flood(address_);
  RawSocket quiet(address_);
  loop_.RunUntil([&] { return server_.accepted_.size() == 2; });
  std::string big = Pattern(6 << 20);
  std::thread flooder([&] { flood.Write(big); });
  // Wait until the flood is on, then say one word.
  loop_.RunUntil([&] { return server_.largest_ >= 4096; });
  quiet.Write("x");
  const uint64_t quiet_id = server_.accepted_[1].value();
  const int before = server_.turns_;
  loop_.RunUntil([&] { return !server_.received_[quiet_id].empty(); });
  EXPECT_LE(server_.turns_ - before, 3);
  loop_.RunUntil([&] {
    return server_.received_[server_.accepted_[0].value()].size() == big.size();
  });
  flooder.join();
}

TEST_F(TcpTransportTest, PeersAndQuietClientsAreReadBeforeAFlood) {
  constexpr size_t kPerTurn = 64 << 10;
  Recorder node;
  TcpTransport transport(&loop_, {.client_bytes_per_turn = kPerTurn});
  const std::string clients = *transport.Bind("127.0.0.1:0", Listener::kClient);
  const std::string peers = *transport.Bind("127.0.0.1:0", Listener::kPeer);
  ASSERT_TRUE(transport.Start(&node).ok());
  std::vector<std::unique_ptr<RawSocket>> floods(20);
  for (auto& flood : floods) flood = std::make_unique<RawSocket>(clients);
  RawSocket quiet(clients);
  RawSocket peer(peers);
  loop_.RunUntil([&] { return node.accepted_.size() == 22; });
  std::vector<std::string> of_turn;
  size_t all = 0;
  node.on_bytes = [&](ConnectionId, std::string_view bytes) {
    of_turn.emplace_back(bytes);
    all += bytes.size();
  };
  for (auto& flood : floods) flood->Write(std::string(30'000, 'f'));
  for (int turn = 0; turn < 3; ++turn) loop_.Turn(Time());
  EXPECT_LE(all, 3 * kPerTurn);
  of_turn.clear();
  quiet.Write("keep-alive");
  peer.Write("heartbeat");
  loop_.Turn(Time());
  ASSERT_GT(of_turn.size(), 2u);
  EXPECT_EQ(of_turn[0], "heartbeat");
  EXPECT_EQ(of_turn[1], "keep-alive");
  loop_.RunUntil([&] { return all == 20 * 30'000 + 19; });
}

// The rest of a message that is cut would wait behind all floods.
TEST_F(TcpTransportTest, TheEndOfATurnsBytesCutsNoShortMessage) {
  Recorder node;
  TcpTransport transport(&loop_, {.client_bytes_per_turn = 8 << 10});
  const std::string clients = *transport.Bind("127.0.0.1:0", Listener::kClient);
  ASSERT_TRUE(transport.Start(&node).ok());
  std::vector<std::unique_ptr<RawSocket>> quiet(20);
  for (auto& one : quiet) one = std::make_unique<RawSocket>(clients);
  loop_.RunUntil([&] { return node.accepted_.size() == 20; });
  size_t all = 0;
  node.on_bytes = [&](ConnectionId, std::string_view bytes) {
    EXPECT_EQ(bytes.size(), 1'000u);
    all += bytes.size();
  };
  for (auto& one : quiet) one->Write(std::string(1'000, 'k'));
  loop_.RunUntil([&] { return all == 20'000; });
}

TEST_F(TcpTransportTest, TheTurnsTimeIsReadAfterItsBytes) {
  RawSocket raw(address_);
  loop_.RunUntil([&] { return !server_.accepted_.empty(); });
  std::vector<Time> written, heard;
  server_.on_bytes = [&](ConnectionId, std::string_view) {
    heard.push_back(server_.now_);
  };
  for (size_t i = 0; i < 50; ++i) {
    raw.Write("x");
    written.push_back(Now());
    loop_.RunUntil([&] { return heard.size() == i + 1; });
    EXPECT_LE(written[i], heard[i]);
  }
}

TEST_F(TcpTransportTest, AcceptedConnectionsAreBoundedDoorByDoor) {
  Recorder handler;
  TcpTransport bounded(&loop_, {.accepted_clients_max = 2});
  const auto clients = bounded.Bind("127.0.0.1:0", Listener::kClient);
  const auto peers = bounded.Bind("127.0.0.1:0", Listener::kPeer);
  ASSERT_TRUE(clients.ok() && peers.ok());
  ASSERT_TRUE(bounded.Start(&handler).ok());
  RawSocket a(*clients), b(*clients), c(*clients);
  loop_.RunUntil([&] { return bounded.counters().accept_refused == 1; });
  EXPECT_EQ(handler.accepted_.size(), 2u);
  EXPECT_EQ(c.Read(1), "") << "the third must find its connection closed";
  RawSocket peer(*peers);
  loop_.RunUntil([&] { return handler.accepted_.size() == 3; });
  EXPECT_EQ(handler.listeners_.back(), Listener::kPeer);
  bounded.Close(handler.accepted_[0]);
  RawSocket d(*clients);
  loop_.RunUntil([&] { return handler.accepted_.size() == 4; });
}

TEST_F(TcpTransportTest, NobodyCanConnectBeforeStart) {
  Recorder handler;
  TcpTransport late(&loop_);
  const auto address = late.Bind("127.0.0.1:0", Listener::kPeer);
  ASSERT_TRUE(address.ok());
  EXPECT_FALSE(RawSocket(*address).connected());
  ASSERT_TRUE(late.Start(&handler).ok());
  EXPECT_TRUE(RawSocket(*address).connected());
}

TEST_F(TcpTransportTest, APortInUseIsNamed) {
  TcpTransport second(&loop_);
  const auto taken = second.Bind(address_, Listener::kPeer);
  EXPECT_EQ(taken.status().code(), absl::StatusCode::kAlreadyExists);
  EXPECT_NE(taken.status().message().find(address_), std::string::npos);
}

TEST(EventLoop, WakesForTheEarliestDeadline) {
  EventLoop loop;
  Recorder slow, fast;
  TcpTransport slow_transport(&loop), fast_transport(&loop);
  const Time start = Now();
  slow.deadline = start + raft::Millis(60'000);
  fast.deadline = start + raft::Millis(30);
  fast.on_turn_end = [&] {
    if (fast.now_ >= fast.deadline) fast.deadline = Time::Never();
  };
  ASSERT_TRUE(slow_transport.Start(&slow).ok());
  ASSERT_TRUE(fast_transport.Start(&fast).ok());
  loop.RunUntil([&] { return fast.deadline == Time::Never(); });
  EXPECT_GE(fast.now_, start + raft::Millis(30));
  EXPECT_EQ(slow.turns_, 1) << "an idle handler took part in another's turn";
}

TEST(EventLoop, PostedWorkOfAThreadRunsInATurnInOrder) {
  EventLoop loop;
  Recorder handler;
  TcpTransport transport(&loop);
  ASSERT_TRUE(transport.Start(&handler).ok());
  std::vector<int> ran;
  std::thread poster([&] {
    for (int i = 0; i < 10'000; ++i) {
      loop.Post([&ran, i] { ran.push_back(i); });
    }
  });
  loop.RunUntil([&] { return ran.size() == 10'000; });
  poster.join();
  for (int i = 0; i < 10'000; ++i) ASSERT_EQ(ran[i], i);
  EXPECT_LE(handler.turns_, 10'001);
}

TEST(EventLoop, StopFromAnotherThreadEndsRun) {
  EventLoop loop;
  std::thread stopper([&] { loop.Stop(); });
  loop.Run();
  stopper.join();
  EXPECT_TRUE(loop.stopped());
}

TEST(Address, ReadsHostAndPort) {
  EXPECT_EQ(ParseAddress("127.0.0.1:7101").value(),
            (Address{"127.0.0.1", 7101}));
  EXPECT_EQ(ParseAddress("[::1]:0").value(), (Address{"::1", 0}));
  EXPECT_EQ(ToString(Address{"::1", 7101}), "[::1]:7101");
  for (const char* wrong : {"", "host", ":1", "host:", "host:x", "host:65536",
                            "host:-1", "::1:80", "host:1 "}) {
    const auto parsed = ParseAddress(wrong);
    EXPECT_EQ(parsed.status().code(), absl::StatusCode::kInvalidArgument)
        << wrong;
  }
}

}  // namespace
}  // namespace raregistry::net
