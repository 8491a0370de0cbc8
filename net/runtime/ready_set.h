// ReadySet is an edge-triggered epoll set that reports which sockets are ready.
//
// With Asio, each wait for a socket is a system call, so a message costs three
// calls: receive, send and wait. Here each socket is registered only once, an
// event-loop iteration polls all sockets in one call, and Asio waits for the
// whole set as if it were one socket.
//
// An event reports a change: bytes have arrived, there is room to send again,
// or the other side has closed. The event is not repeated. So the caller must
// keep reading, in this iteration or later ones, until a read returns fewer
// bytes than requested. Unread bytes do not end a wait.
#ifndef RAREGISTRY_NET_RUNTIME_READY_SET_H_
#define RAREGISTRY_NET_RUNTIME_READY_SET_H_

#include <sys/epoll.h>

#include <asio.hpp>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace raregistry::net {

class ReadySet {
 public:
  explicit ReadySet(asio::io_context& io) : set_(io) {}

  // Call this first. Fails if the process is out of descriptors.
  absl::Status Open();

  // `key` comes back with the events of the socket. False when the system
  // allows no more watches.
  bool Add(int descriptor, uint64_t key);
  // Call this before closing the descriptor. Otherwise a copy of it in a child
  // process would keep causing events.
  void Remove(int descriptor);

  // Calls `on_ready` once, from Asio, as soon as Take has events.
  template <typename Handler>
  void Wait(Handler on_ready) {
    set_.async_wait(asio::posix::stream_descriptor::wait_read,
                    [on_ready = std::move(on_ready)](
                        const asio::error_code& error) mutable {
                      if (!error) on_ready();
                    });
  }

  // Returns one event for each socket that has changed since the last call,
  // with its current flags (EPOLLIN, EPOLLOUT and so on). Valid until the next
  // call.
  std::span<const epoll_event> Take();

 private:
  asio::posix::stream_descriptor set_;
  size_t size_ = 0;
  std::vector<epoll_event> events_;  // room for one of each socket
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_READY_SET_H_
