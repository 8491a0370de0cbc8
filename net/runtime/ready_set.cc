#include "net/runtime/ready_set.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "net/runtime/descriptors.h"
#include "raft/base/check.h"

namespace raregistry::net {

ReadySet::ReadySet()
    : set_(NewDescriptor([] { return epoll_create1(EPOLL_CLOEXEC); })) {
  if (set_ >= 0) {
    wake_up_ = Adopt(
        NewDescriptor([] { return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); }));
  }
  if (wake_up_ >= 0) return;
  const int error = errno;
  if (set_ >= 0) ::close(set_);
  throw std::system_error(error, std::generic_category(), "watch connections");
}

ReadySet::~ReadySet() {
  if (timer_ >= 0) ::close(timer_);
  ::close(wake_up_);
  ::close(set_);
}

// Each write or expiry is a new edge, so these descriptors are never read.
int ReadySet::Adopt(int descriptor) {
  if (descriptor < 0 || Watch(descriptor, kWakeKey, EPOLLIN)) return descriptor;
  ::close(descriptor);
  return -1;
}

bool ReadySet::Add(int descriptor, uint64_t key) {
  return Watch(descriptor, key, EPOLLIN | EPOLLOUT | EPOLLRDHUP);
}

bool ReadySet::Watch(int descriptor, uint64_t key, uint32_t flags) {
  epoll_event event{.events = flags | EPOLLET, .data = {.u64 = key}};
  if (epoll_ctl(set_, EPOLL_CTL_ADD, descriptor, &event) != 0) return false;
  ++size_;
  return true;
}

void ReadySet::Remove(int descriptor) {
  CHECK_EQ(epoll_ctl(set_, EPOLL_CTL_DEL, descriptor, nullptr), 0);
  --size_;
}

std::span<const epoll_event> ReadySet::Take(int timeout_ms) {
  if (events_.size() < size_) events_.resize(size_);
  const int most = static_cast<int>(events_.size());
  int count = epoll_wait(set_, events_.data(), most, timeout_ms);
  // SIGSTOP also interrupts the wait, and input may have arrived since then.
  while (count < 0 && errno == EINTR) {
    count = epoll_wait(set_, events_.data(), most, /*timeout=*/0);
  }
  CHECK_GE(count, 0);
  const auto wakes = [](const epoll_event& one) {
    return one.data.u64 == kWakeKey;
  };
  return {events_.begin(),
          std::remove_if(events_.begin(), events_.begin() + count, wakes)};
}

void ReadySet::Wake() const { eventfd_write(wake_up_, 1); }

void ReadySet::WakeAt(raft::Time time) {
  if (timer_ < 0) {
    timer_ = Adopt(NewDescriptor(
        [] { return timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC); }));
  }
  if (timer_ < 0) return;
  const int64_t micros = (time - raft::Time()).value();
  const itimerspec due{
      .it_value = {micros / 1'000'000, micros % 1'000'000 * 1'000}};
  timerfd_settime(timer_, TFD_TIMER_ABSTIME, &due, nullptr);
}

}  // namespace raregistry::net
