#include "net/library/held_state.h"

#include <utility>

#include "net/runtime/event_loop.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

void HeldState::Won(std::shared_ptr<const SessionClock> session,
                    uint64_t token) {
  std::unique_lock<std::mutex> lock(mutex_);
  session_ = std::move(session);
  token_ = token;
  queued_ = false;
  decided_.notify_all();
  // The program may have been paused since the name was confirmed.
  if (!loss_waits_.empty() && IsLostUnderLock()) {
    return AnnounceLoss(std::move(lock));
  }
  lock.unlock();
  EndWaits();
}

void HeldState::Queued() {
  const std::lock_guard<std::mutex> lock(mutex_);
  queued_ = true;
}

void HeldState::Over(Answer why) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (report_failure_ && !over_.has_value() && token_ == 0 && waits_.empty()) {
    report_failure_(why);
  }
  if (!over_.has_value()) over_ = std::move(why);
  decided_.notify_all();
  AnnounceLoss(std::move(lock));
}

bool HeldState::WaitThen(uint64_t wait, Then then) {
  std::unique_lock<std::mutex> lock(mutex_);
  waits_.emplace(wait, std::move(then));
  lock.unlock();
  return EndWaits();
}

void HeldState::LostThen(uint64_t wait, Then then) {
  std::unique_lock<std::mutex> lock(mutex_);
  loss_waits_.emplace(wait, std::move(then));
  if (IsLostUnderLock()) AnnounceLoss(std::move(lock));
}

std::shared_ptr<void> HeldState::ShareLossWait(uint64_t wait, Then then,
                                               std::shared_ptr<void> context) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (shared_context_ == nullptr) {
    shared_context_ = std::move(context);
    shared_wait_ = wait;
    loss_waits_.emplace(wait, std::move(then));
  }
  if (!IsLostUnderLock()) return shared_context_;
  AnnounceLoss(std::move(lock));
  return nullptr;
}

std::function<void()> HeldState::LeaseEnded() {
  std::unique_lock<std::mutex> lock(mutex_);
  if (token_ == 0 || loss_waits_.empty()) return nullptr;
  return BeginToAnnounceLoss(std::move(lock));
}

void HeldState::ClientEnds() {
  std::unique_lock<std::mutex> lock(mutex_);
  client_ends_ = true;
  if (!loss_waits_.empty()) AnnounceLoss(std::move(lock));
}

void HeldState::AnnounceLoss(std::unique_lock<std::mutex> lock) {
  BeginToAnnounceLoss(std::move(lock))();
}

// A lock is over before the program hears of its loss. Otherwise the leader
// would stop its work, a late keep-alive would renew the lease, and the lock
// would stay with a program that no longer leads.
std::function<void()> HeldState::BeginToAnnounceLoss(
    std::unique_lock<std::mutex> lock) {
  if (!over_.has_value() && client_ends_) over_ = TheClientHasEnded();
  if (!over_.has_value() && use_ == HeldFor::kLocking) {
    over_ = WhyLeaseEnded(name_, use_);
    give_up_(*over_);
  }
  const Answer why = over_.has_value() ? *over_ : WhyLeaseEnded(name_, use_);
  const auto shared = loss_waits_.extract(shared_wait_);
  auto waits = std::exchange(loss_waits_, {});
  shared_context_ = nullptr;
  lock.unlock();
  if (!shared.empty()) shared.mapped()(why);
  return [this, why, waits = std::move(waits)] {
    for (const auto& [wait, then] : waits) then(why);
    EndWaits();
  };
}

void HeldState::EndWait(uint64_t wait, const Answer& why) {
  std::unique_lock<std::mutex> lock(mutex_);
  const auto then =
      (waits_.contains(wait) ? waits_ : loss_waits_).extract(wait);
  lock.unlock();
  if (!then.empty()) then.mapped()(why);
}

bool HeldState::EndWaits() {
  std::unique_lock<std::mutex> lock(mutex_);
  if (waits_.empty()) return false;
  if (!over_.has_value() && !IsHeldUnderLock()) return true;
  const Answer result = over_.value_or(Answer());
  const auto waits = std::exchange(waits_, {});
  lock.unlock();
  for (const auto& [wait, then] : waits) then(result);
  return false;
}

void HeldState::CancelWaits() {
  FailWaits(std::unique_lock(mutex_), "destroyed");
}

void HeldState::Cancel() {
  std::unique_lock<std::mutex> lock(mutex_);
  over_ = Problem(Code::kNotFound,
                  QuotedName(name_) + " has been released by CancelAndWait.");
  FailWaits(std::move(lock), "canceled");
}

void HeldState::FailWaits(std::unique_lock<std::mutex> lock, const char* how) {
  auto waits = std::exchange(waits_, {});
  waits.merge(loss_waits_);
  shared_context_ = nullptr;
  lock.unlock();
  for (const auto& [wait, then] : waits) {
    then(Problem(
        Code::kUnavailable,
        "The Held object for " + QuotedName(name_) + " has been " + how + "."));
  }
}

void HeldState::WaitUntilDecided() {
  std::unique_lock<std::mutex> lock(mutex_);
  decided_.wait(lock, [&] { return session_ != nullptr || over_.has_value(); });
}

// By the clock, now: the background thread may not have had its turn yet after
// a pause of the whole program.
bool HeldState::IsHeld() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return IsHeldUnderLock();
}

bool HeldState::IsHeldUnderLock() const {
  return !over_.has_value() && session_ != nullptr &&
         net::Now() < raft::Time(session_->load());
}

bool HeldState::IsLostUnderLock() const {
  return over_.has_value() || client_ends_ ||
         (token_ != 0 && !IsHeldUnderLock());
}

Answer HeldState::Error(const std::string& trouble) const {
  bool was_held = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (over_.has_value()) return *over_;
    was_held = token_ != 0 && !queued_;
  }
  return IsHeld() ? Answer() : WhyWaiting(name_, use_, was_held, trouble);
}

std::optional<Answer> HeldState::WhyLockIsLost() const {
  if (use_ != HeldFor::kLocking) return std::nullopt;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (over_.has_value() && over_->code != Code::kWaiting) return over_;
  return std::nullopt;
}

uint64_t HeldState::token() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return token_;
}

// A token never returns to 0, so a state that has one is not kept.
void HeldObjects::Add(const HeldState* state) {
  if (!state->name().unique || state->token() != 0) return;
  const std::lock_guard lock(mutex_);
  by_key_.emplace(state->name().key, state);
}

void HeldObjects::Remove(const HeldState* state) {
  const std::lock_guard lock(mutex_);
  by_key_.erase({state->name().key, state});
}

bool HeldObjects::HasOneWithoutToken(const NameText& name) const {
  const std::lock_guard lock(mutex_);
  for (auto next = by_key_.lower_bound({name.key, nullptr});
       next != by_key_.end() && next->first == name.key; ++next) {
    const HeldState& state = *next->second;
    if (state.name().registry == name.registry && state.token() == 0) {
      return true;
    }
  }
  return false;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
