#include "net/runtime/ready_set.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "net/runtime/descriptors.h"
#include "net/runtime/listening.h"
#include "raft/base/check.h"

namespace raregistry::net {

absl::Status ReadySet::Open() {
  const int set = NewDescriptor([&] { return epoll_create1(EPOLL_CLOEXEC); });
  asio::error_code error;
  if (set < 0) {
    error.assign(errno, asio::error::get_system_category());
  } else {
    set_.assign(set, error);
    if (error) ::close(set);
  }
  return error ? ToStatus(error, "watch connections") : absl::OkStatus();
}

bool ReadySet::Add(int descriptor, uint64_t key) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
  event.data.u64 = key;
  if (epoll_ctl(set_.native_handle(), EPOLL_CTL_ADD, descriptor, &event) != 0) {
    return false;
  }
  ++size_;
  // Doubled, so that ten thousand sockets do not cause ten thousand copies.
  if (events_.size() < size_) events_.resize(std::max<size_t>(16, 2 * size_));
  return true;
}

void ReadySet::Remove(int descriptor) {
  CHECK_EQ(epoll_ctl(set_.native_handle(), EPOLL_CTL_DEL, descriptor, nullptr),
           0);
  --size_;
}

std::span<const epoll_event> ReadySet::Take() {
  if (events_.empty()) return {};
  int count;
  do {
    count = epoll_wait(set_.native_handle(), events_.data(),
                       static_cast<int>(events_.size()), /*timeout=*/0);
  } while (count < 0 && errno == EINTR);
  CHECK_GE(count, 0);
  return {events_.data(), static_cast<size_t>(count)};
}

}  // namespace raregistry::net
