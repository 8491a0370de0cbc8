// A closed-loop load for the benchmark.
#include <raregistry/actors.h>

#include <atomic>
#include <condition_variable>
#include <mutex>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {
namespace {

class RoomLoad {
 public:
  // Calls the rooms in turn, until the time is up and each has been called.
  Figures Run() {
    method_ = NextArgument<std::string>();
    request_ = NextArgument<std::string>();
    room_count_ = NextArgument<size_t>();
    const auto in_flight = NextArgument<size_t>();
    if (room_count_ == 0) ExitWithFailure("a load needs at least one room");
    const double start = MonotonicSeconds();
    end_ = start + NextArgument<double>();
    next_ = 0;
    running_ = in_flight;
    for (size_t i = 0; i < in_flight; ++i) CallNext();
    std::unique_lock lock(mutex_);
    stopped_.wait(lock, [this] { return running_ == 0; });
    return {{"calls", next_ - in_flight},
            {"seconds", MonotonicSeconds() - start}};
  }

 private:
  void CallNext() {
    const size_t number = next_++;
    if (number >= room_count_ && MonotonicSeconds() >= end_) {
      const std::lock_guard lock(mutex_);
      if (--running_ == 0) stopped_.notify_one();
      return;
    }
    const auto then = [this](const Result<std::string>& response) {
      if (!response) ExitWithFailure(response.error().message);
      CallNext();
    };
    rooms_.CallThen(RoomKey(number % room_count_), method_, request_, then);
  }

  std::string method_;
  std::string request_;
  size_t room_count_ = 0;
  double end_ = 0;
  std::atomic<size_t> next_ = 0;
  std::mutex mutex_;
  std::condition_variable stopped_;
  size_t running_ = 0;
  Client cluster_{{.timeout = kLongTimeout}};
  Actors rooms_{cluster_, kRoomType};
};

}  // namespace

void RunRoomLoad() {
  RoomLoad load;
  ServeCommands({{"run", [&] { return load.Run(); }}});
}

}  // namespace raregistry::tools
