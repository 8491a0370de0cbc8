// RoundTimer measures a leader's round trip to one follower: the time from the
// first heartbeat of a round to its response. Responses to appends do not
// count, because they wait for the follower's disk. Safety never depends on it.
#ifndef RAREGISTRY_RAFT_PARTS_ROUND_TIMER_H_
#define RAREGISTRY_RAFT_PARTS_ROUND_TIMER_H_

#include <algorithm>
#include <optional>

#include "raft/base/types.h"

namespace raregistry::raft {

// A leader measures its round trips to all peers at least this often.
inline constexpr Duration kRoundTripInterval = Millis(1'000);

class RoundTimer {
 public:
  // Only one round is timed at once.
  void OnHeartbeat(Round round, Time now) {
    if (round <= asked_) return;
    asked_ = round;
    if (timed_ != Round(0)) return;
    timed_ = round;
    sent_at_ = now;
  }

  // The lower of two samples counts, so one slow response changes nothing.
  void OnReply(Round round, Time now) {
    if (timed_ == Round(0) || round < timed_) return;
    timed_ = Round(0);
    const Duration sample = now - sent_at_;
    estimate_ = estimate_.has_value() ? std::min(last_, sample) : sample;
    last_ = sample;
  }

  // The newest round that a heartbeat has carried to the follower.
  Round asked() const { return asked_; }

  // It grows while a response is overdue, so a frozen follower becomes the
  // slowest. nullopt: there is no sample yet.
  std::optional<Duration> RoundTrip(Time now) const {
    if (!estimate_.has_value() || timed_ == Round(0)) return estimate_;
    return std::max(*estimate_, now - sent_at_);
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(asked_, timed_, sent_at_, last_, estimate_);
  }

 private:
  Round asked_;
  Round timed_;  // 0: no response is awaited
  Time sent_at_;
  Duration last_;
  std::optional<Duration> estimate_;
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_ROUND_TIMER_H_
