#include "net/library/closed_completion.h"

#include <string>

#include "net/library/guarded.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

// A pointer stays usable while static objects, such as a Client, are destroyed.
thread_local RestartCount* thread_restarts = nullptr;

}  // namespace

ClosedCompletion::ClosedCompletion()
    : count_(thread_restarts != nullptr ? thread_restarts : &own_),
      depth_before_(count_->depth()) {
  thread_restarts = count_;
}

ClosedCompletion::~ClosedCompletion() {
  count_->set_depth(depth_before_);
  if (count_ == &own_) thread_restarts = nullptr;
}

std::shared_ptr<const Answer> ClosedCompletion::Begin(const char* what,
                                                      const NameText& about,
                                                      const Answer& result) {
  const bool exhausted = count_->Begin(what + about.registry + '/' + about.key);
  if (!exhausted || result.code != Code::kUnavailable) return nullptr;
  return std::make_shared<const Answer>(Problem(
      Code::kInvalid, "The raregistry::Client was destroyed, but " +
                          FunctionText(what, about) +
                          " has restarted its operation " +
                          std::to_string(RestartCount::kRestartsMax) +
                          " times. Check client_closed() before you retry."));
}

void CompleteUnusable(const std::function<void(const Answer&)>& then,
                      const Answer& why) {
  ClosedCompletion closed;
  const auto refusal = closed.Begin("an operation", {}, why);
  then(refusal != nullptr ? *refusal : why);
}

int CompletionDepth() noexcept {
  return thread_restarts == nullptr ? 0 : thread_restarts->depth();
}

void ContinueCompletion(int depth, void (*function)(void*), void* context) {
  if (depth == 0) return function(context);
  const ClosedCompletion completion;
  thread_restarts->set_depth(depth);
  function(context);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
