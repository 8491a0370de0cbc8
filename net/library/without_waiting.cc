// The exported functions for subscriptions and for event loops. None of them
// waits for the cluster, and only CancelAndWait blocks.
#include <raregistry/actors.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "net/library/closed_completion.h"
#include "net/library/core.h"
#include "net/library/handles.h"
#include "net/library/subscription_state.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Subscription {
  std::shared_ptr<Core> core;
  std::shared_ptr<SubscriptionState> state;  // null: `failure` says why
  Answer failure;
};

namespace {

// Returns kOk, or why the registry's Core must not be used.
Answer CheckHandle(const Registry* registry) {
  if (registry == nullptr) return MovedFrom();
  return registry->core->InForkedChild() ? InAForkedChild() : Answer();
}

SubscriptionState::Callback ReceiverOf(void (*call)(void*, Delivery*),
                                       std::shared_ptr<void> context) {
  if (call == nullptr) return nullptr;
  return [call, context = std::move(context)](Delivery* delivery) {
    call(context.get(), delivery);
  };
}

void DeliverError(const SubscriptionState::Callback& callback,
                  const Answer& why) {
  CompleteUnusable(
      [&](const Answer& error) {
        Delivery delivery{.result = std::make_shared<const Answer>(error),
                          .last = true};
        callback(&delivery);
      },
      why);
}

Answer WaitWasCanceled() {
  return Problem(Code::kWaiting, "The wait was canceled.");
}

// Starts a wait of a HeldState or SubscriptionState through `start`, and
// returns its ID. The wait's alarm exists only as long as its callback.
template <typename Handle, typename Then, typename Start>
uint64_t StartWait(const Handle& handle, int64_t timeout, Then then,
                   Start start) {
  // The callback may destroy the handle before `start` returns.
  const auto core = handle.core;
  const auto state = handle.state;
  const uint64_t wait = core->NewWaitId();
  if (timeout == INT64_MAX || core->queue() == nullptr) {
    start(*core, state, wait, std::move(then));
    return wait;
  }
  const Alarms::Key key(core->DeadlineAfter(timeout), wait);
  const std::shared_ptr<void> alarm(nullptr, [key,
                                              queue = core->queue()](void*) {
    queue->Post([key](Background* thread) { thread->alarms().Remove(key); });
  });
  start(*core, state, wait,
        [alarm, then = std::move(then)](const auto& result) { then(result); });
  core->Post([key, state](Background* thread) {
    thread->alarms().Add(key, [wait = key.second, state] {
      state->EndWait(wait, Problem(Code::kWaiting, "The wait timed out."));
    });
  });
  return wait;
}

bool CanWait(const Held* held) {
  return held != nullptr && held->core != nullptr &&
         !held->core->InForkedChild();
}

uint64_t StartWaitOfHeld(const Held* held, int64_t timeout, Core::Each then,
                         decltype(&Core::WaitThen) start) {
  if (CanWait(held)) {
    return StartWait(*held, timeout, std::move(then), std::mem_fn(start));
  }
  const std::unique_ptr<const Answer> why(ErrorOf(held));
  CompleteUnusable(then, *why);
  return 0;
}

}  // namespace

bool IsClientClosed(const Registry* registry) noexcept {
  return CheckHandle(registry).code != Code::kOk || registry->core->closing();
}

Held* BeginHold(Registry* registry, std::string_view key, Data value,
                bool lock) noexcept {
  if (CheckHandle(registry).code != Code::kOk) {
    return Hold(registry, key, value);
  }
  auto held = std::make_unique<Held>();
  held->core = registry->core;
  held->state = registry->core->BeginHold(NameOf(registry, key), ToValue(value),
                                          lock, &held->id);
  held->core->held_objects().Add(held->state.get());
  return held.release();
}

void WaitThen(const Held* held, void (*then)(void*, const Answer*),
              std::shared_ptr<void> context) noexcept {
  WaitThenFor(held, INT64_MAX, then, std::move(context));
}

uint64_t WaitThenFor(const Held* held, int64_t timeout,
                     void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept {
  return StartWaitOfHeld(held, timeout, EachOf(then, std::move(context)),
                         &Core::WaitThen);
}

uint64_t LostThenFor(const Held* held, int64_t timeout,
                     void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept {
  return StartWaitOfHeld(held, timeout, EachOf(then, std::move(context)),
                         &Core::LostThen);
}

std::shared_ptr<void> ShareLossWait(const Held* held,
                                    void (*then)(void*, const Answer*),
                                    std::shared_ptr<void> context) noexcept {
  if (!CanWait(held)) return nullptr;
  const Held copy = *held;  // A callback may destroy it.
  Core::Each each = EachOf(then, context);
  return copy.core->ShareLossWait(*copy.state, std::move(each),
                                  std::move(context));
}

void CancelWait(const Held* held, uint64_t wait) noexcept {
  if (wait == 0 || held->core->InForkedChild()) return;
  held->state->EndWait(wait, WaitWasCanceled());
}

View* StartMonitor(Registry* registry, std::string_view key, Data value,
                   uint64_t token, uint64_t revision, std::string_view machine,
                   std::string_view program,
                   void (*ended)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept {
  if (CheckHandle(registry).code != Code::kOk) return nullptr;
  auto view = std::make_unique<View>();
  view->core = registry->core;
  view->state = registry->core->Monitor(
      NameOf(registry, key),
      {.key = std::string(key),
       .value = ToValue(value),
       .token = token,
       .revision = revision,
       .identity = {std::string(machine), std::string(program)}},
      &view->watch, EachOf(ended, std::move(context)));
  return view.release();
}

// The callback is destroyed here. On the background thread, a destructor that
// asks the cluster would wait for itself.
void EndMonitor(View* view) noexcept {
  if (view == nullptr || view->core->InForkedChild()) return;
  view->state->Cancel();
  EndWatch(view);
}

void LookupThenFor(Registry* registry, std::string_view key, int64_t timeout,
                   void (*then)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept {
  Core::Each each = EachOf(then, std::move(context));
  const Answer wrong = CheckHandle(registry);
  if (wrong.code != Code::kOk) return CompleteUnusable(each, wrong);
  registry->core->LookupThen(NameOf(registry, key), timeout, std::move(each));
}

void SendToActorThen(Registry* registry, std::string_view key,
                     std::string_view method, std::string_view request,
                     int64_t delay, void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept {
  SendToActorThenFor(registry, key, method, request, delay, INT64_MAX, then,
                     std::move(context));
}

void SendToActorThenFor(Registry* registry, std::string_view key,
                        std::string_view method, std::string_view request,
                        int64_t delay, int64_t timeout,
                        void (*then)(void*, const Answer*),
                        std::shared_ptr<void> context) noexcept {
  Core::Each each = EachOf(then, std::move(context));
  if (const Answer wrong = CheckHandle(registry); wrong.code != Code::kOk) {
    if (each != nullptr) CompleteUnusable(each, wrong);
    return;
  }
  registry->core->StoreMessageThen({.registry = registry->name,
                                    .key = std::string(key),
                                    .method = std::string(method),
                                    .request = std::string(request),
                                    .delay = DelayOf(delay)},
                                   timeout, std::move(each));
}

const Answer* AnswerOf(const Delivery* delivery) noexcept {
  return delivery->result.get();
}

const Answer* EndSubscription(Delivery* delivery,
                              std::string_view failure) noexcept {
  delivery->result = delivery->of->Fail(failure);
  delivery->last = true;
  return delivery->result.get();
}

void SetRequest(Delivery* delivery, std::string_view request,
                std::string_view failure) noexcept {
  if (failure.empty()) {
    delivery->request = request;
  } else if (!delivery->last) {
    delivery->of->Fail(failure);
  }
}

Subscription* Subscribe(Registry* registry, std::string_view key,
                        std::string_view method, std::string_view request,
                        std::string_view failure,
                        void (*each)(void*, Delivery*),
                        std::shared_ptr<void> context) noexcept {
  SubscriptionState::Callback callback = ReceiverOf(each, std::move(context));
  if (Answer wrong = CheckHandle(registry); wrong.code != Code::kOk) {
    if (callback != nullptr) DeliverError(callback, wrong);
    return new Subscription{.failure = std::move(wrong)};
  }
  const auto state = std::make_shared<SubscriptionState>(
      registry->core.get(),
      SubscriptionState::Watched{NameOf(registry, key), std::string(method),
                                 std::string(request)},
      std::move(callback));
  if (Answer wrong = CheckKey(registry, key); wrong.code != Code::kOk) {
    state->Put({}, std::make_shared<const Answer>(std::move(wrong)),
               /*last=*/true);
  } else if (!failure.empty()) {
    state->Fail(failure);
  } else {
    state->Begin();
  }
  return new Subscription{registry->core, state};
}

void NextThen(Subscription* subscription, void (*then)(void*, Delivery*),
              std::shared_ptr<void> context) noexcept {
  NextThenFor(subscription, INT64_MAX, then, std::move(context));
}

uint64_t NextThenFor(Subscription* subscription, int64_t timeout,
                     void (*then)(void*, Delivery*),
                     std::shared_ptr<void> context) noexcept {
  SubscriptionState::Callback callback = ReceiverOf(then, std::move(context));
  if (subscription == nullptr) {
    DeliverError(
        callback,
        Problem(Code::kNotFound, "This Subscription object watches no actor."));
  } else if (subscription->state == nullptr) {
    DeliverError(callback, subscription->failure);
  } else if (subscription->core->InForkedChild()) {
    DeliverError(callback, InAForkedChild());
  } else {
    return StartWait(*subscription, timeout, std::move(callback),
                     [](Core&, const auto& state, uint64_t wait, auto next) {
                       state->NextThen(wait, std::move(next));
                     });
  }
  return 0;
}

void CancelWait(Subscription* subscription, uint64_t wait) noexcept {
  if (wait == 0 || subscription->core->InForkedChild()) return;
  subscription->state->EndWait(wait, WaitWasCanceled());
}

std::shared_ptr<const Delivery> KeepDelivery(
    const Delivery* delivery) noexcept {
  if (delivery->number == 0 || delivery->last) return nullptr;
  return std::make_shared<const Delivery>(*delivery);
}

void PutBack(Subscription* subscription, const Delivery* kept) noexcept {
  if (!subscription->core->InForkedChild()) subscription->state->PutBack(*kept);
}

bool CancelAndWait(Subscription* subscription) noexcept {
  if (subscription == nullptr || subscription->state == nullptr ||
      subscription->core->InForkedChild()) {
    return true;
  }
  const Subscription copy = *subscription;  // A callback may destroy it.
  copy.state->Cancel();
  return copy.state->WaitForCallbacks();
}

void Close(Subscription* subscription) noexcept {
  if (subscription->state != nullptr) {
    if (subscription->core->InForkedChild()) return;
    subscription->state->Cancel();
  }
  delete subscription;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
