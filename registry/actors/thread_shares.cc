#include "registry/actors/thread_shares.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {
namespace {

// Every batch costs the host some time. Otherwise a flood of empty handlers
// would not advance the clock, and a slow call would wait forever.
constexpr raft::Duration kBatchCostMin = raft::Micros(100);
// A handler that hung once must not hold its key back for long.
constexpr raft::Duration kBatchCostMax = raft::Millis(10'000);
constexpr raft::Duration kStrainTime = raft::Millis(5'000);

uint64_t BatchCost(raft::Duration took) {
  return std::clamp(took, kBatchCostMin, kBatchCostMax).value();
}

}  // namespace

void ActorTimes::Add(size_t method, raft::Duration took) {
  const auto us =
      static_cast<uint32_t>(std::clamp<int64_t>(took.value(), 0, UINT32_MAX));
  for (Run& run : runs_) {
    if (run.method != method && run.method != Run().method) continue;
    const uint32_t before = run.method == method ? run.last_us : us;
    run = {static_cast<uint32_t>(method), us, std::min(us, before)};
    return;
  }
  // The choice is arbitrary. If the oldest entry went, five methods in rotation
  // would never be found.
  runs_[(method + us) % runs_.size()] = {static_cast<uint32_t>(method), us, us};
}

std::optional<raft::Duration> ActorTimes::Find(size_t method) const {
  for (const Run& run : runs_) {
    if (run.method == method) return raft::Micros(run.usual_us);
  }
  return std::nullopt;
}

bool ThreadShares::OnTick(raft::Time now, size_t threads) {
  if (slow_ > threads) strained_until_ = now + kStrainTime;
  // Under overload, one inspection a second is enough.
  if (strained_until_ + raft::Millis(1'000) > now + kStrainTime) {
    overdue_.erase(overdue_.begin(), overdue_.upper_bound(now));
  }
  return !std::exchange(strained_, now < strained_until_) && strained_;
}

void ThreadShares::NoteInspected(raft::Time now) {
  if (!NeedsInspection(now)) return;
  overdue_.erase(overdue_.begin(), overdue_.upper_bound(now));
  strained_until_ = now + kStrainTime;
}

ThreadShares::Claim ThreadShares::NewClaim(const WaitingCall& call,
                                           raft::Duration expected,
                                           PaidAt paid_at, size_t keys,
                                           size_t threads) const {
  const uint64_t small = BatchCost(kBatchTime);
  const uint64_t ahead = total_weight_ - (strained_ ? 0 : paying_weight_);
  const uint64_t average = ahead / keys;
  uint64_t debt = std::max(paid_at.value(), share_) - share_;
  const bool forgiven = !strained_ && debt > small;
  if (forgiven) debt = small;
  uint64_t cost = BatchCost(expected);
  const uint64_t weight = debt + cost;
  const bool slow = cost > 2 * std::max(small, average);
  // Calls to new keys come in bursts, which would fill all threads.
  if (slow && !strained_ && call.took.has_value() && slow_ + 1 < threads) {
    cost = std::max(small, average);
  }
  const uint64_t counted = debt + cost;
  // With its key's share alone, a rare slow call could never meet its timeout.
  // A key that keeps making such calls has a debt, and gets only its share.
  const uint64_t repeated = strained_ ? std::min(debt, cost) : 0;
  const auto busy = callers_.find(call.caller.value());
  const Caller own = busy == callers_.end() ? Caller() : busy->second;
  const size_t callers = callers_.size() + (own.keys == 0 ? 1 : 0);
  // Likewise, a caller's many slow calls must not push the light keys aside.
  const uint64_t heavy = std::max(repeated, cost - std::min(average, cost));
  const uint64_t as_key = counted * keys;
  const uint64_t as_caller =
      (own.weight + counted + heavy * own.keys) * callers;
  const uint64_t as_last = ahead + counted + repeated * keys;
  const bool probe = strained_ && call.untimed && probes_ == 0;
  const uint64_t as_probe = probe ? counted * threads : UINT64_MAX;
  const uint64_t tag =
      clock_ + std::min({as_key, as_caller, as_last, as_probe});
  // The wait of a key that keeps making slow calls must not cause strain, which
  // would only prolong that wait.
  const bool pays = repeated > small;
  return {.tag = tag,
          .caller = call.caller,
          .weight = weight,
          .share = share_,
          .counted = counted,
          .overdue =
              pays || (slow && forgiven) ? raft::Time::Never() : call.overdue,
          .slow = slow && !pays,
          .pays = pays,
          .favored = forgiven || (slow && !strained_),
          .probe = probe};
}

void ThreadShares::Add(const Claim& claim) {
  Caller& caller = callers_[claim.caller.value()];
  caller.weight += claim.counted;
  ++caller.keys;
  total_weight_ += claim.counted;
  if (claim.slow) ++slow_;
  if (claim.probe) ++probes_;
  if (claim.pays) paying_weight_ += claim.counted;
  if (claim.overdue != raft::Time::Never()) overdue_.insert(claim.overdue);
}

void ThreadShares::Remove(const Claim& claim) {
  const auto busy = callers_.find(claim.caller.value());
  busy->second.weight -= claim.counted;
  total_weight_ -= claim.counted;
  if (--busy->second.keys == 0) callers_.erase(busy);
  if (claim.slow) --slow_;
  if (claim.probe) --probes_;
  if (claim.pays) paying_weight_ -= claim.counted;
  EraseOverdue(claim.overdue);
}

void ThreadShares::NoteRunning(Claim* claim) {
  EraseOverdue(std::exchange(claim->overdue, raft::Time::Never()));
}

void ThreadShares::EraseOverdue(raft::Time time) {
  const auto found = overdue_.find(time);
  if (found != overdue_.end()) overdue_.erase(found);
}

// Keys and callers together are promised more time than there is, and estimates
// can be too low. The clock therefore never passes the tags that have run.
// Otherwise a new, light batch would wait behind all overdue batches.
void ThreadShares::NoteRun(uint64_t tag, raft::Duration took, size_t keys,
                           PaidAt* paid_at) {
  const uint64_t cost = BatchCost(took);
  clock_ = std::clamp(tag, clock_, clock_ + cost);
  // Debts do not add up, because most of them arise while threads are free.
  *paid_at = std::max(*paid_at, PaidAt(share_ + cost));
  share_ += (cost + keys - 1) / keys;
}

}  // namespace raregistry::registry
