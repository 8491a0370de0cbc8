// HeldState is the state behind a raregistry::Held. The background thread
// writes it, and the program's threads read it.
#ifndef RAREGISTRY_NET_LIBRARY_HELD_STATE_H_
#define RAREGISTRY_NET_LIBRARY_HELD_STATE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "net/library/callbacks.h"
#include "net/library/condition.h"
#include "net/library/result.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// The time until which a session is certainly valid; 0 once it has ended.
using SessionClock = std::atomic<int64_t>;  // microseconds of net::Now()

class HeldState {
 public:
  using Then = std::function<void(const Answer&)>;

  explicit HeldState(NameText name, HeldFor use = HeldFor::kFinding)
      : name_(std::move(name)), use_(use) {}

  const NameText& name() const { return name_; }
  HeldFor use() const { return use_; }
  const std::shared_ptr<Callbacks>& callbacks() const { return callbacks_; }
  void Won(std::shared_ptr<const SessionClock> session, uint64_t token);
  // Another program holds the name now, and this program waits in the queue.
  void Queued();
  // The name is lost permanently. Only the first reason is kept.
  void Over(Answer why);
  // For a name for which no caller blocks. If it is lost before it was ever
  // held, and no WaitThen is pending, `report` gets the reason. Call this
  // first.
  void ReportFailureTo(Then report) { report_failure_ = std::move(report); }
  void WaitUntilDecided();
  // Calls `then` once the name is held or lost. Returns whether it must wait.
  bool WaitThen(uint64_t wait, Then then);
  // Calls `then` once the name is lost, permanently or not.
  void LostThen(uint64_t wait, Then then);
  // Like LostThen, unless such a wait is pending already. Returns the `context`
  // of the pending wait, or null if the name is lost.
  std::shared_ptr<void> ShareLossWait(uint64_t wait, Then then,
                                      std::shared_ptr<void> context);
  // For a lock: `give_up` is called if its expired lease ends a LostThen, which
  // makes the loss permanent. Call this first.
  void GiveUpThrough(Then give_up) { give_up_ = std::move(give_up); }
  // The lease has expired or the session has ended. The lease may have been
  // renewed since. This tells only the stop token. The result, unless it is
  // null, tells the other waits, and must run while this object exists.
  [[nodiscard]] std::function<void()> LeaseEnded();
  // From now on, a LostThen ends the name.
  void ClientEnds();
  // A callback that always asks for the next event must not keep Close from
  // ending. So only the names that the client has when Close begins may delay
  // it, each for a limited number of events. MayDelayClose counts one event.
  void AllowToDelayClose() { events_for_close_ = 100; }
  bool MayDelayClose() {
    return events_for_close_ > 0 && events_for_close_-- > 0;
  }
  // Ends one wait with `why`, unless it has ended already.
  void EndWait(uint64_t wait, const Answer& why);
  // Ends the waits of WaitThen if they are over. Returns whether one remains.
  bool EndWaits();
  void CancelWaits();
  // Like CancelWaits, for a Held that still exists. Later waits get kNotFound.
  void Cancel();

  bool IsHeld() const;
  // `trouble` says why no member is reachable, or is empty.
  Answer Error(const std::string& trouble) const;
  // A lock stays registered for a while after its loss has been announced, but
  // must not be updated.
  std::optional<Answer> WhyLockIsLost() const;
  uint64_t token() const;

 private:
  bool IsHeldUnderLock() const;
  bool IsLostUnderLock() const;
  // Ends the waits of LostThen, and those of WaitThen that are over.
  void AnnounceLoss(std::unique_lock<std::mutex> lock);
  // Ends the wait of ShareLossWait. The result does the rest of AnnounceLoss.
  std::function<void()> BeginToAnnounceLoss(std::unique_lock<std::mutex> lock);
  void FailWaits(std::unique_lock<std::mutex> lock, const char* how);

  const NameText name_;
  const HeldFor use_;
  const std::shared_ptr<Callbacks> callbacks_ = std::make_shared<Callbacks>();
  mutable std::mutex mutex_;
  Condition decided_;
  std::shared_ptr<const SessionClock> session_;  // of the registration
  uint64_t token_ = 0;
  bool queued_ = false;  // queued again since it held the name
  std::optional<Answer> over_;
  std::map<uint64_t, Then> waits_;
  std::map<uint64_t, Then> loss_waits_;
  std::shared_ptr<void> shared_context_;  // of one of loss_waits_
  uint64_t shared_wait_ = 0;              // the ID of that wait
  bool client_ends_ = false;
  std::atomic<int> events_for_close_ = 0;
  Then report_failure_;
  Then give_up_;
};

// The states of a client's existing Held objects in unique registries.
// Thread-safe.
class HeldObjects {
 public:
  void Add(const HeldState* state);
  void Remove(const HeldState* state);
  bool HasOneWithoutToken(const NameText& name) const;

 private:
  mutable std::mutex mutex_;
  std::set<std::pair<std::string_view, const HeldState*>> by_key_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_HELD_STATE_H_
