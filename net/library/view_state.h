// ViewState is the state behind a raregistry::View. The background thread
// writes it, and the program's threads read it.
#ifndef RAREGISTRY_NET_LIBRARY_VIEW_STATE_H_
#define RAREGISTRY_NET_LIBRARY_VIEW_STATE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/library/callbacks.h"
#include "net/library/condition.h"
#include "net/library/result.h"
#include "raft/base/types.h"
#include "registry/client/view.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

class ViewState {
 public:
  // The view counts as current for `lease` after a response from the cluster.
  ViewState(std::string registry, bool unique, raft::Duration lease)
      : registry_(std::move(registry)), unique_(unique), lease_(lease) {}

  const std::string& registry() const { return registry_; }
  bool unique() const { return unique_; }

  // The cluster has responded. `news` is nullopt if nothing has changed.
  void Heard(const std::optional<registry::ViewUpdate>& news);
  // The cluster has responded, but the listing is not complete.
  void HeardWhileListing(bool advanced);
  // The listing starts over. Returns how often in a row it has done so.
  int Overtaken();
  // Whether it has done so since `since`.
  bool overtaken(raft::Time since) const;
  // The view has ended permanently. Only the first reason is kept.
  void Over(Answer why);

  std::vector<Answer::Entry> Seen(std::string_view key, bool exact) const;
  bool IsCurrent() const;
  // Waits for an update, a change of IsCurrent, or `until`. Returns false if no
  // update will ever come.
  bool WaitForNews(raft::Time until);
  // Waits until the list is complete and, if `for_one`, not empty. Returns
  // whether it is complete.
  bool WaitUntil(raft::Time deadline, bool for_one);
  // Waits until the list is complete, or has not advanced for `timeout`.
  bool WaitForList(raft::Duration timeout);
  std::optional<Answer> over() const;
  // The program has destroyed the view.
  void Release() { released_ = true; }
  bool released() const { return released_; }

  using Each = std::function<void(const Answer&)>;
  // Returns a function that owns and calls `each` until Cancel. This object
  // must exist during the calls.
  Each Track(Each each);
  void Cancel();
  bool WaitForCallback() { return callbacks_->Wait(); }

 private:
  bool IsCurrentUnderLock() const;

  const std::string registry_;
  const bool unique_;
  const raft::Duration lease_;
  const std::shared_ptr<Callbacks> callbacks_ = std::make_shared<Callbacks>();
  mutable std::mutex mutex_;
  Condition changed_;
  std::weak_ptr<Each> each_;  // mutex_ guards the function
  registry::View::Registrations registrations_;
  registry::IdentityTable identities_;
  uint64_t news_ = 0;           // the number of updates so far
  uint64_t taken_ = 0;          // those that WaitForNews has reported
  bool shown_current_ = false;  // IsCurrent when WaitForNews last returned
  raft::Time heard_at_;
  raft::Time advanced_at_;
  raft::Time overtaken_at_;
  int overtaken_ = 0;
  std::optional<Answer> over_;
  std::atomic<bool> released_ = false;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_VIEW_STATE_H_
