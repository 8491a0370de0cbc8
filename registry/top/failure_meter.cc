#include "registry/top/failure_meter.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "registry/protocol/protocol.h"

namespace raregistry::registry {
namespace {

using Failing = top::FailingRequests;

// A streak ends after this many seconds without a failure.
constexpr size_t kRecentSeconds = 10;
// A client retries one refused request for 5 s, which is not sustained.
constexpr size_t kBadSecondsMin = 5;
constexpr size_t kBadSpanSecondsMin = 8;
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

// One step of a majority vote. Returns whether the challenger takes over.
bool WinsVote(bool same, uint64_t count, uint64_t* votes) {
  if (!same && count > *votes) {
    *votes = count - *votes;
    return true;
  }
  *votes = same ? *votes + count : *votes - count;
  return false;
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
    case Error::kTooLarge:  // A reader goes on in pages.
      return writes ? Failing::TOO_LARGE : failed;
    default:
      return failed;
  }
}

uint64_t FailureMeter::Streak::RecentFailures() const {
  uint64_t failed = 0;
  for (size_t i = 1; i <= kRecentSeconds; ++i) failed += seconds[i].failed;
  return failed;
}

// Each second is judged alone, because a failing client pauses between its
// attempts, and would need minutes to outnumber its earlier successes.
bool FailureMeter::Streak::IsSustained() const {
  size_t bad = 0;
  size_t newest_bad = 0;
  size_t oldest_bad = 0;
  int recent_excess = 0;  // of bad seconds over good ones
  for (size_t i = 1; i < seconds.size(); ++i) {
    const auto [requests, failed] = seconds[i];
    if (requests == 0 && failed == 0) continue;
    const bool is_bad = failed * kRequestsPerFailureMax >= requests;
    if (i <= kRecentSeconds) recent_excess += is_bad ? 1 : -1;
    if (!is_bad) continue;
    if (bad++ == 0) newest_bad = i;
    oldest_bad = i;
  }
  return recent_excess > 0 && bad >= kBadSecondsMin &&
         oldest_bad - newest_bad >= kBadSpanSecondsMin;
}

void FailureMeter::OnRequests(const Sender& sender, uint64_t writes,
                              uint64_t reads) {
  for (const auto& [cause, count] :
       {std::pair(Failing::WRITES, writes), std::pair(Failing::READS, reads)}) {
    const auto found = streaks_[cause].find(sender);
    if (found == streaks_[cause].end()) continue;
    found->second.seconds[0].requests += count;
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
  streak.seconds[0].failed += count;
  detail = TruncatedAtCharacter(detail, kFailureDetailBytesMax);
  if (WinsVote(streak.error == error && streak.detail == detail, count,
               &streak.error_votes)) {
    streak.error = error;
    streak.detail = detail;
  }
  if (WinsVote(streak.sender == sender, count, &streak.sender_votes)) {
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
      // A new error must not need as long to win as the old one has lasted.
      streak.error_votes /= 2;
      streak.sender_votes /= 2;
    }
    std::erase_if(streaks, [](const auto& entry) {
      return entry.second.RecentFailures() == 0;
    });
    idle_ = idle_ && streaks.empty();
  }
}

std::vector<top::FailingRequests> FailureMeter::Sustained() const {
  std::vector<top::FailingRequests> rows;
  for (size_t cause = 0; cause < streaks_.size(); ++cause) {
    std::multimap<uint64_t, const Streak*, std::greater<>> worst;
    for (const auto& [sender, streak] : streaks_[cause]) {
      if (!streak.IsSustained()) continue;
      worst.emplace(streak.RecentFailures(), &streak);
      if (worst.size() > kRowsPerCauseMax) worst.erase(--worst.end());
    }
    for (const auto& [failed, streak] : worst) {
      top::FailingRequests& row = rows.emplace_back();
      row.set_cause(static_cast<FailureCause>(cause));
      row.set_per_second(
          static_cast<float>(failed) /
          static_cast<float>(std::min<uint64_t>(streak->age, kRecentSeconds)));
      row.set_seconds(streak->age);
      row.set_client(streak->sender.name);
      row.set_account(streak->sender.account);
      if (streak->error != Error::kOk) {
        row.set_error(std::string(ToString(streak->error)));
      }
      row.set_detail(streak->detail);
    }
  }
  return rows;
}

}  // namespace raregistry::registry
