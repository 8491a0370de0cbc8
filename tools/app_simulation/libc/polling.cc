// epoll, poll, eventfd and timerfd.
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/select.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <array>
#include <memory>
#include <span>
#include <vector>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

static_assert(EPOLLIN == POLLIN && EPOLLOUT == POLLOUT && EPOLLERR == POLLERR &&
              EPOLLHUP == POLLHUP && EPOLLRDHUP == POLLRDHUP);

int64_t AfterMilliseconds(int timeout) {
  if (timeout == 0) {
    return Now();
  }
  return timeout < 0 ? kNever : After(int64_t{timeout} * 1'000);
}

void RefuseMask(const sigset_t* mask) {
  if (mask != nullptr) {
    kernel->Refuse("waited with a signal mask; use StopSignals");
  }
}

int PollOnce(std::span<pollfd> files) {
  int count = 0;
  for (pollfd& one : files) {
    RefuseRealSocket(one.fd);
    if (!IsSimulated(one.fd)) {
      REAL(poll)(&one, 1, 0);
    } else if (const File* file = FindFile(one.fd)) {
      one.revents = static_cast<int16_t>(file->Ready() &
                                         (one.events | POLLERR | POLLHUP));
    } else {
      one.revents = POLLNVAL;
    }
    count += one.revents != 0;
  }
  return count;
}

int Poll(std::span<pollfd> files, int64_t until) {
  kernel->scheduler.Step();
  while (true) {
    const int count = PollOnce(files);
    if (count > 0 || Now() >= until) {
      return count;
    }
    if (IsInterrupted(&kernel->scheduler, "input", until)) {
      return Failure(EINTR);
    }
  }
}

// `sets` are those for reading, writing and exceptions, and may be null.
int Select(int count, const std::array<fd_set*, 3>& sets, int64_t until) {
  constexpr std::array<int, 3> kAsked = {POLLIN, POLLOUT, POLLPRI};
  constexpr std::array<int, 3> kReady = {POLLIN | POLLHUP | POLLERR,
                                         POLLOUT | POLLERR, POLLPRI};
  if (count > FD_SETSIZE) {
    kernel->Refuse("called select with too high a descriptor; use poll");
  }
  std::vector<pollfd> files;
  for (int descriptor = 0; descriptor < count; ++descriptor) {
    int events = 0;
    for (size_t i = 0; i < sets.size(); ++i) {
      events |= sets[i] && FD_ISSET(descriptor, sets[i]) ? kAsked[i] : 0;
    }
    if (events != 0) {
      files.push_back({descriptor, static_cast<int16_t>(events)});
    }
  }
  if (Poll(files, until) < 0) {
    return -1;
  }
  int ready = 0;
  for (const pollfd& file : files) {
    if ((file.revents & POLLNVAL) != 0) {
      return Failure(EBADF);
    }
    for (size_t i = 0; i < sets.size(); ++i) {
      if ((file.events & kAsked[i]) != 0 && (file.revents & kReady[i]) != 0) {
        ++ready;
      } else if (sets[i] != nullptr) {
        FD_CLR(file.fd, sets[i]);
      }
    }
  }
  return ready;
}

}  // namespace

INTERPOSE(int, epoll_create1, int flags) {
  UNLESS_SIMULATED(epoll_create1, flags);
  return kernel->files.Add(
      std::make_unique<EpollFile>(&kernel->scheduler, self->process));
}

INTERPOSE(int, epoll_create, int size) {
  UNLESS_SIMULATED(epoll_create, size);
  return Interposed_epoll_create1(0);
}

INTERPOSE(int, epoll_ctl, int descriptor, int operation, int watched,
          epoll_event* event) {
  UNLESS_SIMULATED(epoll_ctl, descriptor, operation, watched, event);
  if (!IsSimulated(descriptor) || !IsSimulated(watched)) {
    kernel->Refuse("used epoll with a real descriptor");
  }
  auto* epoll = FindFile<EpollFile>(descriptor);
  File* file = FindFile(watched);
  if (epoll == nullptr || file == nullptr) {
    return Failure(EBADF);
  }
  if (!epoll->Forget(file) && operation != EPOLL_CTL_ADD) {
    return Failure(ENOENT);
  }
  if (operation != EPOLL_CTL_DEL) {
    epoll->Watch(file, *event);
  }
  return 0;
}

INTERPOSE(int, epoll_wait, int descriptor, epoll_event* events, int most,
          int timeout) {
  UNLESS_SIMULATED(epoll_wait, descriptor, events, most, timeout);
  const int64_t until = AfterMilliseconds(timeout);
  kernel->scheduler.Step();
  while (auto* epoll = FindFile<EpollFile>(descriptor)) {
    const int count = epoll->Collect({events, static_cast<size_t>(most)});
    if (count > 0 || Now() >= until) {
      return count;
    }
    if (IsInterrupted(epoll, "input", until)) {
      return Failure(EINTR);
    }
  }
  return Failure(EBADF);
}

INTERPOSE(int, epoll_pwait, int descriptor, epoll_event* events, int most,
          int timeout, const sigset_t* mask) {
  UNLESS_SIMULATED(epoll_pwait, descriptor, events, most, timeout, mask);
  RefuseMask(mask);
  return Interposed_epoll_wait(descriptor, events, most, timeout);
}

INTERPOSE(int, poll, pollfd* files, nfds_t count, int timeout) {
  UNLESS_SIMULATED(poll, files, count, timeout);
  return Poll({files, count}, AfterMilliseconds(timeout));
}

// The variant of _FORTIFY_SOURCE.
INTERPOSE(int, __poll_chk, pollfd* files, nfds_t count, int timeout,
          size_t room) {
  CHECK_LE(count, room / sizeof *files);
  return Interposed_poll(files, count, timeout);
}

INTERPOSE(int, ppoll, pollfd* files, nfds_t count, const timespec* timeout,
          const sigset_t* mask) {
  UNLESS_SIMULATED(ppoll, files, count, timeout, mask);
  RefuseMask(mask);
  return Poll({files, count}, After(timeout));
}

INTERPOSE(int, __ppoll_chk, pollfd* files, nfds_t count,
          const timespec* timeout, const sigset_t* mask, size_t room) {
  CHECK_LE(count, room / sizeof *files);
  return Interposed_ppoll(files, count, timeout, mask);
}

// As in Linux, `timeout` gets the time that is left.
INTERPOSE(int, select, int count, fd_set* reads, fd_set* writes, fd_set* errors,
          timeval* timeout) {
  UNLESS_SIMULATED(select, count, reads, writes, errors, timeout);
  const int64_t until =
      timeout == nullptr
          ? kNever
          : After(Microseconds({timeout->tv_sec, timeout->tv_usec * 1'000}));
  const int ready = Select(count, {reads, writes, errors}, until);
  if (timeout != nullptr) {
    const int64_t left = std::max<int64_t>(until - Now(), 0);
    *timeout = {left / kSecond, left % kSecond};
  }
  return ready;
}

INTERPOSE(int, pselect, int count, fd_set* reads, fd_set* writes,
          fd_set* errors, const timespec* timeout, const sigset_t* mask) {
  UNLESS_SIMULATED(pselect, count, reads, writes, errors, timeout, mask);
  RefuseMask(mask);
  return Select(count, {reads, writes, errors}, After(timeout));
}

INTERPOSE(int, eventfd, unsigned count, int flags) {
  UNLESS_SIMULATED(eventfd, count, flags);
  auto file = std::make_unique<EventFile>(&kernel->scheduler, self->process,
                                          count, (flags & EFD_SEMAPHORE) != 0);
  file->blocks = (flags & EFD_NONBLOCK) == 0;
  return kernel->files.Add(std::move(file));
}

INTERPOSE(int, eventfd_read, int descriptor, eventfd_t* value) {
  return read(descriptor, value, sizeof *value) == sizeof *value ? 0 : -1;
}

INTERPOSE(int, eventfd_write, int descriptor, eventfd_t value) {
  return write(descriptor, &value, sizeof value) == sizeof value ? 0 : -1;
}

INTERPOSE(int, timerfd_create, int clock, int flags) {
  UNLESS_SIMULATED(timerfd_create, clock, flags);
  auto file = std::make_unique<TimerFile>(&kernel->scheduler, self->process);
  file->blocks = (flags & TFD_NONBLOCK) == 0;
  return kernel->files.Add(std::move(file));
}

INTERPOSE(int, timerfd_settime, int descriptor, int flags,
          const itimerspec* setting, itimerspec* old) {
  UNLESS_SIMULATED(timerfd_settime, descriptor, flags, setting, old);
  auto* timer = FindFile<TimerFile>(descriptor);
  if (timer == nullptr) {
    return Failure(EBADF);
  }
  const int64_t value = Microseconds(setting->it_value);
  const int64_t due = (flags & TFD_TIMER_ABSTIME) != 0
                          ? OwnClock().TimeOf(value)
                          : After(value);
  timer->Set(value == 0 ? kNever : std::max(due, Now()),
             OwnClock().TimeFor(Microseconds(setting->it_interval)));
  if (old != nullptr) {
    *old = {};
  }
  return 0;
}

}  // namespace raregistry::tools::app
