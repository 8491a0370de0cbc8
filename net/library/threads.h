// Threads is a thread pool that starts each task immediately, on an idle thread
// or a new one. A pool of fixed size could deadlock, because a program's
// servers may wait for each other.
//
// Reply callbacks usually take less time than waking a thread. So one thread
// runs all short tasks in order, and other threads take over the following
// tasks only if a task runs for more than a millisecond.
#ifndef RAREGISTRY_NET_LIBRARY_THREADS_H_
#define RAREGISTRY_NET_LIBRARY_THREADS_H_

#include <cstddef>
#include <functional>
#include <memory>

namespace raregistry {
inline namespace v1 {
namespace internal {

// Thread-safe.
class Threads {
 public:
  static constexpr size_t kCrowd = 256;

  // The threads inherit the caller's signal mask. `name` has at most 15 bytes.
  // `crowded` is called under the pool's lock whenever the number of running
  // short tasks rises to kCrowd.
  explicit Threads(const char* name, std::function<void()> crowded = nullptr);
  ~Threads();  // calls Finish
  Threads(const Threads&) = delete;
  Threads& operator=(const Threads&) = delete;

  // These return false after Finish, or if there is no thread and none can be
  // created.
  bool Run(std::function<void()> work);
  // With `delays_finish`, the task is accepted until Finish returns.
  bool RunShort(std::function<void()> work, bool delays_finish = false);
  // Waits for all tasks, except the task that calls this.
  void Finish();

 private:
  struct State;
  const std::shared_ptr<State> state_;  // shared with the threads
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_THREADS_H_
