// Clocks, sleeps and random numbers. All clocks of a machine show the same
// virtual time.
#include <sys/random.h>
#include <sys/time.h>
#include <unistd.h>

#include <cstdlib>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

int64_t ReadClock() {
  kernel->scheduler.Step();
  return OwnClock().ReadAt(Now());
}

// Returns the time that a signal has left over.
int64_t Sleep(int64_t until, timespec* rest = nullptr) {
  const int64_t left =
      IsInterrupted(nullptr, "a sleep", until) ? until - Now() : 0;
  if (left > 0 && rest != nullptr) {
    *rest = {left / kSecond, left % kSecond * 1'000};
  }
  return left;
}

}  // namespace

INTERPOSE(int, clock_gettime, clockid_t clock, timespec* time) {
  UNLESS_SIMULATED_CALLER(clock_gettime, clock, time);
  const int64_t now = ReadClock();
  *time = {now / kSecond, now % kSecond * 1'000};
  return 0;
}

INTERPOSE(int, timespec_get, timespec* time, int base) {
  UNLESS_SIMULATED(timespec_get, time, base);
  Interposed_clock_gettime(CLOCK_REALTIME, time);
  return base;
}

INTERPOSE(int, gettimeofday, timeval* time, void* zone) {
  UNLESS_SIMULATED(gettimeofday, time, zone);
  const int64_t now = ReadClock();
  *time = {now / kSecond, now % kSecond};
  return 0;
}

INTERPOSE(time_t, time, time_t* result) {
  UNLESS_SIMULATED(time, result);
  const time_t now = ReadClock() / kSecond;
  return result == nullptr ? now : *result = now;
}

INTERPOSE(clock_t, clock) {
  UNLESS_SIMULATED(clock);
  return ReadClock() - OwnClock().ReadAt(0);
}

INTERPOSE(int, nanosleep, const timespec* duration, timespec* rest) {
  UNLESS_SIMULATED(nanosleep, duration, rest);
  return Sleep(After(duration), rest) > 0 ? Failure(EINTR) : 0;
}

INTERPOSE(int, clock_nanosleep, clockid_t clock, int flags,
          const timespec* time, timespec* rest) {
  UNLESS_SIMULATED(clock_nanosleep, clock, flags, time, rest);
  const bool absolute = (flags & TIMER_ABSTIME) != 0;
  return (absolute ? Sleep(Until(time)) : Sleep(After(time), rest)) > 0 ? EINTR
                                                                        : 0;
}

INTERPOSE(int, usleep, useconds_t microseconds) {
  UNLESS_SIMULATED(usleep, microseconds);
  return Sleep(After(int64_t{microseconds})) > 0 ? Failure(EINTR) : 0;
}

INTERPOSE(unsigned, sleep, unsigned seconds) {
  UNLESS_SIMULATED(sleep, seconds);
  return Sleep(After(seconds * kSecond)) / kSecond;
}

INTERPOSE(ssize_t, getrandom, void* buffer, size_t size, unsigned flags) {
  UNLESS_SIMULATED(getrandom, buffer, size, flags);
  FillRandomly(buffer, size);
  return static_cast<ssize_t>(size);
}

INTERPOSE(int, getentropy, void* buffer, size_t size) {
  UNLESS_SIMULATED(getentropy, buffer, size);
  FillRandomly(buffer, size);
  return 0;
}

// Older releases of glibc do not declare these three.
INTERPOSE(uint32_t, arc4random) {
  if (self == nullptr) {
    return REAL_AS(uint32_t(*)(), arc4random)();
  }
  return static_cast<uint32_t>(kernel->scheduler.draws().Next());
}

INTERPOSE(uint32_t, arc4random_uniform, uint32_t below) {
  if (self == nullptr) {
    return REAL_AS(uint32_t(*)(uint32_t), arc4random_uniform)(below);
  }
  return kernel->scheduler.draws().Below(std::max<uint32_t>(below, 1));
}

INTERPOSE(void, arc4random_buf, void* buffer, size_t size) {
  self == nullptr
      ? REAL_AS(void (*)(void*, size_t), arc4random_buf)(buffer, size)
      : FillRandomly(buffer, size);
}

// std::random_device::operator(), which may use an instruction of the CPU.
INTERPOSE(unsigned, _ZNSt13random_device9_M_getvalEv, void* device) {
  if (self == nullptr) {
    return REAL_AS(unsigned (*)(void*),
                   _ZNSt13random_device9_M_getvalEv)(device);
  }
  return static_cast<unsigned>(kernel->scheduler.draws().Next());
}

}  // namespace raregistry::tools::app
