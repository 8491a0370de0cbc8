// AsioBridge runs a program's own Asio operations on an EventLoop's thread. The
// loop then sleeps in Asio, which watches the loop's epoll set.
#ifndef RAREGISTRY_NET_RUNTIME_ASIO_BRIDGE_H_
#define RAREGISTRY_NET_RUNTIME_ASIO_BRIDGE_H_

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <chrono>
#include <utility>

namespace raregistry::net {

class AsioBridge {
 public:
  explicit AsioBridge(int epoll_set) : set_(io_, epoll_set) {}
  ~AsioBridge() { set_.release(); }
  AsioBridge(const AsioBridge&) = delete;
  AsioBridge& operator=(const AsioBridge&) = delete;

  asio::io_context& io() { return io_; }
  // Sleeps until the set has an event or a handler has run.
  void Run(int timeout_ms) {
    if (!std::exchange(waiting_, true)) {
      set_.async_wait(asio::posix::stream_descriptor::wait_read,
                      [this](const asio::error_code&) { waiting_ = false; });
    }
    io_.restart();
    io_.run_one_for(std::chrono::milliseconds(timeout_ms));
    io_.poll();
  }

 private:
  asio::io_context io_{1};
  asio::posix::stream_descriptor set_;
  bool waiting_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_ASIO_BRIDGE_H_
