// Threads, and everything on which they wait for each other.
#include <cxxabi.h>
#include <linux/futex.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdarg>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

// NOLINTBEGIN(bugprone-reserved-identifier): the C++ ABI defines these names.
using __cxxabiv1::__cxa_guard_abort;
using __cxxabiv1::__cxa_guard_acquire;
using __cxxabiv1::__cxa_guard_release;
using __cxxabiv1::__guard;
// NOLINTEND(bugprone-reserved-identifier)

constexpr int64_t kAtomicPoll = 2'000;
constexpr int64_t kSpuriousWakeDelayMax = 10'000;
constexpr std::string_view kLibraryThreadPrefix = "rareg-";
// The library's other threads run handlers and callbacks.
constexpr std::array<std::string_view, 6> kInternalThreads = {
    "rareg-client", "rareg-disk", "rareg-exit",
    "rareg-http",   "rareg-node", "rareg-tls"};

// One thread at a time runs the initializer of a static variable or of
// call_once.
void BeginInitializer(const void* key) {
  kernel->locks.Acquire(key, LockMode::kExclusive);
  ++self->initializers;
}

void EndInitializer(const void* key) {
  if (self != nullptr && kernel->locks.Release(key)) {
    --self->initializers;
  }
}

// GoogleTest reports a failure under this mutex. A switch there could let the
// run end first.
bool IsOfTestFramework(const void* mutex) {
  return std::less_equal<const void*>()(kernel->framework.data(), mutex) &&
         std::less<const void*>()(mutex,
                                  std::to_address(kernel->framework.end()));
}

// Returns `otherwise` at the time `until`.
int Lock(const void* lock, LockMode mode, int64_t until, int otherwise) {
  if (IsOfTestFramework(lock)) {
    BeginInitializer(lock);
    return 0;
  }
  kernel->scheduler.Preempt();
  return kernel->locks.Acquire(lock, mode, until) ? 0 : otherwise;
}

int Unlock(const void* lock) {
  if (IsOfTestFramework(lock)) {
    EndInitializer(lock);
    return 0;
  }
  // The client library's calls end with an unlock, and so do most others.
  kernel->locks.Release(lock);
  kernel->FaultPoint();
  kernel->scheduler.Preempt();
  return 0;
}

LockMode ModeOf(const pthread_mutex_t* mutex) {
  return (mutex->__data.__kind & 3) == PTHREAD_MUTEX_RECURSIVE
             ? LockMode::kRecursive
             : LockMode::kExclusive;
}

int AwaitCondition(const void* condition, pthread_mutex_t* mutex,
                   int64_t until) {
  // A notification without the mutex can come before the wait, and be lost.
  kernel->scheduler.Preempt();
  sim::Draws& draws = kernel->scheduler.draws();
  const int64_t spurious = kernel->wakes_spuriously &&
                                   self->initializers == 0 &&
                                   draws.Chance(60'000)
                               ? Now() + draws.Between(0, kSpuriousWakeDelayMax)
                               : kNever;
  kernel->locks.Release(mutex);
  const bool woken = kernel->scheduler.Block(condition, kConditionWait,
                                             std::min(until, spurious));
  kernel->locks.Acquire(mutex, ModeOf(mutex));
  return woken || spurious < until ? 0 : ETIMEDOUT;
}

int AwaitSemaphore(sem_t* semaphore, int64_t until) {
  while (sem_trywait(semaphore) != 0) {
    if (!kernel->scheduler.Block(semaphore, "a response or semaphore", until)) {
      return Failure(ETIMEDOUT);
    }
  }
  return 0;
}

// std::future, std::latch, atomic::wait and absl::Mutex wait here.
int Futex(const int* word, int operation, int value, const timespec* timeout) {
  const int command = operation & FUTEX_CMD_MASK;
  // For atomics that are not ints, libstdc++ hashes addresses into a table of
  // static words. Collisions there must not show, so such waits poll instead.
  const bool hashed =
      reinterpret_cast<uintptr_t>(word) % 64 == 0 && IsStatic(word);
  if (command == FUTEX_WAKE || command == FUTEX_WAKE_BITSET) {
    return hashed ? 0 : kernel->scheduler.Wake(word, value);
  }
  if (command != FUTEX_WAIT && command != FUTEX_WAIT_BITSET) {
    kernel->Refuse("used the futex operation " + std::to_string(command));
  }
  if (!hashed && *word != value) {
    return Failure(EAGAIN);
  }
  const int64_t until = command == FUTEX_WAIT ? After(timeout) : Until(timeout);
  const bool woken = kernel->scheduler.Block(
      word, kFutexWait, hashed ? std::min(until, After(kAtomicPoll)) : until);
  return woken || Now() < until ? 0 : Failure(ETIMEDOUT);
}

}  // namespace

INTERPOSE(int, pthread_create, pthread_t* handle,
          const pthread_attr_t* attributes, void* (*body)(void*),
          void* argument) {
  UNLESS_SIMULATED(pthread_create, handle, attributes, body, argument);
  Thread* thread = kernel->scheduler.NewThread(
      self->process, [body, argument] { return body(argument); }, attributes);
  if (thread == nullptr) {
    kernel->Refuse("could not start another thread (ulimit -u)");
  }
  thread->blocks_term = self->blocks_term;
  thread->shared = self->initializers > 0 || kernel->locks.HoldsGlobalLock();
  *handle = thread->handle;
  kernel->scheduler.Preempt();
  return 0;
}

INTERPOSE(int, pthread_setname_np, pthread_t handle, const char* name) {
  Thread* thread = self == nullptr ? nullptr : kernel->scheduler.Find(handle);
  if (thread != nullptr &&
      std::string_view(name).starts_with(kLibraryThreadPrefix)) {
    thread->of_library = std::ranges::count(kInternalThreads, name) > 0;
    thread->shared = false;
  }
  return REAL(pthread_setname_np)(handle, name);
}

INTERPOSE(int, pthread_join, pthread_t handle, void** result) {
  UNLESS_SIMULATED(pthread_join, handle, result);
  const Thread* thread = kernel->scheduler.Find(handle);
  if (thread == nullptr) {
    kernel->Refuse("joined a thread that was started before Explore");
  }
  if (thread == self) {
    return EDEADLK;
  }
  while (!thread->done) {
    kernel->scheduler.Block(thread, kJoinWait);
  }
  return REAL(pthread_join)(handle, result);
}

INTERPOSE(int, sched_yield) {
  UNLESS_SIMULATED(sched_yield);
  kernel->scheduler.SleepUntil(After(self->locks == 0 ? 50 : 1));
  return 0;
}

#define INTERPOSE_LOCKS(type, mode, wait, attempt, timed, clocked)            \
  INTERPOSE(int, wait, type lock) {                                           \
    UNLESS_SIMULATED_CALLER(wait, lock);                                      \
    return Lock(lock, mode, kNever, 0);                                       \
  }                                                                           \
  INTERPOSE(int, attempt, type lock) {                                        \
    UNLESS_SIMULATED_CALLER(attempt, lock);                                   \
    return Lock(lock, mode, 0, EBUSY);                                        \
  }                                                                           \
  INTERPOSE(int, timed, type lock, const timespec* time) {                    \
    UNLESS_SIMULATED(timed, lock, time);                                      \
    return Lock(lock, mode, Until(time), ETIMEDOUT);                          \
  }                                                                           \
  INTERPOSE(int, clocked, type lock, clockid_t clock, const timespec* time) { \
    UNLESS_SIMULATED(clocked, lock, clock, time);                             \
    return Lock(lock, mode, Until(time), ETIMEDOUT);                          \
  }

INTERPOSE_LOCKS(pthread_mutex_t*, ModeOf(lock), pthread_mutex_lock,
                pthread_mutex_trylock, pthread_mutex_timedlock,
                pthread_mutex_clocklock)
INTERPOSE_LOCKS(pthread_rwlock_t*, LockMode::kShared, pthread_rwlock_rdlock,
                pthread_rwlock_tryrdlock, pthread_rwlock_timedrdlock,
                pthread_rwlock_clockrdlock)
INTERPOSE_LOCKS(pthread_rwlock_t*, LockMode::kExclusive, pthread_rwlock_wrlock,
                pthread_rwlock_trywrlock, pthread_rwlock_timedwrlock,
                pthread_rwlock_clockwrlock)

// After a tail call, only the mutex itself shows that jemalloc has locked it.
INTERPOSE(int, pthread_mutex_unlock, pthread_mutex_t* mutex) {
  return self == nullptr || mutex->__data.__lock != 0
             ? REAL(pthread_mutex_unlock)(mutex)
             : Unlock(mutex);
}

INTERPOSE(int, pthread_rwlock_unlock, pthread_rwlock_t* lock) {
  UNLESS_SIMULATED(pthread_rwlock_unlock, lock);
  return Unlock(lock);
}

INTERPOSE(int, pthread_cond_wait, pthread_cond_t* condition,
          pthread_mutex_t* mutex) {
  UNLESS_SIMULATED(pthread_cond_wait, condition, mutex);
  return AwaitCondition(condition, mutex, kNever);
}

INTERPOSE(int, pthread_cond_timedwait, pthread_cond_t* condition,
          pthread_mutex_t* mutex, const timespec* time) {
  UNLESS_SIMULATED(pthread_cond_timedwait, condition, mutex, time);
  return AwaitCondition(condition, mutex, Until(time));
}

INTERPOSE(int, pthread_cond_clockwait, pthread_cond_t* condition,
          pthread_mutex_t* mutex, clockid_t clock, const timespec* time) {
  UNLESS_SIMULATED(pthread_cond_clockwait, condition, mutex, clock, time);
  return AwaitCondition(condition, mutex, Until(time));
}

INTERPOSE(int, pthread_cond_signal, pthread_cond_t* condition) {
  UNLESS_SIMULATED(pthread_cond_signal, condition);
  kernel->scheduler.Wake(condition, 1);
  return 0;
}

INTERPOSE(int, pthread_cond_broadcast, pthread_cond_t* condition) {
  UNLESS_SIMULATED(pthread_cond_broadcast, condition);
  kernel->scheduler.Wake(condition);
  return 0;
}

INTERPOSE(int, sem_wait, sem_t* semaphore) {
  UNLESS_SIMULATED(sem_wait, semaphore);
  return AwaitSemaphore(semaphore, kNever);
}

INTERPOSE(int, sem_timedwait, sem_t* semaphore, const timespec* time) {
  UNLESS_SIMULATED(sem_timedwait, semaphore, time);
  return AwaitSemaphore(semaphore, Until(time));
}

INTERPOSE(int, sem_clockwait, sem_t* semaphore, clockid_t clock,
          const timespec* time) {
  UNLESS_SIMULATED(sem_clockwait, semaphore, clock, time);
  return AwaitSemaphore(semaphore, Until(time));
}

INTERPOSE(int, sem_post, sem_t* semaphore) {
  const int result = REAL(sem_post)(semaphore);
  if (self != nullptr) {
    kernel->scheduler.Wake(semaphore);
    kernel->scheduler.Preempt();
  }
  return result;
}

INTERPOSE(int, pthread_once, pthread_once_t* once, void (*initialize)()) {
  UNLESS_SIMULATED(pthread_once, once, initialize);
  BeginInitializer(once);
  // std::async runs its whole task in call_once, with a flag on the heap. Such
  // a task is ordinary code. The scope ends also if `initialize` throws.
  const struct Scope {
    const void* key;
    int ordinary;
    ~Scope() {
      self->locks += ordinary;
      self->initializers += ordinary;
      EndInitializer(key);
    }
  } scope{once, IsStatic(once) ? 0 : 1};
  self->locks -= scope.ordinary;
  self->initializers -= scope.ordinary;
  return REAL(pthread_once)(once, initialize);
}

INTERPOSE(int, __cxa_guard_acquire, __guard* guard) {
  UNLESS_SIMULATED(__cxa_guard_acquire, guard);
  BeginInitializer(guard);
  const int initializes = REAL(__cxa_guard_acquire)(guard);
  if (initializes == 0) {
    EndInitializer(guard);
  }
  return initializes;
}

INTERPOSE(void, __cxa_guard_release, __guard* guard) {
  REAL(__cxa_guard_release)(guard);
  EndInitializer(guard);
}

INTERPOSE(void, __cxa_guard_abort, __guard* guard) {
  REAL(__cxa_guard_abort)(guard);
  EndInitializer(guard);
}

INTERPOSE(intptr_t, syscall, intptr_t number, ...) {
  std::array<void*, 6> words;
  va_list arguments;
  va_start(arguments, number);
  for (void*& word : words) {
    word = va_arg(arguments, void*);
  }
  va_end(arguments);
  const auto integer = [&words](size_t i) {
    return static_cast<int>(reinterpret_cast<intptr_t>(words[i]));
  };
  switch (self == nullptr ? SYS_mmap : number) {
    case SYS_futex:
      return Futex(static_cast<int*>(words[0]), integer(1), integer(2),
                   static_cast<timespec*>(words[3]));
    case SYS_getrandom:
      return getrandom(words[0], integer(1), 0);
    case SYS_gettid:
      return gettid();
    case SYS_write:
      return write(integer(0), words[1], integer(2));
    case SYS_membarrier:
    case SYS_mmap:
    case SYS_munmap:
    case SYS_rt_sigprocmask:
    case SYS_statx:
      return REAL(syscall)(number, words[0], words[1], words[2], words[3],
                           words[4], words[5]);
    default:
      kernel->Refuse("made the raw system call " + std::to_string(number));
  }
}

}  // namespace raregistry::tools::app
