// The order in which TcpTransport reads short and long inputs of clients.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/runtime/tcp_test_ends.h"
#include "net/runtime/tcp_transport.h"

namespace raregistry::net {
namespace {

using registry::ConnectionId;
using registry::Listener;
using transport_testing::RawSocket;
using transport_testing::Recorder;

// Many connections to a transport that reads 64 KiB of their input in each
// turn.
class TcpUploadsTest : public testing::Test {
 protected:
  explicit TcpUploadsTest(bool single_requests = false)
      : node_transport_(&loop_, {.client_bytes_per_turn = kPerTurn,
                                 .single_requests = single_requests}) {}

  void SetUp() override {
    const std::string address =
        *node_transport_.Bind("127.0.0.1:0", Listener::kClient);
    ASSERT_TRUE(node_transport_.Start(&node_).ok());
    node_.on_bytes = [this](ConnectionId, std::string_view bytes) {
      for (const char byte : bytes) ++read_[byte];
    };
    while (clients_.size() <= kSenders) {
      clients_.push_back(std::make_unique<RawSocket>(address));
      loop_.RunUntil([&] { return node_.accepted_.size() == clients_.size(); });
    }
  }

  // All other clients send `bytes`, and then the last client sends `last`.
  // Returns how many of the others' bytes are read before the end of `last`.
  size_t BytesReadBefore(const std::string& last, size_t bytes) {
    read_.clear();
    for (size_t i = 0; i < kSenders; ++i) {
      clients_[i]->Write(std::string(bytes, 'o'));
    }
    clients_.back()->Write(last);
    loop_.RunUntil([&] { return read_[last[0]] == last.size(); });
    const size_t before = read_['o'];
    loop_.RunUntil([&] { return read_['o'] == kSenders * bytes; });
    return before;
  }

  static constexpr size_t kSenders = 200;
  static constexpr size_t kPerTurn = 64 << 10;
  EventLoop loop_;
  Recorder node_;
  TcpTransport node_transport_;
  std::vector<std::unique_ptr<RawSocket>> clients_;
  std::map<char, size_t> read_;
};

// The smaller uploads fit into a first read, so no client ever counts as busy.
TEST_F(TcpUploadsTest, AQuietClientOvertakesUploadsThatWereNeverRead) {
  EXPECT_LE(BytesReadBefore("r", 3'500), 3 * kPerTurn);
  EXPECT_LE(BytesReadBefore("r", 20'000), 3 * kPerTurn);
}

TEST_F(TcpUploadsTest, ANewUploadWaitsBehindEarlierUploads) {
  for (size_t i = 0; i < kSenders; ++i) {
    clients_[i]->Write(std::string(3'500, 'o'));
  }
  loop_.RunUntil([&] { return read_['o'] > 0; });
  clients_.back()->Write(std::string(3'500, 'n'));
  loop_.RunUntil([&] { return read_['n'] > 0; });
  EXPECT_GE(read_['o'], kSenders * 3'500 - kPerTurn);
}

TEST_F(TcpUploadsTest, ShortInputsDoNotStarveAnUpload) {
  // The first long input is read at once, and the second is set aside.
  clients_[0]->Write(std::string(2'000, 'u'));
  clients_[1]->Write(std::string(2'000, 'u'));
  for (size_t i = 2; i < kSenders; ++i) {
    clients_[i]->Write(std::string(1'000, 's'));
  }
  loop_.RunUntil([&] { return read_['u'] == 4'000; });
  EXPECT_LE(read_['s'], 2 * kPerTurn);
}

// The same with the options of the HTTP server.
class TcpRequestsTest : public TcpUploadsTest {
 protected:
  TcpRequestsTest() : TcpUploadsTest(/*single_requests=*/true) {}
};

TEST_F(TcpRequestsTest, ARenewalWithLongHeadersWaitsOnlyForFirstReads) {
  for (const size_t bytes : {1'500u, 6'000u, 17'000u}) {
    EXPECT_LE(BytesReadBefore(std::string(bytes, 'r'), 60'000),
              kSenders * 60'000 / 3)
        << bytes;
  }
  EXPECT_LE(BytesReadBefore(std::string(1'500, 'r'), 16'000),
            kSenders * 16'000 / 3);
}

TEST_F(TcpRequestsTest, AnUploadTakesTwoReads) {
  BytesReadBefore(std::string(40'000, 'r'), 40'000);
  EXPECT_LE(node_transport_.counters().reads, 2 * (kSenders + 1));
}

TEST_F(TcpRequestsTest, ALongRenewalDoesNotWaitForAllSmallWrites) {
  for (size_t i = 0; i < kSenders; ++i) {
    clients_[i]->Write(
        std::string(i == 2 ? 17'000 : 3'000, i == 2 ? 'r' : 'o'));
  }
  loop_.RunUntil([&] { return read_['r'] == 17'000; });
  EXPECT_LE(read_['o'], 3 * kPerTurn);
}

TEST_F(TcpRequestsTest, TinyRequestsLeaveUploadsTheirShareOfTheTime) {
  for (size_t i = 0; i < kSenders; ++i) {
    clients_[i]->Write(i < 4 ? std::string(30'000, 'u') : "s");
  }
  loop_.RunUntil([&] { return read_['u'] == 4 * 30'000; });
  EXPECT_GT(read_['s'], 0u);
  EXPECT_LT(read_['s'], kSenders / 4);
  loop_.RunUntil([&] { return read_['s'] == kSenders - 4; });
}

}  // namespace
}  // namespace raregistry::net
