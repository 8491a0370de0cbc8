#include "net/library/callbacks.h"

#include <pthread.h>

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

thread_local const CallbackScope* innermost_scope = nullptr;

struct ProcessWaits {
  std::mutex mutex;
  WaitGraph graph;
};

// It is never destroyed, because a handle may be a static object.
ProcessWaits& TheWaits() {
  static auto* const waits = new ProcessWaits;
  static const int registered =
      pthread_atfork([] { waits->mutex.lock(); }, [] { waits->mutex.unlock(); },
                     [] { waits->mutex.unlock(); });
  static_cast<void>(registered);
  return *waits;
}

}  // namespace

CallbackScope::CallbackScope(WaitGraph::Handle handle)
    : handle_(handle), outer_(std::exchange(innermost_scope, this)) {}

CallbackScope::~CallbackScope() { innermost_scope = outer_; }

CallbackWait::CallbackWait(WaitGraph::Handle target) : target_(target) {
  for (auto* scope = innermost_scope; scope != nullptr; scope = scope->outer_) {
    if (scope->handle_ == &CallbackScope::kEveryHandle) return;
    running_.push_back(scope->handle_);
  }
  allowed_ = running_.empty();
  if (allowed_) return;
  const std::lock_guard lock(TheWaits().mutex);
  allowed_ = TheWaits().graph.Add(running_, target_);
}

CallbackWait::~CallbackWait() {
  if (!allowed_ || running_.empty()) return;
  const std::lock_guard lock(TheWaits().mutex);
  TheWaits().graph.Remove(running_, target_);
}

Callbacks::Ticket Callbacks::NewTicket() {
  const std::lock_guard lock(mutex_);
  ++tickets_;
  return {this, [self = shared_from_this()](const Callbacks*) {
            const std::lock_guard ending(self->mutex_);
            if (--self->tickets_ == 0) self->changed_.notify_all();
          }};
}

std::function<void()> Callbacks::Offer(std::function<void()> work) {
  const std::lock_guard lock(mutex_);
  offered_.emplace(++last_offer_, std::move(work));
  changed_.notify_all();
  return
      [self = shared_from_this(), id = last_offer_] { self->RunOffered(id); };
}

void Callbacks::RunOffered(uint64_t id) {
  std::unique_lock lock(mutex_);
  const auto work = offered_.extract(id);
  lock.unlock();
  if (!work.empty()) work.mapped()();
}

bool Callbacks::Wait() {
  const CallbackWait wait(this);
  std::unique_lock lock(mutex_);
  while (tickets_ > 0 && wait.allowed()) {
    if (offered_.empty()) {
      changed_.wait(lock);
      continue;
    }
    const uint64_t id = offered_.begin()->first;
    lock.unlock();
    RunOffered(id);
    lock.lock();
  }
  return tickets_ == 0;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
