// The two ends of a connection in the tests of TcpTransport.
#ifndef RAREGISTRY_NET_RUNTIME_TCP_TEST_ENDS_H_
#define RAREGISTRY_NET_RUNTIME_TCP_TEST_ENDS_H_

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/runtime/address.h"
#include "net/runtime/tcp_transport.h"

namespace raregistry::net::transport_testing {

using raft::Time;
using registry::ConnectionId;
using registry::Listener;

// Records what it is told; a test hangs its reactions into the hooks.
class Recorder : public TurnHandler {
 public:
  void OnTime(Time now) override {
    EXPECT_FALSE(inside_call_);
    EXPECT_LE(now_, now);
    now_ = now;
    in_turn_ = true;
    ++turns_;
  }
  void OnAccepted(ConnectionId id, Listener listener) override {
    CheckInTurn();
    EXPECT_TRUE(known_.insert(id.value()).second) << "an id came twice";
    accepted_.push_back(id);
    listeners_.push_back(listener);
    if (on_accepted) on_accepted(id);
  }
  void OnOpened(ConnectionId id) override {
    CheckInTurn();
    opened_.push_back(id);
    if (on_opened) on_opened(id);
  }
  void OnBytes(ConnectionId id, std::string_view bytes) override {
    CheckInTurn();
    EXPECT_FALSE(closed_.contains(id.value())) << "bytes after the end";
    EXPECT_FALSE(bytes.empty());
    received_[id.value()] += bytes;
    largest_ = std::max(largest_, bytes.size());
    if (on_bytes) on_bytes(id, bytes);
  }
  void OnClosed(ConnectionId id) override {
    CheckInTurn();
    EXPECT_TRUE(closed_.insert(id.value()).second) << "closed twice";
    if (on_closed) on_closed(id);
  }
  void OnRefused(ConnectionId id) override {
    refused_.push_back(id);
    OnClosed(id);
  }
  void OnTurnEnd() override {
    CheckInTurn();
    in_turn_ = false;
    if (on_turn_end) on_turn_end();
  }
  Time NextDeadline() const override { return deadline; }

  // Calls of the transport wrap themselves in this: nothing may come back
  // from inside of them.
  template <typename Call>
  auto NotReentered(const Call& call) {
    inside_call_ = true;
    auto result = call();
    inside_call_ = false;
    return result;
  }

  std::function<void(ConnectionId)> on_accepted, on_opened, on_closed;
  std::function<void(ConnectionId, std::string_view)> on_bytes;
  std::function<void()> on_turn_end;
  Time deadline = Time::Never();

  std::vector<ConnectionId> accepted_, opened_, refused_;
  std::vector<Listener> listeners_;
  std::map<uint64_t, std::string> received_;
  std::set<uint64_t> closed_, known_;
  Time now_;
  size_t largest_ = 0;
  int turns_ = 0;

 private:
  void CheckInTurn() {
    EXPECT_TRUE(in_turn_) << "came before OnTime";
    EXPECT_FALSE(inside_call_) << "came from inside a call";
  }
  bool in_turn_ = false;
  bool inside_call_ = false;
};

// A blocking socket of the test itself, for what no transport would do.
class RawSocket {
 public:
  explicit RawSocket(const std::string& address)
      : fd_(socket(AF_INET, SOCK_STREAM, 0)) {
    const absl::StatusOr<Address> parsed = ParseAddress(address);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(parsed->port);
    inet_pton(AF_INET, parsed->host.c_str(), &to.sin_addr);
    connected_ =
        connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof(to)) == 0;
  }
  ~RawSocket() { close(fd_); }
  bool connected() const { return connected_; }
  void Write(std::string_view bytes) {
    ASSERT_EQ(send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
  }
  std::string Read(size_t size) {
    std::string bytes(size, '\0');
    size_t filled = 0;
    while (filled < size) {
      const ssize_t n = recv(fd_, bytes.data() + filled, size - filled, 0);
      if (n <= 0) break;
      filled += static_cast<size_t>(n);
    }
    bytes.resize(filled);
    return bytes;
  }
  // The other side finds a reset, not an orderly end.
  void Reset() {
    const linger hard{.l_onoff = 1, .l_linger = 0};
    setsockopt(fd_, SOL_SOCKET, SO_LINGER, &hard, sizeof(hard));
    close(fd_);
    fd_ = -1;
  }

 private:
  int fd_;
  bool connected_ = false;
};

}  // namespace raregistry::net::transport_testing

#endif  // RAREGISTRY_NET_RUNTIME_TCP_TEST_ENDS_H_
