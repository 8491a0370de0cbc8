// Starts, cancels, retries and destroys every kind of handle in random order:
// from the test's thread, from callbacks, during an outage and during ~Client.
// The seed (--gtest_random_seed) fixes the draws, but not the thread schedule.
#define RAREGISTRY_ASIO
#include <raregistry/async.h>

#include <array>
#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/server_for_tests.h"

namespace raregistry {
namespace {

// What the callbacks of one owner are doing.
struct Activity {
  std::atomic<int> running = 0;
  std::atomic<bool> forbidden = false;  // CancelAndWait has returned true
};

// Uses one of its handles.
struct HandleOwner {
  void CancelAndWait() {
    if (subscription.CancelAndWait() && held.CancelAndWait() &&
        host.CancelAndWait() && (!view || view->CancelAndWait())) {
      activity->forbidden = true;
      EXPECT_EQ(activity->running, 0);
      EXPECT_FALSE(token.stop_possible() && !token.stop_requested());
    }
  }

  const std::shared_ptr<Activity> activity = std::make_shared<Activity>();
  Subscription<std::string> subscription;
  Held held;
  std::stop_token token;  // of `held`, or empty
  ActorHost host;
  std::optional<View> view;
};

class RandomProgram {
 public:
  RandomProgram(const std::string& endpoint, unsigned seed)
      : random_(seed),
        client_(Options{.endpoints = endpoint,
                        .lease = std::chrono::seconds(1),
                        .timeout = std::chrono::milliseconds(100),
                        .report = [this](const Error&) { MaybeStep(); },
                        .max_server_threads = seed % 3}) {}

  void Run(int steps) {
    for (int i = 0; i < steps; ++i) {
      nested_steps_ = 20;
      Step();
      Pause();
    }
  }

  void AwaitCluster() {
    PollUntil([this] {
      return !!actors_.Call("a", "get", "", std::chrono::seconds(5));
    });
  }

  void CloseAndCheck() {
    nested_steps_ = 200;
    client_.reset();
    Run(30);
    nested_steps_ = 0;
    work_.reset();
    thread_.join();  // An Asio operation that never completes hangs here.
    EXPECT_FALSE(completions_.empty());
    for (const auto& count : completions_) EXPECT_EQ(count, 1);
    for (const auto& count : monitors_) EXPECT_LE(count, 1);
    EXPECT_EQ(instances_, 0);
  }

 private:
  using Owner = std::shared_ptr<HandleOwner>;
  using Then = std::function<void(Error)>;
  using Counts = std::deque<std::atomic<int>>;

  size_t Draw(size_t bound) {
    const std::lock_guard lock(mutex_);
    return random_() % bound;
  }
  std::string Key() { return {static_cast<char>('a' + Draw(3))}; }
  void Pause() {
    std::this_thread::sleep_for(std::chrono::microseconds(Draw(1'000)));
  }
  std::atomic<int>* NewCount(Counts* counts) {
    const std::lock_guard lock(mutex_);
    return &counts->emplace_back(0);
  }
  Owner AnyOwner() {
    const std::lock_guard lock(mutex_);
    const Owner& owner = owners_[random_() % owners_.size()];
    return owner != nullptr ? owner : std::make_shared<HandleOwner>();
  }
  // The previous owner is destroyed outside the lock.
  void Replace(Owner owner) {
    const std::lock_guard lock(mutex_);
    owners_[random_() % owners_.size()].swap(owner);
  }
  static auto WithResult(Then then) {
    return
        [then = std::move(then)](const auto& result) { then(result.error()); };
  }

  void MaybeStep() {
    if (Draw(2) == 0 && --nested_steps_ >= 0) Step();
  }

  void Step() {
    const size_t kind = Draw(12);
    if (kind < 3) return Replace(NewOwner());
    if (kind < 4) return Replace(nullptr);
    if (kind < 5) return AnyOwner()->CancelAndWait();
    if (kind < 10) return Start(Draw(7), Key(), Draw(8) == 0);
    if (kind < 11) return asio::post(loop_, [this] { StartOnLoop(); });
    names_.Monitor({.key = Key(), .token = AnyOwner()->held.token() + Draw(2)},
                   [this, count = NewCount(&monitors_)](const Change&) {
                     ++*count;
                     MaybeStep();
                   });
  }

  Owner NewOwner() {
    auto owner = std::make_shared<HandleOwner>();
    const auto run = [this, activity = owner->activity](const auto&...) {
      ++activity->running;
      Pause();
      MaybeStep();
      EXPECT_FALSE(activity->forbidden);
      --activity->running;
      return std::string();
    };
    const auto start = [this, run](const auto&...) {
      ++instances_;
      run();
    };
    const auto stop = [this, run](const auto&...) {
      run();
      --instances_;
    };
    switch (Draw(7)) {
      case 0:
        owner->subscription = actors_.Watch(Key(), "get", "", run);
        break;
      case 1:
        owner->subscription = actors_.Watch(Key(), "get");
        owner->subscription.NextThen(WithResult(Once(run)));
        break;
      case 2:
        owner->view = names_.Watch("", run);
        break;
      case 3:
      case 4:
        owner->held =
            Draw(2) == 0 ? names_.BeginLock(Key()) : names_.BeginHold(Key());
        owner->held.WaitThen(Once(run));
        if (Draw(2) == 0) owner->held.LostThen(Once(run));
        if (Draw(2) == 0) owner->token = owner->held.stop_token();
        break;
      case 5:
        owner->held = names_.Standby(
            Key(),
            ServerSpec{.server = run, .on_start = start, .on_stop = stop});
        break;
      default:
        owner->host = guests_.Host(Notes().OnStart(start).OnStop(stop));
        guests_.CallThen(Key(), "get", "", WithResult(Once([](auto&&) {})));
    }
    return owner;
  }

  Then Once(Then then) {
    return
        [count = NewCount(&completions_), then = std::move(then)](Error error) {
          ++*count;
          then(std::move(error));
        };
  }

  // A stubborn operation retries without a limit, and ignores client_closed.
  void Start(size_t kind, const std::string& key, bool stubborn) {
    const Then then = Once([=, this](const Error& error) {
      MaybeStep();
      if (error.code != Code::kUnavailable) return;
      if (stubborn || (!names_.client_closed() && Draw(2) == 0)) {
        Start(kind, key, stubborn);
      }
    });
    if (kind == 0) actors_.CallThen(key, "add", "x", WithResult(then));
    if (kind == 1) actors_.SendThen(key, "add", "y", then);
    if (kind == 2) names_.CallThen(key, "", WithResult(then));
    if (kind == 3) names_.LookupThen(key, WithResult(then));
    if (kind == 4) AnyOwner()->subscription.NextThen(WithResult(then));
    if (kind == 5) AnyOwner()->held.WaitThen(then);
    if (kind == 6) AnyOwner()->held.LostThen(then);
  }

  // Starts four Asio operations, and cancels three of the latest six.
  void StartOnLoop() {
    const auto token = [this](auto handler) {
      return asio::bind_cancellation_slot(
          signals_.emplace_back().slot(),
          asio::bind_executor(loop_, std::move(handler)));
    };
    const Then then = [this](const Error&) {
      EXPECT_TRUE(loop_.get_executor().running_in_this_thread());
      MaybeStep();
    };
    using Receiver = std::function<void(Result<std::string>)>;
    Timeout timeout;
    if (Draw(2) == 0) timeout = std::chrono::milliseconds(Draw(5));
    const Owner owner = AnyOwner();
    AsyncNextWithin(timeout, owner->subscription,
                    token(Receiver(WithResult(Once(then)))));
    AsyncWaitWithin(timeout, owner->held, token(Once(then)));
    AsyncLostWithin(timeout, owner->held, token(Once(then)));
    AsyncCallWithin(timeout, actors_, Key(), "add", "z",
                    token(Receiver(WithResult(Once(then)))));
    for (int i = 0; i < 3; ++i) {
      Pause();
      signals_[signals_.size() - 1 - Draw(6) % signals_.size()].emit(
          asio::cancellation_type::terminal);
    }
  }

  std::mutex mutex_;
  std::mt19937 random_;
  Counts completions_;
  Counts monitors_;
  std::atomic<int> instances_ = 0;     // of servers and actors
  std::atomic<int> nested_steps_ = 0;  // that callbacks may still take
  std::deque<asio::cancellation_signal> signals_;  // used on the loop
  asio::io_context loop_;
  asio::executor_work_guard<asio::io_context::executor_type> work_{
      loop_.get_executor()};
  std::thread thread_{[this] { loop_.run(); }};
  std::optional<Client> client_;
  const Actors actors_{*client_, "notes"};
  const Actors guests_{*client_, "guests"};
  const UniqueRegistry names_ = client_->Unique("names");
  const ActorHost host_ = actors_.Host(Notes());
  std::array<Owner, 8> owners_;
};

TEST(HandlesPropertyTest, EachCompletionRunsOnceAndNoneAfterCancelAndWait) {
  const auto first = static_cast<unsigned>(GTEST_FLAG_GET(random_seed));
  for (unsigned seed = first; seed < first + 4; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ServerForTests server;
    RandomProgram program(server.endpoint(), seed);
    program.AwaitCluster();
    program.Run(300);
    server.Stop();
    program.Run(100);
    if (seed % 2 == 0) {
      server.Start();
      program.AwaitCluster();
      program.Run(100);
    }
    program.CloseAndCheck();
  }
}

}  // namespace
}  // namespace raregistry
