#include "tools/load/echo_socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::tools {
namespace {

struct Header {
  uint64_t id = 0;
  uint64_t size = 0;
};

sockaddr_in Loopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

}  // namespace

void EchoQueue::Push(EchoMessage message) {
  const std::lock_guard<std::mutex> lock(mutex_);
  messages_.push_back(std::move(message));
  changed_.notify_one();
}

EchoMessage EchoQueue::Pop() {
  std::unique_lock<std::mutex> lock(mutex_);
  changed_.wait(lock, [this] { return !messages_.empty(); });
  EchoMessage first = std::move(messages_.front());
  messages_.pop_front();
  return first;
}

EchoSocket::EchoSocket(int socket, Receiver receiver)
    : socket_(socket), wake_(eventfd(0, 0)), receiver_(std::move(receiver)) {
  const int on = 1;
  CHECK_EQ(setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), 0);
  thread_ = std::thread([this] { Run(); });
}

EchoSocket::~EchoSocket() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  const uint64_t one = 1;
  CHECK_EQ(write(wake_, &one, sizeof(one)), ssize_t{sizeof(one)});
  if (thread_.joinable()) thread_.join();
  close(socket_);
  close(wake_);
}

void EchoSocket::Send(const EchoMessage& message) {
  const Header header{message.id, message.text.size()};
  const std::lock_guard<std::mutex> lock(mutex_);
  out_.append(reinterpret_cast<const char*>(&header), sizeof(header));
  out_ += message.text;
  if (std::exchange(woken_, true)) return;
  const uint64_t one = 1;
  CHECK_EQ(write(wake_, &one, sizeof(one)), ssize_t{sizeof(one)});
}

void EchoSocket::Run() {
  std::string unread;
  while (true) {
    std::array<pollfd, 2> ready{{{socket_, POLLIN, 0}, {wake_, POLLIN, 0}}};
    poll(ready.data(), ready.size(), -1);
    if (ready[0].revents != 0 && !ReadAll(&unread)) return;
    if (ready[1].revents != 0 && !WriteAll()) return;
  }
}

bool EchoSocket::ReadAll(std::string* unread) {
  std::array<char, 65'536> buffer;
  const ssize_t size = recv(socket_, buffer.data(), buffer.size(), 0);
  if (size <= 0) return false;
  unread->append(buffer.data(), static_cast<size_t>(size));
  size_t begin = 0;
  while (unread->size() - begin >= sizeof(Header)) {
    Header header;
    std::memcpy(&header, unread->data() + begin, sizeof(header));
    if (unread->size() - begin < sizeof(header) + header.size) break;
    receiver_({header.id, unread->substr(begin + sizeof(header), header.size)});
    begin += sizeof(header) + header.size;
  }
  unread->erase(0, begin);
  return true;
}

bool EchoSocket::WriteAll() {
  uint64_t ignored = 0;
  CHECK_EQ(read(wake_, &ignored, sizeof(ignored)), ssize_t{sizeof(ignored)});
  std::string out;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopping_) return false;
    woken_ = false;
    out.swap(out_);
  }
  for (size_t sent = 0; sent < out.size();) {
    const ssize_t size =
        send(socket_, out.data() + sent, out.size() - sent, MSG_NOSIGNAL);
    if (size <= 0) return false;
    sent += static_cast<size_t>(size);
  }
  return true;
}

int ListenForEcho(uint16_t* port) {
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address = Loopback(0);
  socklen_t size = sizeof(address);
  CHECK_EQ(bind(listener, reinterpret_cast<sockaddr*>(&address), size), 0);
  CHECK_EQ(listen(listener, 1), 0);
  CHECK_EQ(getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size),
           0);
  *port = ntohs(address.sin_port);
  return listener;
}

int ConnectForEcho(uint16_t port) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const sockaddr_in address = Loopback(port);
  CHECK_EQ(connect(socket, reinterpret_cast<const sockaddr*>(&address),
                   sizeof(address)),
           0);
  return socket;
}

}  // namespace raregistry::tools
