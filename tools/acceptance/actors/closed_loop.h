// Loads that keep one request, or a number of requests, in flight.
#ifndef RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_CLOSED_LOOP_H_
#define RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_CLOSED_LOOP_H_

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {

// Reads the argument SECONDS, and makes one blocking call after the other.
Figures TimeCalls(const auto& call) {
  std::vector<double> times;
  double start = MonotonicSeconds();
  const double end = start + NextArgument<double>();
  while (times.empty() || start < end) {
    const auto& result = call();
    if (!result) ExitWithFailure(result.error().message);
    start += times.emplace_back(MonotonicSeconds() - start);
  }
  std::ranges::sort(times);
  return {{"p50_us", 1e6 * times[times.size() / 2]}};
}

class ClosedLoop {
 public:
  // Reads the arguments KEYS, IN_FLIGHT and SECONDS. Passes the keys' numbers
  // to `start` in turn, until the time is up and each has been used.
  Figures Run(std::function<void(size_t)> start) {
    start_ = std::move(start);
    keys_ = NextArgument<size_t>();
    const auto in_flight = NextArgument<size_t>();
    if (keys_ == 0) ExitWithFailure("a load needs at least one key");
    const double begin = MonotonicSeconds();
    end_ = begin + NextArgument<double>();
    next_ = 0;
    running_ = in_flight;
    for (size_t i = 0; i < in_flight; ++i) StartNext();
    std::unique_lock lock(mutex_);
    stopped_.wait(lock, [this] { return running_ == 0; });
    return {{"calls", next_ - in_flight},
            {"seconds", MonotonicSeconds() - begin}};
  }

  // Each request's callback calls this function.
  void Done(const auto& result) {
    if (!result) ExitWithFailure(result.error().message);
    StartNext();
  }

 private:
  void StartNext() {
    const size_t number = next_++;
    if (number < keys_ || MonotonicSeconds() < end_) {
      return start_(number % keys_);
    }
    const std::lock_guard lock(mutex_);
    if (--running_ == 0) stopped_.notify_one();
  }

  std::function<void(size_t)> start_;
  size_t keys_ = 0;
  double end_ = 0;
  std::atomic<size_t> next_ = 0;
  std::mutex mutex_;
  std::condition_variable stopped_;
  size_t running_ = 0;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_CLOSED_LOOP_H_
