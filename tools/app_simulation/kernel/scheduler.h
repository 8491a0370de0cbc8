// Scheduler runs real threads one at a time. The thread that has the baton
// runs until it waits or is preempted, and the seed then picks the next thread.
// Virtual time advances only when no thread can run.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_SCHEDULER_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_SCHEDULER_H_

#include <atomic>
#include <climits>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/digest.h"
#include "sim/world/random.h"
#include "tools/app_simulation/kernel/process.h"

namespace raregistry::tools::app {

// Null in a thread that is not simulated.
extern constinit thread_local Thread* self
    __attribute__((tls_model("initial-exec")));

// Marks frequent allocations of the simulation itself, so that a test can count
// those of a program.
class KernelScope {
 public:
  KernelScope()
      : outermost_(self != nullptr && !std::exchange(self->in_kernel, true)) {}
  KernelScope(const KernelScope&) = delete;
  KernelScope& operator=(const KernelScope&) = delete;
  ~KernelScope() {
    if (outermost_) {
      self->in_kernel = false;
    }
  }

 private:
  const bool outermost_;
};

// Waits on a real futex while it has the value 0, for at most `microseconds`.
void AwaitFlag(std::atomic<int>* flag, int64_t microseconds = kNever);
void RaiseFlag(std::atomic<int>* flag);

// "thread 12 (rareg-node) of n1"
std::string Describe(const Thread& thread);

class Scheduler {
 public:
  explicit Scheduler(uint64_t seed);

  // Models an idle machine: no thread is preempted, and latency is constant.
  bool steady = false;

  int64_t now() const { return now_; }
  // The draws restart at each instant, so that removing a fault changes little
  // of what does not depend on it.
  sim::Draws& draws() { return draws_; }
  raft::Digest& digest() { return digest_; }
  // These two may be read by the watchdog, which is not simulated.
  int64_t progress() const { return progress_.load(std::memory_order_relaxed); }
  const Thread* running() const { return running_.load(); }
  const std::vector<Thread*>& threads() const { return live_; }

  // Returns nullptr if the system refuses another thread. Only the interposed
  // pthread_create passes `attributes`.
  Thread* NewThread(
      Process* process, std::function<void*()> body,
      std::optional<const pthread_attr_t*> attributes = std::nullopt);
  // The newest thread with this handle, or nullptr.
  Thread* Find(pthread_t handle);
  // Passes the baton on. Call it once, from a thread that is not simulated.
  void Start() { Switch(); }
  // `event` runs between two threads, and must not wait.
  void At(int64_t time, std::function<void()> event);

  // Returns true after Wake(key), and false at the time `until`.
  bool Block(const void* key, const char* waits_for, int64_t until = kNever);
  void SleepUntil(int64_t time) { Block(nullptr, "a sleep", time); }
  // Returns the number of threads that were woken.
  int Wake(const void* key, int most = INT_MAX);
  // Lets all other threads run until they wait; no time passes. A thread is
  // then inside a lock only if it waits there, so that a kill or a freeze
  // cannot catch it inside one of the library's global mutexes.
  void WaitUntilIdle();
  // Counts a step of the calling thread, and lets time pass if it is polling.
  void Step();
  // Like Step, and sometimes lets other threads run. Time passes meanwhile only
  // with `may_delay`, and never inside a lock.
  void Preempt(bool may_delay = true);

 private:
  static void* RunThread(void* thread);
  static void OnThreadExit(void* thread);
  Thread* PickThread();
  void Switch();

  const uint64_t seed_;
  const uint64_t preemption_period_;
  int64_t now_ = 0;
  sim::Draws draws_;
  raft::Digest digest_;
  std::atomic<int64_t> progress_ = 0;  // a copy of now_
  std::atomic<const Thread*> running_ = nullptr;
  pthread_key_t exit_key_ = {};
  std::deque<Thread> all_;
  std::vector<Thread*> live_;
  std::vector<Thread*> ready_;
  std::multimap<int64_t, std::function<void()>> events_;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_SCHEDULER_H_
