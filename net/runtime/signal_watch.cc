#include "net/runtime/signal_watch.h"

#include <signal.h>

#include <cerrno>
#include <mutex>
#include <thread>

#include "raft/base/check.h"

namespace raregistry::net {
namespace {

// The list of watches changes under the mutex. Handlers read it without a lock.
std::mutex watches_mutex;
std::atomic<SignalWatch*> first_watch = nullptr;
std::atomic<int> running_handlers = 0;

void SetHandler(int number, void (*handler)(int)) {
  struct sigaction action = {};
  action.sa_handler = handler;
  sigfillset(&action.sa_mask);
  CHECK_EQ(sigaction(number, &action, nullptr), 0);
}

}  // namespace

SignalWatch::SignalWatch(const std::vector<int>& signals,
                         const ReadySet* to_wake)
    : to_wake_(to_wake) {
  for (const int number : signals) pending_[number] = 0;
  const std::lock_guard<std::mutex> lock(watches_mutex);
  next_ = first_watch.load();
  first_watch = this;
  for (const int number : signals) SetHandler(number, &Handle);
}

SignalWatch::~SignalWatch() {
  const std::lock_guard<std::mutex> lock(watches_mutex);
  std::atomic<SignalWatch*>* link = &first_watch;
  while (*link != this) link = &link->load()->next_;
  *link = next_.load();
  for (const auto& [number, count] : pending_) {
    if (!IsWatched(number)) SetHandler(number, SIG_DFL);
  }
  // A handler in another thread may have found this watch before its removal.
  while (running_handlers > 0) std::this_thread::yield();
}

std::optional<int> SignalWatch::Take() {
  for (auto& [number, count] : pending_) {
    if (count > 0) {
      --count;
      return number;
    }
  }
  return std::nullopt;
}

void SignalWatch::Handle(int number) {
  const int error = errno;
  ++running_handlers;
  for (SignalWatch* one = first_watch; one != nullptr; one = one->next_) {
    const auto found = one->pending_.find(number);
    if (found == one->pending_.end()) continue;
    ++found->second;
    one->to_wake_->Wake();
  }
  --running_handlers;
  errno = error;
}

bool SignalWatch::IsWatched(int number) {
  for (SignalWatch* one = first_watch; one != nullptr; one = one->next_) {
    if (one->pending_.contains(number)) return true;
  }
  return false;
}

}  // namespace raregistry::net
