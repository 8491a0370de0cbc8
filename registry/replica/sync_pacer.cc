#include "registry/replica/sync_pacer.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr int64_t kHundredths = 100;
// These four are in units of the spacing. Each period ends with new stalls, so
// it is long enough to keep them below 1% of the time.
constexpr int64_t kPacingPeriod = 5'000;
constexpr int64_t kFirstPause = 250;  // also the time in which an attempt fails
constexpr int64_t kStallDistanceMax = 250;
constexpr int64_t kDeviationMax = 10;
// Syncs that are this large already gain little by waiting.
constexpr int64_t kLargeSyncEntries = 16;
// A sync with this multiple of the usual entries does not wait.
constexpr int64_t kSurgeFactor = 4;

}  // namespace

raft::Time SyncPacer::NextSync(uint64_t entries) const {
  const bool waits =
      entries > 0 &&
      static_cast<int64_t>(entries) * kHundredths < kSurgeFactor * usual_;
  return waits ? began_ + raft::Micros(spacing_) : raft::Time();
}

void SyncPacer::OnBegin(raft::Time now, uint64_t entries) {
  const auto count = static_cast<int64_t>(entries);
  const int64_t gap = (now - began_).value();
  began_ = now;
  ++interval_.syncs;
  interval_.entries += count;
  interval_.largest = std::max(interval_.largest, count);
  if (usual_ > 0) CompareLoad(now, gap, count);
}

// Cumulative sums tell a lasting change from chance. A loss of throughput of
// about 15% goes unnoticed.
void SyncPacer::CompareLoad(raft::Time now, int64_t gap, int64_t entries) {
  // A longer gap is idle time or a stall, and not the result of pacing.
  if (gap < 2 * spacing_) {
    const int64_t expected = usual_ * gap / spacing_;
    const int64_t got = std::min(entries * kHundredths, kSurgeFactor * usual_);
    shortfall_ = std::max<int64_t>(0, shortfall_ + expected * 9 / 10 - got);
    excess_ = std::max<int64_t>(0, excess_ + got - expected * 3 / 2);
  }
  const int64_t lasted = (now - paced_since_).value() / spacing_;
  const bool fell = shortfall_ > kDeviationMax * usual_;
  const bool rose = excess_ > kDeviationMax * usual_;
  if (!fell && !rose && lasted < kPacingPeriod) return;
  usual_ = 0;
  pause_ = fell && lasted < kFirstPause
               ? std::clamp(2 * pause_, kFirstPause, kPacingPeriod)
               : 0;
  next_attempt_ = now + raft::Micros(pause_ * spacing_);
}

void SyncPacer::OnEnd(raft::Time now) {
  const int64_t took = (now - began_).value();
  if (spacing_ == 0 || took < stall_) return;
  const bool throttled =
      usual_ == 0 && now >= next_attempt_ && LooksThrottled(now);
  const Interval last = std::exchange(interval_, {.start = now, .stall = took});
  const Interval first = std::exchange(suspect_, {});
  if (!throttled) return;
  if (first.syncs == 0) {
    suspect_ = last;
    return;
  }
  // Two standard deviations less, so that chance does not look like a
  // shortfall.
  int64_t entries = first.entries + last.entries;
  int64_t deviation = 0;
  while ((deviation + 1) * (deviation + 1) <= entries) ++deviation;
  entries -= std::min(entries / 2, 2 * deviation);
  usual_ = entries * kHundredths * spacing_ / (now - first.start).value();
  paced_since_ = now;
  shortfall_ = excess_ = 0;
}

// Pacing suits a load that keeps arriving during a stall. At least a quarter of
// what was due then must have piled up.
bool SyncPacer::LooksThrottled(raft::Time now) const {
  const int64_t length = (now - interval_.start).value();
  const int64_t before_stall = (began_ - interval_.start).value();
  const bool frequent = 2 * interval_.syncs * spacing_ / 3 > before_stall;
  if (length == 0 || length > kStallDistanceMax * spacing_) return false;
  const int64_t due = interval_.entries * interval_.stall / length;
  const bool piled_up = 4 * interval_.largest >= due &&
                        interval_.largest * spacing_ >= 2 * stall_;
  return frequent && piled_up &&
         interval_.entries < kLargeSyncEntries * interval_.syncs;
}

}  // namespace raregistry::registry
