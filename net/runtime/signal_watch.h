// SignalWatch catches signals in any thread, and wakes an event loop for them.
// Every watch of a signal receives it. When its last watch ends, the signal
// gets its default action.
#ifndef RAREGISTRY_NET_RUNTIME_SIGNAL_WATCH_H_
#define RAREGISTRY_NET_RUNTIME_SIGNAL_WATCH_H_

#include <atomic>
#include <map>
#include <optional>
#include <vector>

#include "net/runtime/ready_set.h"

namespace raregistry::net {

class SignalWatch {
 public:
  // `to_wake` must outlive the watch.
  SignalWatch(const std::vector<int>& signals, const ReadySet* to_wake);
  ~SignalWatch();
  SignalWatch(const SignalWatch&) = delete;
  SignalWatch& operator=(const SignalWatch&) = delete;

  // Returns each signal as often as it has arrived, without a system call.
  std::optional<int> Take();

 private:
  static void Handle(int number);
  static bool IsWatched(int number);

  const ReadySet* const to_wake_;
  std::map<int, std::atomic<int>> pending_;  // by signal; the keys are constant
  std::atomic<SignalWatch*> next_ = nullptr;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_SIGNAL_WATCH_H_
