#include "registry/program/own_connections.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

class OwnConnectionsTest : public testing::Test, public Transport {
 protected:
  ConnectionId Connect(const std::string& /*address*/) override {
    return ConnectionId(++last_id_);
  }
  size_t Send(ConnectionId id, std::string bytes) override {
    sockets_[id] += bytes;
    return 0;
  }
  void Close(ConnectionId id) override { sockets_.erase(id); }

  ConnectionId Accept() {
    own_.OnAccepted(ConnectionId(++last_id_));
    return ConnectionId(last_id_);
  }
  // Carries the socket's bytes one at a time.
  void Carry(ConnectionId from, ConnectionId to) {
    for (const char byte : std::exchange(sockets_[from], "")) {
      own_.OnBytes(to, {&byte, 1});
      arrived_[to] += byte;
    }
  }
  void Deliver() {
    own_.Deliver([this](ConnectionId id, std::string_view bytes) {
      arrived_[id] += bytes;
    });
  }
  void Open(const std::string& address) {
    own_.set_address("here");
    dialed_ = own_.ConnectToProgram(address);
    accepted_ = Accept();
    own_.Send(dialed_, "hello");
    Carry(dialed_, accepted_);
    own_.Send(accepted_, "welcome");
    Carry(accepted_, dialed_);
    arrived_.clear();
  }

  uint64_t last_id_ = 0;
  std::map<ConnectionId, std::string> sockets_;  // by sender
  std::map<ConnectionId, std::string> arrived_;
  OwnConnections own_{this};
  ConnectionId dialed_;
  ConnectionId accepted_;
};

TEST_F(OwnConnectionsTest, BytesAfterTheHellosSkipTheSocket) {
  Open("here");
  own_.Send(dialed_, "re");
  EXPECT_EQ(own_.Send(dialed_, "quest"), 7U);
  own_.Send(accepted_, "response");
  Deliver();
  EXPECT_EQ(arrived_[accepted_], "request");
  EXPECT_EQ(arrived_[dialed_], "response");
  EXPECT_EQ(sockets_[dialed_] + sockets_[accepted_], "");
  EXPECT_FALSE(own_.HasQueued());
}

TEST_F(OwnConnectionsTest, OtherAddressesUseTheSocket) {
  Open("there");
  own_.Send(dialed_, "request");
  EXPECT_EQ(sockets_[dialed_], "request");
  EXPECT_EQ(own_.entries(), 0U);
}

TEST_F(OwnConnectionsTest, NothingOvertakesBytesInTheSocket) {
  own_.set_address("here");
  dialed_ = own_.ConnectToProgram("here");
  accepted_ = Accept();
  own_.Send(dialed_, "hello");
  Carry(dialed_, accepted_);
  own_.Send(accepted_, "welcome");
  own_.Send(dialed_, "1");
  Carry(accepted_, dialed_);
  own_.Send(dialed_, "2");
  EXPECT_FALSE(own_.HasQueued());
  Carry(dialed_, accepted_);
  own_.Send(dialed_, "3");
  Deliver();
  EXPECT_EQ(arrived_[accepted_], "hello123");
}

TEST_F(OwnConnectionsTest, NeverPairsWithAnotherProgram) {
  own_.set_address("here");
  dialed_ = own_.ConnectToProgram("here");
  own_.Send(dialed_, "hello");
  for (const char* hello : {"hi", "hello"}) {
    const ConnectionId other = Accept();
    own_.OnBytes(other, hello);
    own_.Send(other, "welcome");
    own_.Send(other, "response");
    EXPECT_EQ(sockets_[other], "welcomeresponse");
  }
  own_.Send(dialed_, "request");
  EXPECT_EQ(sockets_[dialed_], "hellorequest");
}

TEST_F(OwnConnectionsTest, ATurnDeliversALimitedPartInOrder) {
  Open("here");
  std::string all;
  for (int turn = 0; turn < 4 || own_.HasQueued(); ++turn) {
    if (turn < 4) {
      const std::string part(400'000, static_cast<char>('a' + turn));
      all += part;
      EXPECT_EQ(own_.Send(dialed_, part),
                all.size() - arrived_[accepted_].size());
    }
    Deliver();
    ASSERT_LE(arrived_[accepted_].size(),
              (turn + 1) * OwnConnections::kBytesPerTurn);
  }
  EXPECT_TRUE(arrived_[accepted_] == all);
}

TEST_F(OwnConnectionsTest, ClosingOneEndDropsBothQueues) {
  Open("here");
  own_.Send(dialed_, "request");
  own_.Send(accepted_, "response");
  own_.Close(accepted_);
  own_.Send(dialed_, "late");
  EXPECT_FALSE(own_.HasQueued());
  own_.OnClosed(dialed_);
  EXPECT_EQ(own_.entries(), 0U);
}

}  // namespace
}  // namespace raregistry::registry
