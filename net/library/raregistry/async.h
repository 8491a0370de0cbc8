// Optional: awaiting the library's operations in a coroutine or an event loop.
//
//   auto reply = co_await AsyncCall(lots, "lot7", kBid, bid);
//
// Without a last argument, the result can be awaited in any C++20 coroutine.
// That coroutine continues on a thread of the library, and must not be
// destroyed while it is suspended.
//
// With RAREGISTRY_ASIO or RAREGISTRY_BOOST_ASIO defined, the last argument can
// be a completion token of Asio 1.20 (Boost 1.77) or later:
//
//   co_await AsyncCall(lots, "lot7", kBid, bid, asio::use_awaitable);
//
// The handler then runs on its own executor, and takes the operation's Result
// or Error. ~Client completes all operations, so declare the io_context first.
//
// The operations have no executor. A handler that has none either runs outside
// your loop, and causes a compiler warning. Pass a timer to cancel_after, and
// use bind_executor for a lambda and inside a parallel_group:
//
//   [&](auto token) {
//     return AsyncNext(views, asio::bind_executor(loop, std::move(token)));
//   }
//
// A deadline needs no group, because each function has a form with a timeout:
//
//   co_await AsyncCallWithin(2s, lots, "lot7", kBid, bid, asio::use_awaitable);
//
// A terminal cancellation ends only the wait. A call or message then reports
// kOutcomeUnknown, and may still take effect. A lock stays queued. If AsyncNext
// is canceled before its handler runs, it reports kWaiting, and the next one
// gets the result. In a chain of several `||`, put AsyncNext last, because Asio
// can discard the result of an inner pair after its handlers have run.
//
// Some tokens start an operation only when it is awaited, so the arguments are
// copied. A Subscription or Held must exist until the operation has started.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_H_

#include <raregistry/actors.h>
#include <raregistry/async_inline.h>

#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace raregistry {
inline namespace v1 {
// Existing object files may have these functions with other return types.
inline namespace async2 {

// Actors::Call.
template <typename Request, typename Response, typename Token = Await>
auto AsyncCallWithin(
    Timeout timeout, Actors actors, std::string_view key,
    Method<Request, Response> method,
    internal::OrNothing<Request> request = internal::NoRequest<Request>(),
    Token&& token = {}) {
  return internal::Async<Result<Response>>(
      [timeout, actors = std::move(actors), key = std::string(key),
       name = std::string(method.name),
       request = std::move(request)](auto then) {
        actors.CallThen(key, Method<Request, Response>{name}, request,
                        std::move(then), timeout);
      },
      Code::kOutcomeUnknown, std::forward<Token>(token));
}
template <typename Request, typename Response, typename Token = Await>
auto AsyncCall(
    Actors actors, std::string_view key, Method<Request, Response> method,
    internal::OrNothing<Request> request = internal::NoRequest<Request>(),
    Token&& token = {}) {
  return AsyncCallWithin({}, std::move(actors), key, method, std::move(request),
                         std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncCallWithin(Timeout timeout, Actors actors, std::string_view key,
                     std::string_view method, std::string_view request,
                     Token&& token = {}) {
  return AsyncCallWithin(timeout, std::move(actors), key,
                         Method<std::string, std::string>{method},
                         std::string(request), std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncCall(Actors actors, std::string_view key, std::string_view method,
               std::string_view request, Token&& token = {}) {
  return AsyncCallWithin({}, std::move(actors), key, method, request,
                         std::forward<Token>(token));
}

// UniqueRegistry::Call.
template <typename Token = Await>
auto AsyncCallWithin(Timeout timeout, UniqueRegistry servers,
                     std::string_view key, std::string_view message,
                     Token&& token = {}) {
  return internal::Async<Result<std::string>>(
      [timeout, servers = std::move(servers), key = std::string(key),
       message = std::string(message)](auto then) {
        if (!timeout) return servers.CallThen(key, message, std::move(then));
        servers.CallThenWithin(*timeout, key, message, std::move(then));
      },
      Code::kOutcomeUnknown, std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncCall(UniqueRegistry servers, std::string_view key,
               std::string_view message, Token&& token = {}) {
  return AsyncCallWithin({}, std::move(servers), key, message,
                         std::forward<Token>(token));
}

// Actors::Send.
template <typename Request, typename Response, typename Token = Await>
auto AsyncSendWithin(
    Timeout timeout, Actors actors, std::string_view key,
    Method<Request, Response> method,
    internal::OrNothing<Request> request = internal::NoRequest<Request>(),
    Token&& token = {}) {
  return internal::Async<Error>(
      [timeout, actors = std::move(actors), key = std::string(key),
       name = std::string(method.name),
       request = std::move(request)](auto then) {
        internal::AsyncStart::Send(actors, key, name, request, timeout,
                                   std::move(then));
      },
      Code::kOutcomeUnknown, std::forward<Token>(token));
}
template <typename Request, typename Response, typename Token = Await>
auto AsyncSend(
    Actors actors, std::string_view key, Method<Request, Response> method,
    internal::OrNothing<Request> request = internal::NoRequest<Request>(),
    Token&& token = {}) {
  return AsyncSendWithin({}, std::move(actors), key, method, std::move(request),
                         std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncSendWithin(Timeout timeout, Actors actors, std::string_view key,
                     std::string_view method, std::string_view request,
                     Token&& token = {}) {
  return AsyncSendWithin(timeout, std::move(actors), key,
                         Method<std::string, std::string>{method},
                         std::string(request), std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncSend(Actors actors, std::string_view key, std::string_view method,
               std::string_view request, Token&& token = {}) {
  return AsyncSendWithin({}, std::move(actors), key, method, request,
                         std::forward<Token>(token));
}

// Lookup, in a unique or a duplicate registry.
template <typename Registry, typename Token = Await>
auto AsyncLookupWithin(Timeout timeout, Registry registry, std::string_view key,
                       Token&& token = {}) {
  using Found = decltype(registry.Lookup(key));
  return internal::Async<Found>(
      [timeout, registry = std::move(registry),
       key = std::string(key)](std::function<void(Found)> then) {
        internal::AsyncStart::Lookup(registry, key, timeout, std::move(then));
      },
      Code::kUnavailable, std::forward<Token>(token));
}
template <typename Registry, typename Token = Await>
auto AsyncLookup(Registry registry, std::string_view key, Token&& token = {}) {
  return internal::Async<decltype(registry.Lookup(key))>(
      [registry = std::move(registry), key = std::string(key)](auto then) {
        registry.LookupThen(key, std::move(then));
      },
      Code::kUnavailable, std::forward<Token>(token));
}

// Subscription::NextThen. A timeout gives kWaiting, and loses no result. An
// empty Timeout means no limit.
template <typename Response, typename Token = Await>
auto AsyncNextWithin(Timeout timeout, Subscription<Response>& subscription,
                     Token&& token = {}) {
  return internal::Async<Result<Response>>(
      [timeout, &subscription](auto then) {
        return internal::AsyncStart::Next(subscription, timeout,
                                          std::move(then));
      },
      Code::kWaiting, std::forward<Token>(token));
}
template <typename Response, typename Token = Await>
auto AsyncNext(Subscription<Response>& subscription, Token&& token = {}) {
  return AsyncNextWithin({}, subscription, std::forward<Token>(token));
}

// Held::WaitThen. A timeout gives kWaiting, and a lock stays queued. An empty
// Timeout means no limit.
template <typename Token = Await>
auto AsyncWaitWithin(Timeout timeout, const Held& held, Token&& token = {}) {
  return internal::Async<Error>(
      [timeout, &held](auto then) {
        return internal::AsyncStart::Wait(held, timeout, std::move(then));
      },
      Code::kWaiting, std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncWait(const Held& held, Token&& token = {}) {
  return AsyncWaitWithin({}, held, std::forward<Token>(token));
}
// Deleted, because a temporary Held would release the name immediately.
template <typename Token = Await>
void AsyncWait(const Held&& held, Token&& token = {}) = delete;
template <typename Token = Await>
void AsyncWaitWithin(Timeout timeout, const Held&& held,
                     Token&& token = {}) = delete;

// Held::LostThen. Only a timeout or a cancellation gives kWaiting, and neither
// affects the name. An empty Timeout means no limit.
template <typename Token = Await>
auto AsyncLostWithin(Timeout timeout, const Held& held, Token&& token = {}) {
  return internal::Async<Error>(
      [timeout, &held](auto then) {
        return internal::AsyncStart::Lost(held, timeout, std::move(then));
      },
      Code::kWaiting, std::forward<Token>(token));
}
template <typename Token = Await>
auto AsyncLost(const Held& held, Token&& token = {}) {
  return AsyncLostWithin({}, held, std::forward<Token>(token));
}
template <typename Token = Await>
void AsyncLost(const Held&& held, Token&& token = {}) = delete;
template <typename Token = Await>
void AsyncLostWithin(Timeout timeout, const Held&& held,
                     Token&& token = {}) = delete;

}  // namespace async2
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_H_
