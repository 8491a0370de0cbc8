// Subscribers for the benchmark. A room's state is the time of its last write.
#include <raregistry/actors.h>

#include <cmath>
#include <condition_variable>
#include <cstdlib>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {
namespace {

class RoomSubscribers {
 public:
  // Replaces the subscriptions, and waits for their first responses.
  Figures Watch() {
    const auto rooms = NextArgument<size_t>();
    const auto count = NextArgument<size_t>();
    subscriptions_.clear();
    std::unique_lock lock(mutex_);
    unserved_ = count;
    lock.unlock();
    for (size_t i = 0; i < count; ++i) {
      subscriptions_.push_back(rooms_.Watch(
          RoomKey(i % rooms), "history", "",
          [this, last = -1.0](const Result<std::string>& stamp) mutable {
            OnResult(stamp, &last);
          }));
    }
    lock.lock();
    served_.wait(lock, [this] { return unserved_ == 0; });
    return {};
  }

  // Counts the results since the last call by their delays in milliseconds.
  // If the argument is 1, writes follow each other without a pause from now on.
  Figures Delays() {
    const std::lock_guard lock(mutex_);
    skipping_ = NextArgument<bool>();
    Figures figures;
    for (const auto& [ms, count] : std::exchange(delays_, {})) {
      figures[std::to_string(ms)] = count;
    }
    return figures;
  }

 private:
  // The skipped writes are seen only now too, so the middle one counts.
  void OnResult(const Result<std::string>& stamp, double* last) {
    if (!stamp && stamp.error().code != Code::kWaiting) {
      ExitWithFailure(stamp.error().message);
    }
    if (!stamp) return;
    const double written = std::atof(stamp->c_str());
    const double before = std::exchange(*last, written);
    const std::lock_guard lock(mutex_);
    if (before >= 0) {
      const double since = skipping_ ? (before + written) / 2 : written;
      ++delays_[std::lround(1'000 * (MonotonicSeconds() - since))];
    } else if (--unserved_ == 0) {
      served_.notify_one();
    }
  }

  std::mutex mutex_;
  std::condition_variable served_;
  size_t unserved_ = 0;
  bool skipping_ = false;
  std::map<int64_t, double> delays_;
  Client cluster_;
  Actors rooms_{cluster_, kRoomType};
  std::vector<Subscription<std::string>> subscriptions_;
};

}  // namespace

void RunSubscribers() {
  RoomSubscribers subscribers;
  ServeCommands({{"watch", [&] { return subscribers.Watch(); }},
                 {"delays", [&] { return subscribers.Delays(); }}});
}

}  // namespace raregistry::tools
