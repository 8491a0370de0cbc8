// Clocks, sleeps and random numbers. All clocks show the same virtual time.
#include <sys/random.h>
#include <sys/time.h>
#include <unistd.h>

#include <cstdlib>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

int64_t ReadClock() {
  kernel->scheduler.Step();
  return kEpoch + Now();
}

void FillRandomly(void* buffer, size_t size) {
  std::generate_n(static_cast<unsigned char*>(buffer), size,
                  [] { return kernel->scheduler.draws().Next(); });
}

}  // namespace

INTERPOSE(int, clock_gettime, clockid_t clock, timespec* time) {
  UNLESS_SIMULATED(clock_gettime, clock, time);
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
  return ReadClock() - kEpoch;
}

INTERPOSE(int, nanosleep, const timespec* duration, timespec* rest) {
  UNLESS_SIMULATED(nanosleep, duration, rest);
  kernel->scheduler.SleepUntil(After(duration));
  return 0;
}

INTERPOSE(int, clock_nanosleep, clockid_t clock, int flags,
          const timespec* time, timespec* rest) {
  UNLESS_SIMULATED(clock_nanosleep, clock, flags, time, rest);
  kernel->scheduler.SleepUntil((flags & TIMER_ABSTIME) != 0 ? Until(time)
                                                            : After(time));
  return 0;
}

INTERPOSE(int, usleep, useconds_t microseconds) {
  UNLESS_SIMULATED(usleep, microseconds);
  kernel->scheduler.SleepUntil(After(int64_t{microseconds}));
  return 0;
}

INTERPOSE(unsigned, sleep, unsigned seconds) {
  UNLESS_SIMULATED(sleep, seconds);
  kernel->scheduler.SleepUntil(After(seconds * kSecond));
  return 0;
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

// Older releases of glibc do not declare it.
INTERPOSE(uint32_t, arc4random) {
  if (self == nullptr) {
    return REAL_AS(uint32_t(*)(), arc4random)();
  }
  return static_cast<uint32_t>(kernel->scheduler.draws().Next());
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
