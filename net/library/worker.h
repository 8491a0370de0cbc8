// Worker runs a program's callbacks in order on a thread of its own, so that a
// slow callback does not delay those of other Workers.
#ifndef RAREGISTRY_NET_LIBRARY_WORKER_H_
#define RAREGISTRY_NET_LIBRARY_WORKER_H_

#include <signal.h>

#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace raregistry {
inline namespace v1 {
namespace internal {

// Any thread may call Run.
class Worker {
 public:
  // The thread inherits the caller's signal mask.
  Worker();
  ~Worker();  // calls Finish
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  // The first call starts the thread. After Finish or Retire, it returns false
  // and drops the work.
  bool Run(std::function<void()> work);
  // Waits for all queued work, unless a queued function calls it. That happens
  // when the function drops the last reference to the owner, and a thread
  // cannot join itself.
  void Finish();
  // Lets the thread exit after the queued work, and returns without waiting.
  void Retire();
  // Whether the thread has exited or was never started.
  bool Ended() const;

 private:
  struct Queue;
  const std::shared_ptr<Queue> queue_;  // shared with the thread
  sigset_t mask_;
  std::thread thread_;
};

// Owns one Worker for each callback of a program, so that a slow callback
// delays only itself.
class Workers {
 public:
  std::shared_ptr<Worker> Add();
  void Finish();  // finishes all workers
  ~Workers() { Finish(); }

 private:
  std::mutex mutex_;
  std::vector<std::shared_ptr<Worker>> workers_;
};

// The result is not joinable if no thread could be created.
std::thread StartThread(const char* name, const sigset_t& mask,
                        std::function<void()> body);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_WORKER_H_
