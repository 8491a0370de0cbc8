// OpenRequests limits a client's unanswered requests of one kind. The calling
// threads apply the limit, so it includes the requests that are still queued
// for the background thread. Any thread may call.
#ifndef RAREGISTRY_NET_LIBRARY_OPEN_REQUESTS_H_
#define RAREGISTRY_NET_LIBRARY_OPEN_REQUESTS_H_

#include <atomic>
#include <cstddef>
#include <mutex>
#include <optional>
#include <set>

namespace raregistry {
inline namespace v1 {
namespace internal {

class OpenRequests {
 public:
  struct Place {
    OpenRequests* owner = nullptr;
    size_t bytes = 0;
    std::optional<size_t> reserve_key;
    // Must be called once, before the caller learns the result.
    void Release() const;
  };

  OpenRequests(size_t count_max, size_t bytes_max)
      : count_max_(count_max), bytes_max_(bytes_max) {}

  std::optional<Place> Admit(size_t bytes);
  // The reserve is an eighth on top of the limits. It has one place for each
  // key, so that a flood for one key does not lock the other keys out.
  std::optional<Place> AdmitToReserve(size_t bytes, size_t key);

 private:
  bool Add(size_t bytes, size_t eighths);

  const size_t count_max_;
  const size_t bytes_max_;
  std::atomic<size_t> count_ = 0;
  std::atomic<size_t> bytes_ = 0;
  std::mutex mutex_;
  std::set<size_t> reserve_keys_;  // guarded by mutex_
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_OPEN_REQUESTS_H_
