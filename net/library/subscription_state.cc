#include "net/library/subscription_state.h"

#include <utility>

#include "net/library/actor_errors.h"
#include "net/library/core.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

SubscriptionState::SubscriptionState(Core* core, Watched watched, Callback each)
    : core_(core),
      name_(std::move(watched.name)),
      method_(std::move(watched.method)),
      has_each_(each != nullptr),
      request_(std::move(watched.request)),
      each_(callbacks_->Track(std::move(each))) {}

void SubscriptionState::Begin() { Subscribe(std::unique_lock(mutex_)); }

// The new subscription precedes the end of the old one, which keeps the route.
// The lock keeps Cancel from overtaking it.
void SubscriptionState::Subscribe(std::unique_lock<std::mutex> lock) {
  const registry::SubscriptionId before =
      std::exchange(id_, core_->NewSubscriptionId());
  latest_ = nullptr;
  const bool posted = core_->Post(
      [before, self = shared_from_this(),
       event = registry::Subscribe{id_, name_.registry, name_.key, method_,
                                   request_, before}](Background* background) {
        background->Subscribe(event, self);
        background->Unsubscribe(before);
      });
  if (!posted) end_ = std::make_shared<const Answer>(TheClientHasEnded());
  Dispatch(std::move(lock));
}

void SubscriptionState::Put(registry::SubscriptionId id,
                            std::shared_ptr<const Answer> result, bool last) {
  std::unique_lock lock(mutex_);
  if (id != id_ || end_ != nullptr) return;
  if (last) core_->ReportEnd(*result);
  (last ? end_ : latest_) = std::move(result);
  Dispatch(std::move(lock));
}

void SubscriptionState::NextThen(uint64_t wait, Callback then) {
  then = callbacks_->Track(std::move(then));
  std::unique_lock lock(mutex_);
  if (canceled_) {
    // A retry after kUnavailable would keep CancelAndWait from returning.
    lock.unlock();
    return RunThen(
        std::move(then),
        {std::make_shared<const Answer>(
            Problem(Code::kNotFound, "The subscription has been canceled."))});
  }
  if (!has_each_ && then_ == nullptr) {
    then_ = std::move(then);
    wait_ = wait;
    return Dispatch(std::move(lock));
  }
  lock.unlock();
  const char* why =
      has_each_ ? "NextThen cannot be used on a subscription with a callback."
                : "An earlier NextThen of this subscription is still waiting.";
  RunThen(std::move(then),
          {std::make_shared<const Answer>(Problem(Code::kInvalid, why))});
}

void SubscriptionState::EndWait(uint64_t wait, const Answer& why) {
  std::unique_lock lock(mutex_);
  if (then_ == nullptr || wait != wait_) return;
  Callback then = std::exchange(then_, nullptr);
  lock.unlock();
  RunThen(std::move(then), {std::make_shared<const Answer>(why)});
}

void SubscriptionState::PutBack(const Delivery& unused) {
  std::unique_lock lock(mutex_);
  if (unused.number != deliveries_ || latest_ != nullptr) return;
  latest_ = unused.result;
  Dispatch(std::move(lock));
}

void SubscriptionState::End(std::shared_ptr<const Answer> why) {
  ++deliveries_;
  latest_ = nullptr;
  if (std::exchange(end_, std::move(why)) != nullptr) return;
  core_->Post([id = id_](Background* thread) { thread->Unsubscribe(id); });
}

std::shared_ptr<const Answer> SubscriptionState::Fail(
    std::string_view failure) {
  auto why = std::make_shared<const Answer>(
      OfSubscription(name_, method_,
                     {.kind = registry::SubscriptionChanged::Kind::kEnded,
                      .result = {.error = registry::Error::kInvalid,
                                 .text = std::string(failure)}}));
  std::unique_lock lock(mutex_);
  if (end_ == nullptr) core_->ReportEnd(*why);
  End(why);
  Dispatch(std::move(lock));
  return why;
}

void SubscriptionState::Cancel() {
  Callback unused;  // Its destructor may call the library.
  std::unique_lock lock(mutex_);
  canceled_ = true;
  if (!running_) unused = std::exchange(each_, nullptr);
  End(std::make_shared<const Answer>(
      Problem(Code::kUnavailable, "The subscription has been canceled.")));
  Dispatch(std::move(lock));
}

void SubscriptionState::Dispatch(std::unique_lock<std::mutex> lock) {
  if (running_ || (latest_ == nullptr && end_ == nullptr)) return;
  if (then_ != nullptr) {
    ++deliveries_;
    Delivery delivery{.result = end_, .of = this};
    if (latest_ != nullptr) {
      delivery.result = std::exchange(latest_, nullptr);
      delivery.number = deliveries_;
    }
    Callback then = std::exchange(then_, nullptr);
    lock.unlock();
    RunThen(std::move(then), std::move(delivery));
  } else if (each_ != nullptr) {
    running_ = true;
    lock.unlock();
    core_->RunCallback([self = shared_from_this()] { self->RunEach(); },
                       callbacks_.get());
  }
}

void SubscriptionState::Deliver(const char* what, const Callback& callback,
                                Delivery* delivery) {
  core_->Complete(what, name_, *delivery->result, [&](const Answer& result) {
    if (&result != delivery->result.get()) {
      delivery->result = std::make_shared<const Answer>(result);
    }
    callback(delivery);
  });
}

void SubscriptionState::RunThen(Callback then, Delivery delivery) {
  core_->RunCallback(
      [self = shared_from_this(), delivery = std::move(delivery),
       then = std::make_shared<Callback>(std::move(then))]() mutable {
        // As in Core::RunCallback, what the function has captured ends here.
        const Callback function = std::exchange(*then, nullptr);
        self->Deliver("NextThen", function, &delivery);
      },
      callbacks_.get());
}

// Runs one call, so that a busy subscriber lets the others take their turns.
void SubscriptionState::RunEach() {
  Callback unused;
  std::unique_lock lock(mutex_);
  Delivery delivery{.of = this, .last = latest_ == nullptr};
  delivery.result = delivery.last ? end_ : std::exchange(latest_, nullptr);
  if (!canceled_) {
    lock.unlock();
    Deliver("Watch", each_, &delivery);
    lock.lock();
  }
  running_ = false;
  if (delivery.last || canceled_) {
    unused = std::exchange(each_, nullptr);
  } else if (delivery.request.has_value() && *delivery.request != request_) {
    request_ = *std::move(delivery.request);
    latest_ = nullptr;  // It could repeat what the callback has just seen.
    if (end_ == nullptr) return Subscribe(std::move(lock));
  }
  Dispatch(std::move(lock));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
