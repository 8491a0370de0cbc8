// Internal: adapts a function that takes a callback to co_await and to Asio.
// Include <raregistry/async.h> instead of this file.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_INLINE_H_

#include <raregistry/client.h>

#include <atomic>
#include <coroutine>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#if defined(RAREGISTRY_BOOST_ASIO)
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#define RAREGISTRY_ASIO_NAMESPACE ::boost::asio
#elif defined(RAREGISTRY_ASIO)
#include <asio/associated_cancellation_slot.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#define RAREGISTRY_ASIO_NAMESPACE ::asio
#endif

namespace raregistry {
inline namespace v1 {

// The default completion token, for a plain co_await.
struct Await {};

namespace internal {

// Cancels a NextThen, whose Subscription may have been destroyed meanwhile.
struct NextCanceler {
  template <typename Response>
  explicit NextCanceler(const v1::Subscription<Response>& of)
      : subscription(of.subscription_) {}
  void operator()() const {
    if (const auto open = subscription.lock()) CancelNext(open.get());
  }
  std::weak_ptr<Subscription> subscription;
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
    start_([this, coroutine](T value) {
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
  static void Resume(void* coroutine) {
    std::coroutine_handle<>::from_address(coroutine).resume();
  }

  Start start_;
  int depth_ = 0;
  std::optional<T> result_;
  std::atomic<bool> one_done_ = false;
};

template <typename T, typename Start, typename Cancel>
CallbackAwaiter<T, Start> Async(Start start, Cancel /*if_canceled*/,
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

// The first of the result and the cancellation completes the operation.
template <typename T, typename Handler>
class PendingHandler {
 public:
  explicit PendingHandler(Handler handler)
      : handler_(std::move(handler)),
        work_(io::get_associated_executor(handler_)) {}

  void Complete(T value) {
    if (completed_.exchange(true)) return;
    const auto work = std::move(work_);
    io::post(work.get_executor(), [handler = std::move(handler_),
                                   value = std::move(value),
                                   depth = CompletionDepth()]() mutable {
      io::get_associated_cancellation_slot(handler).clear();
      ContinueCompletion(depth, [&] { std::move(handler)(std::move(value)); });
    });
  }

 private:
  Handler handler_;
  io::executor_work_guard<io::associated_executor_t<Handler>> work_;
  std::atomic<bool> completed_ = false;
};

template <typename T>
struct Initiation {
  // `if_canceled` is the code to report, or a function that ends the operation.
  template <typename Handler, typename Start, typename Cancel>
  void operator()(Handler handler, Start start, Cancel if_canceled) const {
    auto slot = io::get_associated_cancellation_slot(handler);
    const auto pending =
        std::make_shared<PendingHandler<T, Handler>>(std::move(handler));
    if (slot.is_connected()) {
      slot.assign([weak = std::weak_ptr(pending),
                   if_canceled](io::cancellation_type type) {
        const auto open = weak.lock();
        if (open == nullptr || !(type & io::cancellation_type::terminal)) {
          return;
        }
        if constexpr (std::is_same_v<Cancel, Code>) {
          open->Complete(
              Error{.code = if_canceled, .message = "The wait was canceled."});
        } else {
          if_canceled();
        }
      });
    }
    start([pending](T value) { pending->Complete(std::move(value)); });
  }
};

template <typename T, typename Start, typename Cancel,
          io::completion_token_for<void(T)> Token>
auto Async(Start start, Cancel if_canceled, Token&& token) {
  return io::async_initiate<Token, void(T)>(Initiation<T>(), token,
                                            std::move(start), if_canceled);
}
#endif

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_INLINE_H_
