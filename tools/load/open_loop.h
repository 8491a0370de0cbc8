// OpenLoop is the schedule of `loadgen --rate` for one phase: the warm-up or
// the measurement. It decides when requests start, and which requests count.
#ifndef RAREGISTRY_TOOLS_LOAD_OPEN_LOOP_H_
#define RAREGISTRY_TOOLS_LOAD_OPEN_LOOP_H_

#include <algorithm>
#include <cstdint>

#include "raft/base/types.h"

namespace raregistry::tools {

class OpenLoop {
 public:
  // `rate` is per second, and positive.
  OpenLoop(uint64_t rate, raft::Time begin, uint64_t limit = UINT64_MAX)
      : rate_(rate), begin_(begin), limit_(limit) {}

  // Drops the unsent requests that are scheduled at or after `end`.
  void EndAt(raft::Time end) {
    const auto micros =
        static_cast<uint64_t>((std::max(end, begin_) - begin_).value());
    const uint64_t before = micros / kSecond * rate_ +
                            (micros % kSecond * rate_ + kSecond - 1) / kSecond;
    limit_ = std::clamp(before, sent_, limit_);
  }

  // The scheduled start of the next request, or Never() after the last request.
  raft::Time due() const {
    return unsent() > 0 ? StartOf(sent_) : raft::Time::Never();
  }
  void OnSent() { ++sent_; }
  // Returns false for a request of an earlier phase, which must not count.
  bool OnResponse(raft::Time scheduled) {
    if (scheduled < begin_) return false;
    ++finished_;
    return true;
  }

  uint64_t unsent() const { return limit_ - sent_; }
  uint64_t in_flight() const { return sent_ - finished_; }
  // The divisor of the throughput. It includes the interval after the last
  // request, so that the throughput cannot exceed the rate.
  raft::Duration Elapsed(raft::Time now) const {
    return std::max(now, StartOf(sent_)) - begin_;
  }

 private:
  static constexpr uint64_t kSecond = 1'000'000;

  raft::Time StartOf(uint64_t request) const {
    return begin_ +
           raft::Duration(static_cast<int64_t>(request * kSecond / rate_));
  }

  uint64_t rate_;
  raft::Time begin_;
  uint64_t limit_;
  uint64_t sent_ = 0;
  uint64_t finished_ = 0;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_LOAD_OPEN_LOOP_H_
