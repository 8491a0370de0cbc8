#include "net/library/open_requests.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

void OpenRequests::Place::Release() const {
  --owner->count_;
  owner->bytes_ -= bytes;
  if (!reserve_key.has_value()) return;
  const std::lock_guard lock(owner->mutex_);
  owner->reserve_keys_.erase(*reserve_key);
}

std::optional<OpenRequests::Place> OpenRequests::Admit(size_t bytes) {
  if (!Add(bytes, 8)) return std::nullopt;
  return Place{this, bytes};
}

std::optional<OpenRequests::Place> OpenRequests::AdmitToReserve(size_t bytes,
                                                                size_t key) {
  const std::lock_guard lock(mutex_);
  if (reserve_keys_.contains(key) || !Add(bytes, 9)) return std::nullopt;
  reserve_keys_.insert(key);
  return Place{this, bytes, key};
}

bool OpenRequests::Add(size_t bytes, size_t eighths) {
  const size_t count = ++count_;
  const size_t total = bytes_ += bytes;
  if (count * 8 <= count_max_ * eighths && total * 8 <= bytes_max_ * eighths) {
    return true;
  }
  Place{this, bytes}.Release();
  return false;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
