#include "net/library/closed_completion.h"

#include <pthread.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <string>

#include "net/library/guarded.h"
#include "net/library/print.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

// A pointer stays usable while static objects, such as a Client, are destroyed.
thread_local RestartCount* thread_restarts = nullptr;
// The completions on this thread's stack. Unlike RestartCount::depth, this
// omits those that have posted the running code to an executor.
thread_local int thread_completions = 0;

struct StackBounds {
  uintptr_t lowest = 0;
  size_t size = 0;  // 0 if unknown
};

StackBounds BoundsOfOwnStack() {
  pthread_attr_t attributes;
  if (pthread_getattr_np(pthread_self(), &attributes) != 0) return {};
  void* lowest = nullptr;
  size_t size = 0;
  pthread_attr_getstack(&attributes, &lowest, &size);
  pthread_attr_destroy(&attributes);
  return {reinterpret_cast<uintptr_t>(lowest), size};
}

// Whether the stack may have no room for another of the nested completions.
bool StackEnds(int enclosing) {
  constexpr int kMostOnUnknownStack = 500;  // such as that of a fiber
  constexpr int kMostOnUnlimitedStack = 100'000;
  constexpr size_t kReserveMin = 32 << 10;
  if (enclosing < RestartCount::kRestartsMax) return false;
  thread_local const StackBounds kStack = BoundsOfOwnStack();
  const uintptr_t left =
      reinterpret_cast<uintptr_t>(__builtin_frame_address(0)) - kStack.lowest;
  if (left >= kStack.size) return enclosing >= kMostOnUnknownStack;
  return left < std::max(kReserveMin, kStack.size / 32) ||
         enclosing >= kMostOnUnlimitedStack;
}

}  // namespace

ClosedCompletion::ClosedCompletion()
    : count_(thread_restarts != nullptr ? thread_restarts : &own_),
      depth_before_(count_->depth()),
      enclosing_(thread_completions++) {
  thread_restarts = count_;
}

ClosedCompletion::~ClosedCompletion() {
  thread_completions = enclosing_;
  count_->set_depth(depth_before_);
  if (count_ == &own_) thread_restarts = nullptr;
}

const Answer* ClosedCompletion::Begin(const char* what, const NameText& about,
                                      const Answer& result,
                                      std::atomic<bool>* reported) {
  using Verdict = RestartCount::Verdict;
  const Verdict verdict = count_->Begin(what + about.registry + '/' + about.key,
                                        enclosing_, StackEnds(enclosing_));
  if (verdict == Verdict::kDrop) {
    // Options::report must not run after ~Client.
    if (reported->exchange(true)) return nullptr;
    const std::string callback = about.registry.empty()
                                     ? "a callback"
                                     : Escaped(FunctionText(what, about));
    std::cerr << "raregistry: Dropped " + callback +
                     ", because it kept retrying on a closed client or an "
                     "unusable object. Check client_closed() and the error's "
                     "code before you retry.\n";
    return nullptr;
  }
  if (verdict == Verdict::kPass || result.code != Code::kUnavailable) {
    return &result;
  }
  refusal_ = std::make_unique<const Answer>(Problem(
      Code::kInvalid, "The raregistry::Client was destroyed, but " +
                          FunctionText(what, about) +
                          " has restarted its operation " +
                          std::to_string(RestartCount::kRestartsMax) +
                          " times. Check client_closed() before you retry."));
  return refusal_.get();
}

void CompleteUnusable(const std::function<void(const Answer&)>& then,
                      const Answer& why) {
  static std::atomic<bool> reported = false;
  ClosedCompletion closed;
  const Answer* passed = closed.Begin("an operation", {}, why, &reported);
  if (passed != nullptr) then(*passed);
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
