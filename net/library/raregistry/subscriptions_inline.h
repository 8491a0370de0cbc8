// Internal: the part of Actors::Watch that is compiled into the program.
// Include <raregistry/actors.h> instead of this file.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_SUBSCRIPTIONS_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_SUBSCRIPTIONS_INLINE_H_

#include <raregistry/actors.h>
#include <raregistry/actors_exports.h>
#include <raregistry/actors_inline.h>

#include <concepts>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace raregistry {
inline namespace v1 {
namespace internal {

// A result that cannot be decoded ends the subscription.
template <typename Response>
Result<Response> ResultOfWatch(Delivery* delivery) {
  const Answer* answer = AnswerOf(delivery);
  if (CodeOf(answer) != static_cast<int>(Code::kOk)) return ToError(answer);
  return ToResponse<Response>(MessageOf(answer), [&](const std::string& why) {
    return ToError(EndSubscription(delivery, why));
  });
}

// Returns the failure, or an empty string.
template <typename Request>
std::string EncodeWatched(const Request& request, std::string* bytes) {
  const auto failure = TryEncode<false>(request, bytes);
  return failure ? "its request cannot be encoded" + *failure : "";
}

template <typename Request, typename Response, typename F>
struct Subscriber {
  static constexpr bool kTakesRequest =
      std::invocable<F&, Result<Response>, Request&>;
  static_assert(kTakesRequest || std::invocable<F&, Result<Response>>,
                "The callback of Watch takes a Result<Response>, optionally "
                "followed by a Request&.");

  // Passes the request on, even if the callback has changed it and then thrown.
  struct RequestChange {
    ~RequestChange() {
      std::string bytes;
      const std::string failure = EncodeWatched(request, &bytes);
      SetRequest(delivery, failure.empty() ? bytes : "", failure);
    }
    Delivery* delivery;
    const Request& request;
  };

  static void Tell(void* erased, Delivery* delivery) {
    Subscriber& self = *static_cast<Subscriber*>(erased);
    if constexpr (kTakesRequest) {
      const RequestChange change{delivery, self.request};
      std::invoke(self.each, ResultOfWatch<Response>(delivery), self.request);
    } else {
      std::invoke(self.each, ResultOfWatch<Response>(delivery));
    }
  }

  F each;
  Request request;
};

template <typename Request>
std::shared_ptr<Subscription> SubscribeShared(Registry* registry,
                                              std::string_view key,
                                              std::string_view method,
                                              const Request& request,
                                              void (*each)(void*, Delivery*),
                                              std::shared_ptr<void> context) {
  std::string bytes;
  const std::string failure = EncodeWatched(request, &bytes);
  return {Subscribe(registry, key, method, bytes, failure, each,
                    std::move(context)),
          [](Subscription* subscription) { Close(subscription); }};
}

}  // namespace internal

template <typename Response>
bool Subscription<Response>::CancelAndWait() {
  return internal::CancelAndWait(subscription_.get());
}

template <typename Response>
void Subscription<Response>::NextThen(
    std::function<void(Result<Response>)> then) & {
  using Function = decltype(then);
  if (!then) return;
  const auto tell = [](void* function, internal::Delivery* delivery) {
    (*static_cast<Function*>(function))(
        internal::ResultOfWatch<Response>(delivery));
  };
  internal::NextThen(subscription_.get(), +tell,
                     std::make_shared<Function>(std::move(then)));
}

template <typename Request, typename Response, typename F>
Subscription<Response> Actors::Watch(
    std::string_view key, Method<Request, Response> method,
    const internal::OrNothing<Request>& request, F each) const {
  if constexpr (requires(F function) { function.target_type(); }) {
    if (!each) return Watch(key, method, request);
  }
  using Subscriber =
      internal::Subscriber<internal::OrNothing<Request>, Response, F>;
  Subscription<Response> subscription;
  subscription.subscription_ = internal::SubscribeShared(
      registry_.get(), key, method.name, request, &Subscriber::Tell,
      std::make_shared<Subscriber>(Subscriber{std::move(each), request}));
  return subscription;
}

template <typename Request, typename Response>
Subscription<Response> Actors::Watch(
    std::string_view key, Method<Request, Response> method,
    const internal::OrNothing<Request>& request) const {
  Subscription<Response> subscription;
  subscription.subscription_ = internal::SubscribeShared(
      registry_.get(), key, method.name, request, nullptr, nullptr);
  return subscription;
}

template <typename F>
Subscription<std::string> Actors::Watch(std::string_view key,
                                        std::string_view method,
                                        std::string_view request,
                                        F each) const {
  return Watch(key, Method<std::string, std::string>{method},
               std::string(request), std::move(each));
}

inline Subscription<std::string> Actors::Watch(std::string_view key,
                                               std::string_view method,
                                               std::string_view request) const {
  return Watch(key, Method<std::string, std::string>{method},
               std::string(request));
}

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_SUBSCRIPTIONS_INLINE_H_
