// ClosedCompletion marks the calling thread as running a completion of a closed
// client, and applies RestartCount to it.
#ifndef RAREGISTRY_NET_LIBRARY_CLOSED_COMPLETION_H_
#define RAREGISTRY_NET_LIBRARY_CLOSED_COMPLETION_H_

#include <atomic>
#include <functional>
#include <memory>

#include "net/library/restart_count.h"
#include "net/library/result.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

class ClosedCompletion {
 public:
  ClosedCompletion();
  ~ClosedCompletion();
  ClosedCompletion(const ClosedCompletion&) = delete;
  ClosedCompletion& operator=(const ClosedCompletion&) = delete;

  // Returns the result that the callback gets, or null if it must not be
  // called. A dropped callback is reported to standard error unless `reported`
  // is set, and sets it. Call this function at most once.
  const Answer* Begin(const char* what, const NameText& about,
                      const Answer& result, std::atomic<bool>* reported);

 private:
  RestartCount own_;  // used if this is the thread's outermost completion
  RestartCount* const count_;
  const int depth_before_;
  const int enclosing_;
  std::unique_ptr<const Answer> refusal_;
};

// Completes an operation of a handle that is empty, was moved from, or was
// inherited by fork.
void CompleteUnusable(const std::function<void(const Answer&)>& then,
                      const Answer& why);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_CLOSED_COMPLETION_H_
