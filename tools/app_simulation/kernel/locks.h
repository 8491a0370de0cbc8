// Locks records who holds each mutex. The mutex's own bytes stay untouched, so
// a run leaves no lock behind in the process.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_LOCKS_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_LOCKS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tools/app_simulation/kernel/scheduler.h"

namespace raregistry::tools::app {

enum class LockMode { kExclusive, kRecursive, kShared };

// Whether the address belongs to a global or static variable.
bool IsStatic(const void* address);

class Locks {
 public:
  // `on_deadlock` gets a description, and does not return.
  Locks(Scheduler* scheduler, std::function<void(std::string)> on_deadlock)
      : scheduler_(scheduler), on_deadlock_(std::move(on_deadlock)) {}

  // Returns false at the time `until`; 0 means that it does not wait.
  bool Acquire(const void* lock, LockMode mode, int64_t until = kNever);
  // Returns false if nobody holds the lock.
  bool Release(const void* lock);
  bool IsOwn(const void* lock) const;
  // Whether the calling thread holds a lock that is a global variable.
  bool HoldsGlobalLock() const;
  // Returns nullptr if nobody holds the lock.
  const Thread* OwnerOf(const void* lock) const;
  // Wakes the threads that wait for a lock of `process`, which has died.
  void WakeWaitersOf(const Process* process);

 private:
  struct Hold {
    const void* lock;
    Thread* owner;
    bool shared;
  };

  const Thread* Blocker(const void* lock, LockMode mode) const;
  void CheckForDeadlock(const Thread* owner) const;

  Scheduler* const scheduler_;
  const std::function<void(std::string)> on_deadlock_;
  std::vector<Hold> holds_;
  int waiters_ = 0;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_LOCKS_H_
