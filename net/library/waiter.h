#ifndef RAREGISTRY_NET_LIBRARY_WAITER_H_
#define RAREGISTRY_NET_LIBRARY_WAITER_H_

#include <semaphore.h>

#include <atomic>
#include <optional>
#include <utility>

#include "net/library/server_threads.h"
#include "registry/client/client.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// A one-time result for which a calling thread blocks. The caller and the
// thread that delivers the result share its ownership.
template <typename T>
class WaiterFor {
 public:
  WaiterFor() { sem_init(&ready_, 0, 0); }
  WaiterFor(const WaiterFor&) = delete;
  WaiterFor& operator=(const WaiterFor&) = delete;
  ~WaiterFor() { sem_destroy(&ready_); }

  // Only the first result counts.
  void Answer(T result) {
    if (answered_.exchange(true)) return;
    result_ = std::move(result);
    sem_post(&ready_);
  }
  // Call this once.
  T Wait() {
    if (sem_trywait(&ready_) != 0) {
      const LibraryWait waiting;
      while (sem_wait(&ready_) != 0) {
        // A signal handler has interrupted the wait.
      }
    }
    return *std::move(result_);
  }

 private:
  // A condition variable would cost another system call, for its mutex.
  sem_t ready_;
  std::atomic<bool> answered_ = false;
  std::optional<T> result_;
};
using Waiter = WaiterFor<registry::CallResult>;

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_WAITER_H_
