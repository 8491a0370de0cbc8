// Condition: the condition variable for library calls that wait for a change.
// If the caller is a server, another server may use its slot meanwhile
// (Options::max_server_threads).
#ifndef RAREGISTRY_NET_LIBRARY_CONDITION_H_
#define RAREGISTRY_NET_LIBRARY_CONDITION_H_

#include <chrono>
#include <condition_variable>
#include <mutex>

#include "net/library/server_threads.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// The functions are those of std::condition_variable.
class Condition {
 public:
  void notify_one() { variable_.notify_one(); }
  void notify_all() { variable_.notify_all(); }

  void wait(std::unique_lock<std::mutex>& lock) {
    const LibraryWait waiting;
    variable_.wait(lock);
  }
  template <typename Done>
  void wait(std::unique_lock<std::mutex>& lock, Done done) {
    while (!done()) wait(lock);
  }
  void wait_for(std::unique_lock<std::mutex>& lock,
                std::chrono::microseconds timeout) {
    const LibraryWait waiting;
    variable_.wait_for(lock, timeout);
  }

 private:
  std::condition_variable variable_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_CONDITION_H_
