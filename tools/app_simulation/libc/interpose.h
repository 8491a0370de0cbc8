// The helpers with which this directory replaces functions of libc.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_LIBC_INTERPOSE_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_LIBC_INTERPOSE_H_

#include <sys/types.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <ctime>
#include <utility>

#include "tools/app_simulation/kernel/kernel.h"
#include "tools/app_simulation/kernel/real.h"

// Defines the symbol `name`. The C++ name differs, so that the definition does
// not conflict with the attributes and inline wrappers in libc's headers.
#define INTERPOSE(type, name, ...)                    \
  type Interposed_##name(__VA_ARGS__) __asm__(#name); \
  type Interposed_##name(__VA_ARGS__)

// A thread that is not simulated calls libc.
#define UNLESS_SIMULATED(name, ...) \
  if (self == nullptr) {            \
    return REAL(name)(__VA_ARGS__); \
  }

// The same, and also for a call from jemalloc.
#define UNLESS_SIMULATED_CALLER(name, ...)                                   \
  if (self == nullptr || kernel->IsAllocator(__builtin_return_address(0))) { \
    return REAL(name)(__VA_ARGS__);                                          \
  }

namespace raregistry::tools::app {

// Converts a negated error number into -1 and errno.
inline ssize_t WithErrno(ssize_t result) {
  if (result >= 0) {
    return result;
  }
  errno = static_cast<int>(-result);
  return -1;
}
inline int Failure(int error) { return static_cast<int>(WithErrno(-error)); }

// Rounds up, and caps the time at about 190 years to prevent overflow.
inline int64_t Microseconds(const timespec& time) {
  return std::clamp<int64_t>(time.tv_sec, -1, 6'000'000'000) * kSecond +
         (time.tv_nsec + 999) / 1'000;
}
inline int64_t Now() { return kernel->scheduler.now(); }
inline const Clock& OwnClock() { return self->process->machine->clock; }
// A wait takes at least a microsecond, so that a loop of waits makes progress.
inline int64_t After(int64_t microseconds) {
  return std::max(Now() + 1,
                  OwnClock().TimeOf(OwnClock().ReadAt(Now()) + microseconds));
}
// For a relative timeout, and for a reading of any clock. Null means forever.
inline int64_t After(const timespec* timeout) {
  return timeout == nullptr ? kNever : After(Microseconds(*timeout));
}
inline int64_t Until(const timespec* time) {
  return time == nullptr
             ? kNever
             : After(Microseconds(*time) - OwnClock().ReadAt(Now()));
}

// Like Scheduler::Block. Returns true if a signal handler has ended the wait.
inline bool IsInterrupted(const void* key, const char* waits_for, int64_t until,
                          Interruption when = Interruption::kAlways) {
  self->interruption = when;
  kernel->scheduler.Block(key, waits_for, until);
  return std::exchange(self->interruption, Interruption::kNever) ==
         Interruption::kHappened;
}

// Whether the descriptor is one of the simulation's, even if it is closed.
inline bool IsSimulated(int descriptor) {
  return self != nullptr && kernel->files.IsSimulated(descriptor);
}
template <typename T = File>
T* FindFile(int descriptor) {
  return dynamic_cast<T*>(kernel->files.Find(descriptor));
}
inline void FillRandomly(void* buffer, size_t size) {
  std::generate_n(static_cast<unsigned char*>(buffer), size,
                  [] { return kernel->scheduler.draws().Next(); });
}
// Refuses the use of a connection that the test had opened before the run.
inline void RefuseRealSocket(int descriptor) {
  if (self != nullptr && kernel->IsRealSocket(descriptor)) {
    kernel->Refuse("used a real socket that was opened before Explore");
  }
}

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_LIBC_INTERPOSE_H_
