#include "net/library/reply_flow.h"

#include <utility>

namespace raregistry {
inline namespace v1 {
namespace internal {

void ReplyFlow::OnHandled(size_t bytes) {
  const size_t before = queued_bytes_.fetch_sub(bytes);
  if (before > kQueuedBytesMax && before - bytes <= kQueuedBytesMax) {
    const std::lock_guard<std::mutex> lock(mutex_);
    room_.notify_all();
  }
}

void ReplyFlow::AwaitRoom() {
  std::unique_lock<std::mutex> lock(mutex_);
  room_.wait(lock, [this] { return !IsFull(); });
}

bool ReplyFlow::HoldsBack(registry::ConnectionId caller,
                          registry::HeldId server) {
  if (!any_congested_) {
    return false;
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = congested_.find(caller);
  if (found == congested_.end()) {
    return false;
  }
  found->second.insert(server);
  return true;
}

std::set<registry::HeldId> ReplyFlow::OnCongestion(
    registry::CallerCongested change) {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::set<registry::HeldId> waiting =
      std::exchange(congested_[change.connection], {});
  if (!change.congested) {
    congested_.erase(change.connection);
  }
  any_congested_ = !congested_.empty();
  return waiting;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
