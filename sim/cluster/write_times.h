// WriteTimes records when the clients of a run learn that a write has
// succeeded, and finds the longest time in which none did.
#ifndef RAREGISTRY_SIM_CLUSTER_WRITE_TIMES_H_
#define RAREGISTRY_SIM_CLUSTER_WRITE_TIMES_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "registry/protocol/protocol.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

struct WriteGap {
  int64_t from_us = 0;
  int64_t length_us = 0;
  bool operator==(const WriteGap&) const = default;
};

class WriteTimes {
 public:
  // `response` is a variant that may hold a CommandReply.
  template <typename Response>
  void OnResponse(Instant at, const Response& response) {
    const auto* reply = std::get_if<registry::CommandReply>(&response);
    if (reply != nullptr && reply->error == registry::Error::kOk) {
      times_us_.push_back(at.value());
    }
  }

  // A client has waited for a write from `from` until `to`, with any result.
  void OnWaited(Instant from, Instant to) {
    waits_.push_back({from.value(), to - from});
  }

  // Sets the period that Longest covers by default. It begins with the first
  // write, so that the start of the cluster does not count as an outage, unless
  // a fault comes earlier. It ends when the clients stop writing.
  void SetPeriod(int64_t first_fault_us, int64_t end_us) {
    from_us_ =
        times_us_.empty() ? 0 : std::min(times_us_.front(), first_fault_us);
    until_us_ = end_us;
  }

  int64_t from_us() const { return from_us_; }
  int64_t until_us() const { return until_us_; }

  // Only the part of a gap that lies in the window counts.
  WriteGap Longest(std::optional<int64_t> from_us = {},
                   std::optional<int64_t> until_us = {}) const {
    const int64_t end_us = until_us.value_or(until_us_);
    int64_t last_us = from_us.value_or(from_us_);
    WriteGap longest{last_us, 0};
    const auto reach = [&](int64_t us) {
      if (us - last_us > longest.length_us) longest = {last_us, us - last_us};
      last_us = std::max(last_us, us);
    };
    for (const int64_t us : times_us_) reach(std::min(us, end_us));
    reach(end_us);
    return longest;
  }

  // Returns Longest() if some client kept trying to write during that time.
  // Otherwise the gap says nothing about the cluster, and the result is empty.
  WriteGap LongestOutage() const {
    const WriteGap gap = Longest();
    const int64_t end_us = gap.from_us + gap.length_us;
    std::vector<WriteGap> waits = waits_;
    std::ranges::sort(waits, {}, &WriteGap::from_us);
    int64_t tried_until_us = gap.from_us;
    bool tried = false;
    for (const auto& [from_us, length_us] : waits) {
      if (from_us > std::min(end_us, tried_until_us + kPauseMaxUs)) break;
      tried |= from_us + length_us > gap.from_us;
      tried_until_us = std::max(tried_until_us, from_us + length_us);
    }
    return tried && tried_until_us + kPauseMaxUs >= end_us ? gap : WriteGap();
  }

 private:
  // Clients that pause for longer than this do not count as still trying.
  static constexpr int64_t kPauseMaxUs = 250'000;

  std::vector<WriteGap> waits_;
  std::vector<int64_t> times_us_;
  int64_t from_us_ = 0;
  int64_t until_us_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_WRITE_TIMES_H_
