// Runs one row of the cost table against a real cluster, for the benchmark.
//
// Usage: cost_load PORT ROW [--quick]. The leader listens on 127.0.0.1:PORT,
// and has the administrator's secret of world.h. The program prints "prepared",
// waits for a line on its input, and then runs what the row measures.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <set>
#include <string>
#include <vector>

#include "raft/base/check.h"
#include "tools/cost/rows.h"

namespace raregistry::cost {
namespace {

class RealWorld final : public World {
 public:
  explicit RealWorld(uint16_t port) : port_(port) { Prepare(); }

  void Measure() override {
    Wait();
    std::puts("prepared");
    std::fflush(stdout);
    std::getchar();
  }
  void ConfigureSecret(const std::string& /*secret*/) override {
    Unsupported();
  }
  void StopFollower() override { Tell("stop a follower"); }
  void StartFollower() override { Tell("start the follower"); }

 private:
  struct Link {
    int socket = -1;
    std::string out;
  };

  static void Unsupported() { Fail("this row needs a metered node"); }
  static void Tell(const char* order) {
    std::puts(order);
    std::fflush(stdout);
    std::getchar();
  }

  raft::Time now() const override {
    return raft::Time(std::chrono::steady_clock::now().time_since_epoch() /
                      std::chrono::microseconds(1));
  }
  raft::Hello HelloWith(std::string_view secret) const override {
    return {.boot = 1, .secret = std::string(secret)};
  }

  void OpenLink() override {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    const sockaddr_in address{.sin_family = AF_INET,
                              .sin_port = htons(port_),
                              .sin_addr = {htonl(INADDR_LOOPBACK)}};
    if (connect(fd, reinterpret_cast<const sockaddr*>(&address),
                sizeof(address)) != 0) {
      Fail("cannot connect to the leader");
    }
    const int on = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    epoll_event event{.events = EPOLLIN, .data = {.u64 = links_.size()}};
    CHECK_EQ(epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event), 0);
    links_.push_back({fd, ""});
  }

  // The hello leaves at once, because the node does not wait long for it.
  void WriteTo(size_t link, std::string bytes) override {
    links_[link].out += bytes;
    unsent_.insert(link);
    if (std::exchange(greeted_, links_.size()) < links_.size()) Flush();
  }
  void CloseLink(size_t link) override { close(links_[link].socket); }

  void Flush() {
    std::erase_if(unsent_, [this](size_t number) {
      Link& link = links_[number];
      const ssize_t sent = send(link.socket, link.out.data(), link.out.size(),
                                MSG_DONTWAIT | MSG_NOSIGNAL);
      link.out.erase(0, std::max<ssize_t>(sent, 0));
      return link.out.empty();
    });
  }

  // The cluster counts as busy for as long as bytes move.
  bool Poll() override {
    Flush();
    std::array<epoll_event, 256> events;
    const int count = epoll_wait(epoll_, events.data(), events.size(), 2);
    for (int i = 0; i < count; ++i) {
      const size_t link = events[i].data.u64;
      const ssize_t size = recv(links_[link].socket, buffer_.data(),
                                buffer_.size(), MSG_DONTWAIT);
      if (size < 0 && errno == EAGAIN) continue;
      if (size <= 0) Fail("the node has disconnected a client");
      OnBytes(link, {buffer_.data(), static_cast<size_t>(size)});
    }
    return count > 0 || !unsent_.empty();
  }

  const uint16_t port_;
  const int epoll_ = epoll_create1(0);
  std::vector<Link> links_;
  size_t greeted_ = 0;  // links
  std::set<size_t> unsent_;
  std::string buffer_ = std::string(256 << 10, '\0');
};

}  // namespace
}  // namespace raregistry::cost

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  for (const raregistry::cost::Row& row : raregistry::cost::AllRows()) {
    if (words.size() < 2 || row.name != words[1]) continue;
    raregistry::cost::RealWorld world(std::stoi(words[0]));
    row.run(&world, words.back() == "--quick" ? (row.size.quick + 9) / 10
                                              : row.size.full);
    world.Wait();
    return 0;
  }
  std::fputs("usage: cost_load PORT ROW [--quick]\n", stderr);
  return 2;
}
