// WriteTimes records when the clients of a run learn that a write has
// succeeded, and finds the longest time in which none did.
#ifndef RAREGISTRY_SIM_CLUSTER_WRITE_TIMES_H_
#define RAREGISTRY_SIM_CLUSTER_WRITE_TIMES_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "registry/protocol/protocol.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

struct WriteGap {
  int64_t from_us = 0;
  int64_t length_us = 0;
  bool at_least = false;  // No client tried just before it, or just after it.
  bool operator==(const WriteGap&) const = default;
};

class WriteTimes {
 public:
  // `response` is a variant that may hold a CommandReply.
  template <typename Response>
  void OnResponse(Instant at, const Response& response) {
    const auto* reply = std::get_if<registry::CommandReply>(&response);
    if (reply == nullptr || IsFailure(reply->error)) return;
    decided_us_.push_back(at.value());
    if (reply->error == registry::Error::kOk) times_us_.push_back(at.value());
  }

  // A client has waited for a write or a read. A prompt read or refusal, such
  // as `already_registered`, is no sign that a write would have failed.
  void OnWaited(Instant from, Instant to, registry::Error result,
                bool write = true) {
    if ((write && result == registry::Error::kOk) || IsFailure(result) ||
        to - from > kPauseMaxUs) {
      waits_.emplace_back(from.value(), to.value());
    }
  }

  // These two serve a client that repeats a write until the cluster decides it.
  using ClientLife = std::pair<Process, uint64_t>;
  void OnSent(Instant at, ClientLife client) {
    // The wait so far counts even if the client dies before its end.
    const auto [since, first] = since_.emplace(client, at);
    if (!first) waits_.emplace_back(since->second.value(), at.value());
  }
  template <typename Response>
  void OnResponse(Instant at, const Response& response, ClientLife client) {
    OnResponse(at, response);
    const auto* reply = std::get_if<registry::CommandReply>(&response);
    if (reply == nullptr) return;
    if (auto sent = since_.extract(client)) {
      OnWaited(sent.mapped(), at, reply->error);
    }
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
  bool HasWriteBefore(int64_t us) const {
    return !times_us_.empty() && times_us_.front() < us;
  }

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

  // Returns the longest time in which the cluster decided no write, although
  // some client kept trying. The rest of a gap says nothing about the cluster.
  WriteGap LongestOutage() const {
    WriteGap longest;
    const auto consider = [&](const WriteGap& gap) {
      if (gap.length_us > longest.length_us) longest = gap;
    };
    for (const auto& [begin_us, end_us] : TimesOfTrying()) {
      auto next =
          std::ranges::upper_bound(decided_us_, std::max(begin_us, from_us_));
      for (;; ++next) {
        const int64_t last_us = next == decided_us_.begin()
                                    ? from_us_
                                    : std::max(next[-1], from_us_);
        const int64_t next_us = next == decided_us_.end() ? INT64_MAX : *next;
        if (last_us >= std::min(end_us, until_us_)) break;
        const int64_t from_us =
            begin_us - last_us <= kPauseMaxUs ? last_us : begin_us;
        const int64_t to_us =
            next_us - end_us <= kPauseMaxUs ? next_us : end_us;
        const bool part = from_us != last_us || to_us != next_us;
        if (!part || to_us - from_us > kPauseMaxUs) {
          consider({from_us, to_us - from_us, part});
        }
        if (next == decided_us_.end()) break;
      }
    }
    return longest;
  }

 private:
  // Clients that pause for longer than this do not count as still trying.
  static constexpr int64_t kPauseMaxUs = 250'000;

  static bool IsFailure(registry::Error result) {
    using enum registry::Error;
    return result == kUnavailable || result == kOutcomeUnknown ||
           result == kNoSpace || result == kNotLeader;
  }

  using Interval = std::pair<int64_t, int64_t>;

  // Joins the waits that overlap, or that only a short pause separates.
  std::vector<Interval> TimesOfTrying() const {
    std::vector<Interval> waits = waits_;
    std::ranges::sort(waits);
    std::vector<Interval> joined;
    for (const Interval& wait : waits) {
      if (joined.empty() || wait.first - joined.back().second > kPauseMaxUs) {
        joined.push_back(wait);
      }
      joined.back().second = std::max(joined.back().second, wait.second);
    }
    return joined;
  }

  std::vector<Interval> waits_;
  std::map<ClientLife, Instant> since_;
  std::vector<int64_t> times_us_;
  std::vector<int64_t> decided_us_;  // also of writes that were refused
  int64_t from_us_ = 0;
  int64_t until_us_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_WRITE_TIMES_H_
