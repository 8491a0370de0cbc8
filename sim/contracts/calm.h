// Calm says whether a fault may have touched a piece of work. It traces no
// causes: a fault anywhere excuses all work that it overlaps, and all work that
// begins soon after it. So does a limit that the cluster has reached.
#ifndef RAREGISTRY_SIM_CONTRACTS_CALM_H_
#define RAREGISTRY_SIM_CONTRACTS_CALM_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "sim/checkers/log/violation.h"
#include "sim/world/durations.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

class Calm {
 public:
  // After a fault, the nodes elect a leader and the clients reconnect. Programs
  // also wait for the leases of their dead peers.
  static constexpr int64_t kClientsSettleUs = 3 * kSecond;
  static constexpr int64_t kProgramsSettleUs = 5 * kSecond;

  struct Options {
    int64_t slack_us = 0;       // for the round trips and syncs of one call
    int64_t elections_us = 0;   // by which a long timeout delays the recovery
    uint64_t quota = 0;         // `requests_per_second`
    int64_t distance_us = 0;    // the round trip between sites
    bool small_queues = false;  // for the nodes' output to clients
  };

  Calm(const Scheduler* scheduler, const Options& options)
      : scheduler_(scheduler), options_(options) {}

  // From now on, every fault is reported to Disturb.
  void Begin() { begun_ = true; }
  bool begun() const { return begun_; }
  void Disturb() { Disturb(now()); }
  void Disturb(Instant until) { last_ = std::max(last_, {until}); }
  // A node closes a connection whose responses exceed its limit.
  void OnLinkClosed() {
    if (options_.small_queues) {
      Disturb();
    }
  }
  // The requests of all accounts count together, in two adjacent seconds.
  void OnRequest() {
    const int64_t second = now().value() / kSecond;
    if (second != second_) {
      earlier_requests_ = second == second_ + 1 ? requests_ : 0;
      requests_ = 0;
      second_ = second;
    }
    if (options_.quota > 0 &&
        ++requests_ + earlier_requests_ > options_.quota) {
      Disturb();
    }
  }

  bool Covers(Instant since, int64_t settle_us) const {
    return begun_ &&
           (!last_ || since - *last_ >= settle_us + options_.slack_us +
                                            options_.elections_us);
  }
  // A call with a shorter timeout may fail.
  int64_t least_timeout_us() const { return kSecond / 2 + options_.slack_us; }
  int64_t slack_us() const { return options_.slack_us; }
  int64_t longest_wait_us() const { return kSecond + options_.slack_us; }
  int64_t distance_us() const { return options_.distance_us; }
  Instant now() const { return scheduler_->now(); }

 private:
  const Scheduler* const scheduler_;
  const Options options_;
  bool begun_ = false;
  std::optional<Instant> last_;
  int64_t second_ = 0;
  uint64_t requests_ = 0;
  uint64_t earlier_requests_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_CALM_H_
