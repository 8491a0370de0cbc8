// ReadySet is an edge-triggered epoll set that reports which sockets are ready.
//
// Each socket is registered only once, and a single system call both sleeps and
// polls all sockets.
//
// An event reports a change: bytes have arrived, there is room to send again,
// or the other side has closed. The event is not repeated. So the caller must
// keep reading, in this iteration or later ones, until a read returns fewer
// bytes than requested. Unread bytes do not end a wait.
#ifndef RAREGISTRY_NET_RUNTIME_READY_SET_H_
#define RAREGISTRY_NET_RUNTIME_READY_SET_H_

#include <sys/epoll.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::net {

class ReadySet {
 public:
  // Throws std::system_error if the process is out of descriptors.
  ReadySet();
  ~ReadySet();
  ReadySet(const ReadySet&) = delete;
  ReadySet& operator=(const ReadySet&) = delete;

  // `key` comes back with the events of the socket. False when the system
  // allows no more watches.
  bool Add(int descriptor, uint64_t key);
  // Call this before closing the descriptor. Otherwise a copy of it in a child
  // process would keep causing events.
  void Remove(int descriptor);

  // Returns one event for each socket that has changed since the last call,
  // with its current flags (EPOLLIN, EPOLLOUT and so on). Valid until the next
  // call. Waits up to `timeout_ms` for an event, a wake-up or a signal.
  std::span<const epoll_event> Take(int timeout_ms = 0);

  // Ends the current or the next wait. Any thread or signal handler may call
  // it.
  void Wake() const;
  // See EventLoop::WakeAt.
  void WakeAt(raft::Time time);

 private:
  static constexpr uint64_t kWakeKey = UINT64_MAX;

  // Lets `descriptor` end waits, and returns it. On failure, closes it and
  // returns -1.
  int Adopt(int descriptor);
  bool Watch(int descriptor, uint64_t key, uint32_t flags);

  const int set_;
  int wake_up_ = -1;
  int timer_ = -1;  // opened by the first WakeAt
  size_t size_ = 0;
  std::vector<epoll_event> events_;  // room for one of each socket
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_READY_SET_H_
