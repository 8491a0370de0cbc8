// The exported functions for subscriptions and for event loops. None of them
// waits for the cluster.
#include <raregistry/actors.h>

#include <memory>
#include <string>
#include <utility>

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

void DeliverError(const SubscriptionState::Callback& callback, Answer error) {
  Delivery delivery{.result = std::make_shared<const Answer>(std::move(error)),
                    .last = true};
  callback(&delivery);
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
  Core::Each each = EachOf(then, std::move(context));
  if (held != nullptr && held->core != nullptr &&
      !held->core->InForkedChild()) {
    return held->core->WaitThen(held->state, std::move(each));
  }
  const std::unique_ptr<const Answer> why(ErrorOf(held));
  each(*why);
}

void LookupThen(Registry* registry, std::string_view key,
                void (*then)(void*, const Answer*),
                std::shared_ptr<void> context) noexcept {
  Core::Each each = EachOf(then, std::move(context));
  const Answer wrong = CheckHandle(registry);
  if (wrong.code != Code::kOk) return each(wrong);
  registry->core->LookupThen(NameOf(registry, key), std::move(each));
}

void SendToActorThen(Registry* registry, std::string_view key,
                     std::string_view method, std::string_view request,
                     int64_t delay, void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept {
  Core::Each each = EachOf(then, std::move(context));
  if (const Answer wrong = CheckHandle(registry); wrong.code != Code::kOk) {
    if (each != nullptr) each(wrong);
    return;
  }
  registry->core->StoreMessageThen({.registry = registry->name,
                                    .key = std::string(key),
                                    .method = std::string(method),
                                    .request = std::string(request),
                                    .delay = DelayOf(delay)},
                                   std::move(each));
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
    subscription->state->NextThen(std::move(callback));
  }
}

void CancelNext(Subscription* subscription) noexcept {
  if (subscription->state != nullptr && !subscription->core->InForkedChild()) {
    subscription->state->CancelNext();
  }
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
