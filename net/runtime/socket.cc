#include "net/runtime/socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <asio/ip/tcp.hpp>
#include <cerrno>
#include <utility>

#include "net/runtime/descriptors.h"
#include "net/runtime/inherited.h"

namespace raregistry::net {
namespace {

// TCP keep-alive probes start after this many idle seconds, and then repeat.
// With the system's default of 2 hours, a client that lost power would keep
// occupying a connection that another client needs.
constexpr int kKeepIdleSeconds = 30;
constexpr int kKeepIntervalSeconds = 5;

struct SocketOption {
  int level;
  int name;
  int value;
};

// The handler's own timers detect a peer whose machine has died. TCP keep-alive
// probes detect clients that vanish while they are idle.
constexpr std::array<SocketOption, 4> kTuning = {{
    {IPPROTO_TCP, TCP_NODELAY, 1},
    {SOL_SOCKET, SO_KEEPALIVE, 1},
    {IPPROTO_TCP, TCP_KEEPIDLE, kKeepIdleSeconds},
    {IPPROTO_TCP, TCP_KEEPINTVL, kKeepIntervalSeconds},
}};

// Returns -1 on failure.
int GetOption(int descriptor, int level, int option) {
  int value = 0;
  socklen_t size = sizeof(value);
  return getsockopt(descriptor, level, option, &value, &size) == 0 ? value : -1;
}

bool SetOption(int descriptor, int level, int option, int value) {
  return setsockopt(descriptor, level, option, &value, sizeof(value)) == 0;
}

Transfer Failed() {
  return {.result = errno == EAGAIN || errno == EWOULDBLOCK
                        ? Transfer::Result::kNotNow
                        : Transfer::Result::kBroken};
}

}  // namespace

Socket::Socket(int descriptor) : descriptor_(descriptor) {
  CloseInForkedChild(descriptor);
}

Socket::Socket(Socket&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)),
      cipher_(std::move(other.cipher_)) {}

Socket& Socket::operator=(Socket&& other) noexcept {
  if (this == &other) return *this;
  Close();
  descriptor_ = std::exchange(other.descriptor_, -1);
  cipher_ = std::move(other.cipher_);
  return *this;
}

// Every socket is close-on-exec from the start. Otherwise a service's child
// process would keep the connection open after the service died.
Socket Socket::Open(int family) {
  return Socket(NewDescriptor([&] {
    return ::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  }));
}

Socket Socket::Accept(int listener) {
  return Socket(NewDescriptor([&] {
    return accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  }));
}

bool Socket::GiveUpAfter(unsigned ms) {
  return SetOption(descriptor_, IPPROTO_TCP, TCP_USER_TIMEOUT,
                   static_cast<int>(ms));
}

void Socket::LimitUnsent(int bytes) {
  SetOption(descriptor_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes);
}

bool Socket::Tune() {
  return std::ranges::all_of(kTuning, [this](const SocketOption& option) {
    return SetOption(descriptor_, option.level, option.name, option.value);
  });
}

bool Socket::IsTuned() const {
  return std::ranges::all_of(kTuning, [this](const SocketOption& option) {
    return GetOption(descriptor_, option.level, option.name) == option.value;
  });
}

int Socket::TakeError() { return GetOption(descriptor_, SOL_SOCKET, SO_ERROR); }

Transfer Socket::Receive(char* bytes, size_t size) {
  if (cipher_ != nullptr) return cipher_->Receive(bytes, size);
  ssize_t moved;
  do {
    moved = recv(descriptor_, bytes, size, MSG_DONTWAIT);
  } while (moved < 0 && errno == EINTR);
  if (moved < 0) return Failed();
  if (moved == 0) return {.result = Transfer::Result::kEnded};
  return {.result = Transfer::Result::kMoved,
          .size = static_cast<size_t>(moved)};
}

Transfer Socket::Send(std::span<const iovec> buffers) {
  if (cipher_ != nullptr) return cipher_->Send(buffers);
  constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;
  msghdr message{};
  message.msg_iov = const_cast<iovec*>(buffers.data());
  message.msg_iovlen = buffers.size();
  ssize_t moved;
  do {
    // The kernel has less to do for one buffer than for a list of them.
    moved = buffers.size() == 1 ? send(descriptor_, buffers[0].iov_base,
                                       buffers[0].iov_len, kFlags)
                                : sendmsg(descriptor_, &message, kFlags);
  } while (moved < 0 && errno == EINTR);
  if (moved < 0) return Failed();
  return {.result = Transfer::Result::kMoved,
          .size = static_cast<size_t>(moved)};
}

bool Socket::FinishSending() {
  if (cipher_ != nullptr && !cipher_->FinishSending()) return false;
  ::shutdown(descriptor_, SHUT_WR);  // the next read reports a failure
  return true;
}

namespace {

// An address of IPv4 as such, also where a socket of IPv6 took the connection.
asio::ip::tcp::endpoint EndOf(int descriptor, bool own) {
  asio::ip::tcp::endpoint end;
  socklen_t size = end.capacity();
  if ((own ? getsockname : getpeername)(descriptor, end.data(), &size) != 0) {
    return {};
  }
  end.resize(size);
  const asio::ip::address address = end.address();
  if (address.is_v6() && address.to_v6().is_v4_mapped()) {
    end.address(
        asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()));
  }
  return end;
}

}  // namespace

bool Socket::IsLocal() const {
  return EndOf(descriptor_, /*own=*/false).address().is_loopback();
}

std::string Socket::OtherHost() const {
  return EndOf(descriptor_, /*own=*/false).address().to_string();
}

// Each machine has its own number for the zone of an IPv6 address.
std::string Socket::EndText(bool own) const {
  const asio::ip::tcp::endpoint end = EndOf(descriptor_, own);
  const std::string host = end.address().to_string();
  const std::string port = ":" + std::to_string(end.port());
  if (end.address().is_v4()) return host + port;
  return "[" + host.substr(0, host.find('%')) + "]" + port;
}

void Socket::ResetOnClose() {
  const linger reset{.l_onoff = 1, .l_linger = 0};
  setsockopt(descriptor_, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
}

// Not repeated after EINTR: Linux has closed the descriptor by then, and the
// number may belong to another thread's file.
void Socket::Close() {
  cipher_.reset();
  if (descriptor_ < 0) return;
  LeaveToForkedChild(descriptor_);
  ::close(std::exchange(descriptor_, -1));
}

}  // namespace raregistry::net
