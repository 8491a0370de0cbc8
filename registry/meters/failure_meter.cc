#include "registry/meters/failure_meter.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "registry/meters/ranking.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {
namespace {

using Failing = top::FailingRequests;

// Frequent failures have ended after this many seconds without one.
constexpr size_t kRecentSeconds = 10;
// The pauses of a slow client, such as a heartbeat with curl.
constexpr size_t kSlowPauseMin = 6;
constexpr size_t kSlowPauseMax = 20;
constexpr size_t kStreakPauseMax = 25;
// A client retries one refused request for 5 s, which is not sustained.
constexpr size_t kBadSecondsMin = 5;
constexpr size_t kBadSpanSecondsMin = 8;
// Nobody retries a denial. A denied program soon fails at another node, where
// it checks the registry's kind, and both streaks together must fit into 15 s.
constexpr size_t kDeniedSpanSecondsMin = 5;
// Bursts of failures can be a minority of the recent seconds, but not of these.
constexpr size_t kBurstSeconds = 15;
constexpr size_t kChainSecondsMax = 30;
constexpr uint64_t kFailuresByChance = 2;
// A second is bad if one of so many requests fails. A short-lived program sends
// up to three successful writes around the write that it exists for.
constexpr uint64_t kRequestsPerFailureMax = 5;
constexpr size_t kSendersPerCauseMax = 64;
constexpr size_t kRowsPerCauseMax = 5;
constexpr size_t kFailureDetailBytesMax = 256;

bool IsJudgedBySender(FailureCause cause) {
  return cause == Failing::WRITES || cause == Failing::READS ||
         cause == Failing::DENIED;
}

// Otherwise, no number of successes makes frequent failures harmless.
bool IsJudgedByShare(FailureCause cause) {
  return cause == Failing::WRITES || cause == Failing::READS;
}

// Clients retry the other refusals, so rare ones harm nobody.
constexpr FailureCause kFinalLimits[] = {
    Failing::OTHER_LIMIT, Failing::SESSION_QUOTA, Failing::MESSAGES,
    Failing::STORAGE, Failing::TOO_LARGE};

bool HarmsSlowClients(FailureCause cause) {
  return IsJudgedBySender(cause) || std::ranges::count(kFinalLimits, cause) > 0;
}

FailureCause LimitBehind(Error error, std::string_view detail) {
  if (error == Error::kUnavailable) {
    if (detail == kOverloaded) return Failing::OVERLOAD;
    if (detail.starts_with(kTooManyRequests)) return Failing::REQUEST_QUOTA;
    if (detail.starts_with(kTooManyWatches)) return Failing::WATCHES;
  }
  if (error != Error::kNoSpace) return Failing::NONE;
  if (detail.starts_with(kTooManySessions)) return Failing::SESSION_QUOTA;
  if (detail.starts_with(kTooManyMessages)) return Failing::MESSAGES;
  return detail.starts_with(kDiskFull) || detail.starts_with(kDiskOrMemoryFull)
             ? Failing::STORAGE
             : Failing::OTHER_LIMIT;
}

}  // namespace

FailureCause CauseOfFailure(Error error, std::string_view detail,
                            RequestClass request) {
  if (error == Error::kPermissionDenied) return Failing::DENIED;
  if (const FailureCause limit = LimitBehind(error, detail);
      limit != Failing::NONE || request == RequestClass::kCall) {
    return limit;
  }
  const bool writes = request == RequestClass::kWrite;
  const FailureCause failed = writes ? Failing::WRITES : Failing::READS;
  switch (error) {
    case Error::kOk:
    case Error::kAlreadyRegistered:
    case Error::kNotOwner:
    case Error::kConflict:
    case Error::kCompacted:
    case Error::kNotLeader:  // Other conditions cover a missing leader.
      return Failing::NONE;
    case Error::kNotFound:
      return request != RequestClass::kWait &&
                     (detail == "registry" || detail == kTypeNotHosted)
                 ? failed
                 : Failing::NONE;
    case Error::kTooLarge:
      return writes ? Failing::TOO_LARGE : failed;
    default:
      return failed;
  }
}

bool FailureMeter::Second::IsBad() const {
  return failed > 0 && failed * kRequestsPerFailureMax >= requests;
}

FailureMeter::Second FailureMeter::Streak::SumOfLast(size_t count) const {
  Second sum;
  for (size_t i = 1; i <= count; ++i) {
    sum.requests += seconds[i].requests;
    sum.failed += seconds[i].failed;
  }
  return sum;
}

// The share begins with the first bad second, because a failing client pauses
// between its attempts, and could not outnumber its earlier successes.
bool FailureMeter::Streak::FailsOften(bool by_share) const {
  size_t bad = 0;
  size_t newest_bad = 0;
  size_t oldest_bad = 0;
  int recent_excess = 0;  // of bad seconds over good ones
  int burst_excess = 0;
  for (size_t i = 1; i <= kChainSecondsMax && i <= oldest_bad + kRecentSeconds;
       ++i) {
    const Second& second = seconds[i];
    const bool is_bad = by_share ? second.IsBad() : second.failed > 0;
    const int vote = is_bad ? 1 : by_share && second.requests > 0 ? -1 : 0;
    if (i <= kRecentSeconds) recent_excess += vote;
    if (i <= kBurstSeconds) burst_excess += vote;
    if (!is_bad) continue;
    if (bad++ == 0) newest_bad = i;
    oldest_bad = i;
  }
  const size_t span_min = error == Error::kPermissionDenied
                              ? kDeniedSpanSecondsMin
                              : kBadSpanSecondsMin;
  if (std::max(recent_excess, burst_excess) <= 0 || bad < kBadSecondsMin ||
      oldest_bad - newest_bad < span_min) {
    return false;
  }
  Second chain = SumOfLast(oldest_bad);
  chain.failed -= kFailuresByChance;
  return !by_share || chain.IsBad();
}

size_t FailureMeter::Streak::AgeOfSlowFailures() const {
  std::vector<size_t> ages;
  for (size_t i = 1; i < seconds.size() && ages.size() < 3; ++i) {
    if (seconds[i].IsBad()) {
      // One attempt may span two seconds.
      if (ages.empty() || i > ages.back() + 1) ages.push_back(i);
    } else if (seconds[i].requests > 0) {
      return 0;
    }
  }
  if (ages.size() < 3 || ages[2] > age_of_sender) return 0;
  const size_t shorter = std::min(ages[1] - ages[0], ages[2] - ages[1]);
  const size_t longer = std::max(ages[1] - ages[0], ages[2] - ages[1]);
  return shorter >= kSlowPauseMin && longer <= kSlowPauseMax + 1 &&
                 ages[0] <= longer + 3
             ? ages[2]
             : 0;
}

void FailureMeter::OnRequests(const Sender& sender, uint64_t writes,
                              uint64_t reads) {
  for (const auto& [cause, count] :
       {std::pair(Failing::WRITES, writes), std::pair(Failing::READS, reads)}) {
    const auto found = streaks_[cause].find(sender);
    if (found == streaks_[cause].end()) continue;
    found->second.seconds[0].requests += count;
  }
  if (auto& denied = streaks_[Failing::DENIED]; !denied.empty()) {
    const auto found = denied.find({sender.name, sender.account});
    if (found != denied.end()) {
      found->second.seconds[0].requests += writes + reads;
    }
  }
  for (const FailureCause limit : kFinalLimits) {
    for (auto& [first, streak] : streaks_[limit]) {
      if (streak.sender.name == sender.name) {
        streak.seconds[0].requests += writes;
      }
    }
  }
}

void FailureMeter::OnFailure(FailureCause cause, const Sender& sender,
                             Error error, std::string_view detail,
                             uint64_t count) {
  std::map<Sender, Streak>& streaks = streaks_[cause];
  auto found = IsJudgedBySender(cause) ? streaks.find(sender) : streaks.begin();
  if (found == streaks.end()) {
    if (streaks.size() == kSendersPerCauseMax) return;
    found = streaks.try_emplace(sender).first;
    idle_ = false;
  }
  Streak& streak = found->second;
  if (streak.seconds[0].failed == 0 &&
      streak.SumOfLast(kRecentSeconds).failed == 0) {
    streak.age = 0;
  }
  streak.seconds[0].failed += count;
  detail = TruncatedAtCharacter(detail, kFailureDetailBytesMax);
  if (Outvotes(streak.error == error && streak.detail == detail, count,
               &streak.error_votes)) {
    streak.error = error;
    streak.detail = detail;
  }
  if (streak.sender != sender) streak.age_of_sender = 0;
  if (Outvotes(streak.sender == sender, count, &streak.sender_votes)) {
    streak.sender = sender;
  }
}

void FailureMeter::Advance(raft::Time now) {
  const int64_t passed = (now - second_begun_).value() / 1'000'000;
  if (passed <= 0) return;
  second_begun_ = second_begun_ + raft::Millis(1'000 * passed);
  if (std::exchange(idle_, true)) return;
  const int64_t shift = std::min<int64_t>(passed, 1 + kSecondsKept);
  for (std::map<Sender, Streak>& streaks : streaks_) {
    for (auto& [sender, streak] : streaks) {
      auto& seconds = streak.seconds;
      std::rotate(seconds.begin(), seconds.end() - shift, seconds.end());
      std::fill_n(seconds.begin(), shift, Second());
      streak.age += passed;
      streak.age_of_sender += passed;
      // A new error must not need as long to win as the old one has lasted.
      streak.error_votes /= 2;
      streak.sender_votes /= 2;
    }
    // Clients with occasional errors must not keep others out.
    const bool full = streaks.size() == kSendersPerCauseMax;
    std::erase_if(streaks, [full](const auto& entry) {
      return entry.second.SumOfLast(kStreakPauseMax).failed == 0 ||
             (full && !entry.second.SumOfLast(kRecentSeconds).IsBad());
    });
    idle_ = idle_ && streaks.empty();
  }
}

std::vector<top::FailingRequests> FailureMeter::Sustained() const {
  std::vector<top::FailingRequests> rows;
  for (size_t i = 0; i < streaks_.size(); ++i) {
    const auto cause = static_cast<FailureCause>(i);
    std::multimap<float, top::FailingRequests, std::greater<>> worst;
    for (const auto& [sender, streak] : streaks_[i]) {
      const bool often = streak.FailsOften(IsJudgedByShare(cause));
      const size_t span = often ? std::min<uint64_t>(streak.age, kRecentSeconds)
                          : !HarmsSlowClients(cause)
                              ? 0
                              : streak.AgeOfSlowFailures();
      if (span == 0) continue;
      const float rate = static_cast<float>(streak.SumOfLast(span).failed) /
                         static_cast<float>(span);
      auto& row = worst.emplace(rate, top::FailingRequests())->second;
      row.set_cause(cause);
      row.set_per_second(rate);
      row.set_seconds(std::max<uint64_t>(streak.age, span));
      row.set_client(streak.sender.name);
      row.set_account(streak.sender.account);
      if (streak.error != Error::kOk) {
        row.set_error(std::string(ToString(streak.error)));
      }
      row.set_detail(streak.detail);
      if (worst.size() > kRowsPerCauseMax) worst.erase(--worst.end());
    }
    for (auto& [rate, row] : worst) rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace raregistry::registry
