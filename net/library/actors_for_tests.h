// Helpers that the tests of actors and records share.
#ifndef RAREGISTRY_NET_LIBRARY_ACTORS_FOR_TESTS_H_
#define RAREGISTRY_NET_LIBRARY_ACTORS_FOR_TESTS_H_

#include <raregistry/actors.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "gtest/gtest.h"

namespace raregistry {

// Each test has its own cluster. The timeout is never meant to expire.
inline Options InMemory() {
  const auto* test = testing::UnitTest::GetInstance()->current_test_info();
  return {.endpoints = std::string("memory:") + test->name(),
          .timeout = std::chrono::seconds(20),
          .actor_lease = std::chrono::seconds(10)};
}

inline std::string TextOf(const Result<std::string>& result) {
  return result ? *result : "error: " + result.error().message;
}

inline testing::AssertionResult Has(const Error& error, Code code,
                                    const std::string& part = "") {
  if (error.code == code && error.message.find(part) != std::string::npos) {
    return testing::AssertionSuccess();
  }
  return testing::AssertionFailure()
         << "code " << static_cast<int>(error.code) << ": " << error;
}

inline void PollUntil(const std::function<bool()>& done) {
  while (!done()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

// An actor whose state is the concatenation of its "add" requests.
template <bool kDurable = true>
ActorType<std::string, kDurable> Notes() {
  return ActorType<std::string, kDurable>()
      .Write("add", [](auto& notes, auto& text) { return notes += text; })
      .Read("get", [](auto& notes, auto&) { return notes; });
}

// Passes values from the library's threads to the test.
template <typename T>
class Channel {
 public:
  void Put(T value) {
    const std::lock_guard lock(mutex_);
    values_.push_back(std::move(value));
    changed_.notify_one();
  }
  std::function<void(T)> Sink() {
    return [this](T value) { Put(std::move(value)); };
  }
  T Take() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !values_.empty(); });
    T value = std::move(values_.front());
    values_.pop_front();
    return value;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<T> values_;
};
using Responses = Channel<Result<std::string>>;

}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_ACTORS_FOR_TESTS_H_
