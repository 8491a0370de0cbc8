// Internal: adapts a function that takes a callback to co_await and to Asio.
// Include <raregistry/async.h> instead of this file.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_INLINE_H_

#include <raregistry/actors.h>
#include <raregistry/async_warning.h>

#include <atomic>
#include <coroutine>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#if defined(RAREGISTRY_BOOST_ASIO)
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#define RAREGISTRY_ASIO_NAMESPACE ::boost::asio
#elif defined(RAREGISTRY_ASIO)
#include <asio/any_io_executor.hpp>
#include <asio/associated_cancellation_slot.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/detached.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#define RAREGISTRY_ASIO_NAMESPACE ::asio
#endif

namespace raregistry {
inline namespace v1 {

// The default completion token, for a plain co_await.
struct Await {};

namespace internal {

// An operation is a function `start(then)`. It may return a Canceler, which
// makes it call `then` early. With its result, it may pass an Undo to `then`,
// which leaves that result to the next operation. Both can outlive the handle.
using Canceler = std::function<void()>;
using Undo = std::function<void()>;

// Starts the operations that need the private parts of a handle.
struct AsyncStart {
  template <typename Handle>
  static Canceler CancelerOf(std::weak_ptr<Handle> weak, uint64_t wait) {
    return [weak = std::move(weak), wait] {
      if (const auto open = weak.lock()) CancelWait(open.get(), wait);
    };
  }

  template <typename Response, typename F>
  static Canceler Next(v1::Subscription<Response>& of, Timeout timeout,
                       F then) {
    const std::weak_ptr weak = of.subscription_;
    auto receive = [weak, then = std::move(then)](Delivery* delivery) {
      Result<Response> result = ResultOfWatch<Response>(delivery);
      Undo undo;
      if (auto kept = KeepDelivery(delivery)) {
        undo = [weak, kept = std::move(kept)] {
          if (const auto open = weak.lock()) PutBack(open.get(), kept.get());
        };
      }
      then(std::move(result), std::move(undo));
    };
    using Receive = decltype(receive);
    const auto tell = [](void* erased, Delivery* delivery) {
      (*static_cast<Receive*>(erased))(delivery);
    };
    return CancelerOf(
        weak, NextThenFor(of.subscription_.get(), Milliseconds(timeout), +tell,
                          std::make_shared<Receive>(std::move(receive))));
  }

  static Canceler Wait(const v1::Held& held, Timeout timeout, ErrorThen then) {
    const std::weak_ptr weak = held.held_;
    return CancelerOf(
        weak, WaitThenFor(held.held_.get(), Milliseconds(timeout), &TellError,
                          std::make_shared<ErrorThen>(std::move(then))));
  }

  static Canceler Lost(const v1::Held& held, Timeout timeout, ErrorThen then) {
    const std::weak_ptr weak = held.held_;
    return CancelerOf(
        weak, LostThenFor(held.held_.get(), Milliseconds(timeout), &TellError,
                          std::make_shared<ErrorThen>(std::move(then))));
  }

  template <typename Request>
  static void Send(const Actors& actors, std::string_view key,
                   std::string_view method, const Request& request,
                   Timeout timeout, ErrorThen then) {
    std::string bytes;
    if (const auto failure = TryEncode<true>(request, &bytes)) {
      return then(NotEncoded("message", *failure));
    }
    SendToActorThenFor(actors.registry_.get(), key, method, bytes, /*delay=*/0,
                       Milliseconds(timeout), &TellError,
                       std::make_shared<ErrorThen>(std::move(then)));
  }

  template <typename Names, typename T>
  static void Lookup(const Names& names, std::string_view key, Timeout timeout,
                     std::function<void(Result<T>)> then) {
    LookupThen(names.registry_.get(), key, std::move(then), timeout);
  }
};

// The result may arrive before `start` returns. Whichever of the two is later
// continues the coroutine.
template <typename T, typename Start>
class [[nodiscard]] CallbackAwaiter {
 public:
  explicit CallbackAwaiter(Start start) : start_(std::move(start)) {}
  // Some coroutine types move an awaiter before they await it.
  CallbackAwaiter(CallbackAwaiter&& other) noexcept
      : start_(std::move(other.start_)) {}

  // NOLINTBEGIN(readability-identifier-naming): the language fixes these names
  bool await_ready() const { return false; }
  bool await_suspend(std::coroutine_handle<> coroutine) {
    start_([this, coroutine](T value, const Undo& = {}) {
      result_.emplace(std::move(value));
      depth_ = CompletionDepth();
      if (one_done_.exchange(true)) coroutine.resume();
    });
    if (!one_done_.exchange(true)) return true;
    if (depth_ != 1) return false;
    // The client is closed, and no other completion encloses this one. The
    // coroutine continues inside it, so that the library can count its retries.
    ContinueCompletion(1, &Resume, coroutine.address());
    return true;
  }
  T await_resume() { return *std::move(result_); }
  // NOLINTEND(readability-identifier-naming)

 private:
  // An exception that left await_suspend would unwind the coroutine twice.
  static void Resume(void* coroutine) noexcept {
#ifdef __cpp_exceptions
    try {
      std::coroutine_handle<>::from_address(coroutine).resume();
    } catch (...) {
      std::fputs("raregistry: a coroutine threw after ~Client\n", stderr);
    }
#else
    std::coroutine_handle<>::from_address(coroutine).resume();
#endif
  }

  Start start_;
  int depth_ = 0;
  std::optional<T> result_;
  std::atomic<bool> one_done_ = false;
};

template <typename T, typename Start>
CallbackAwaiter<T, Start> Async(Start start, Code /*if_canceled*/,
                                Await /*token*/) {
  return CallbackAwaiter<T, Start>(std::move(start));
}

#ifdef RAREGISTRY_ASIO_NAMESPACE
namespace io = RAREGISTRY_ASIO_NAMESPACE;

template <typename F>
void ContinueCompletion(int depth, F function) {
  ContinueCompletion(
      depth, [](void* erased) { (*static_cast<F*>(erased))(); }, &function);
}

// One operation, from its start until its handler runs.
//
// It never clears the cancellation slot. A handler without an executor runs on
// another thread than the loop that emits the signal, so clearing would race.
template <typename T, typename Handler>
class AsioOperation
    : public std::enable_shared_from_this<AsioOperation<T, Handler>> {
 public:
  AsioOperation(Handler handler, Code if_canceled)
      : handler_(std::move(handler)),
        work_(io::get_associated_executor(handler_)),
        if_canceled_(if_canceled) {}

  void set_canceler(Canceler canceler) { canceler_ = std::move(canceler); }

  void Cancel() {
    if (canceled_.exchange(true) || completed_) return;
    if (canceler_) return canceler_();
    Complete(Canceled(), {});
  }

  void Complete(T value, Undo undo) {
    if (completed_.exchange(true)) return;
    const auto work = std::move(work_);
    auto run = [self = this->shared_from_this(), handler = std::move(handler_),
                value = std::move(value), undo = std::move(undo),
                depth = CompletionDepth()]() mutable {
      // In `AsyncNext || timer`, the result is posted, the timer's handler runs
      // first and cancels, and the operator then discards what this one gets.
      const bool unwanted = undo && self->canceled_;
      if (unwanted) undo();
      ContinueCompletion(depth, [&] {
        std::move(handler)(unwanted ? self->Canceled() : std::move(value));
      });
    };
    io::post(work.get_executor(), std::move(run));
  }

 private:
  T Canceled() const {
    return Error{.code = if_canceled_, .message = "The wait was canceled."};
  }

  Handler handler_;
  io::executor_work_guard<io::associated_executor_t<Handler>> work_;
  const Code if_canceled_;
  Canceler canceler_;
  std::atomic<bool> canceled_ = false;
  std::atomic<bool> completed_ = false;
};

template <typename Handler>
inline constexpr bool kIsDetached =
    std::is_same_v<Handler, io::detail::detached_handler>;
template <template <typename...> class Adapter, typename Inner,
          typename... Rest>
inline constexpr bool kIsDetached<Adapter<Inner, Rest...>> = kIsDetached<Inner>;

// A handler without an executor is associated with whichever default is given.
template <typename Handler>
inline constexpr bool kLacksExecutor =
    !kIsDetached<Handler> &&
    !std::is_same_v<io::associated_executor_t<Handler>,
                    io::associated_executor_t<Handler, io::any_io_executor>>;

template <typename T>
struct Initiation {
  template <typename Handler, typename Start>
  void operator()(Handler handler, Start start, Code if_canceled) const {
    if constexpr (kLacksExecutor<Handler>) WarnOfMissingExecutor<Handler>();
    auto slot = io::get_associated_cancellation_slot(handler);
    const auto operation = std::make_shared<AsioOperation<T, Handler>>(
        std::move(handler), if_canceled);
    if (slot.is_connected()) {
      slot.assign(
          [weak = std::weak_ptr(operation)](io::cancellation_type type) {
            if (!(type & io::cancellation_type::terminal)) return;
            if (const auto open = weak.lock()) open->Cancel();
          });
    }
    auto then = [operation](T value, Undo undo = {}) {
      operation->Complete(std::move(value), std::move(undo));
    };
    if constexpr (std::is_void_v<decltype(start(then))>) {
      start(std::move(then));
    } else {
      operation->set_canceler(start(std::move(then)));
    }
  }
};

template <typename T, typename Start, io::completion_token_for<void(T)> Token>
auto Async(Start start, Code if_canceled, Token&& token) {
  return io::async_initiate<Token, void(T)>(Initiation<T>(), token,
                                            std::move(start), if_canceled);
}
#endif

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_INLINE_H_
