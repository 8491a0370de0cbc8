// ClosedCompletion marks the calling thread as running a completion of a closed
// client, and applies RestartCount to it.
#ifndef RAREGISTRY_NET_LIBRARY_CLOSED_COMPLETION_H_
#define RAREGISTRY_NET_LIBRARY_CLOSED_COMPLETION_H_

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

  // Returns the error that replaces `result`, or null. Call it at most once.
  std::shared_ptr<const Answer> Begin(const char* what, const NameText& about,
                                      const Answer& result);

 private:
  RestartCount own_;  // used if this is the thread's outermost completion
  RestartCount* const count_;
  const int depth_before_;
};

// Completes an operation of a handle that was moved from or inherited by fork.
void CompleteUnusable(const std::function<void(const Answer&)>& then,
                      const Answer& why);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_CLOSED_COMPLETION_H_
