#include "registry/actors/thread_shares.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// Every batch costs the host some time. Otherwise a flood of empty handlers
// would not advance the clock, and a slow call would wait forever.
constexpr raft::Duration kBatchCostMin = raft::Micros(100);
// A handler that hung once must not hold its key back for long.
constexpr raft::Duration kBatchCostMax = raft::Millis(10'000);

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

ThreadShares::Claim ThreadShares::NewClaim(SessionId caller,
                                           raft::Duration expected,
                                           PaidAt paid_at, size_t keys) const {
  const uint64_t debt = std::max(paid_at.value(), share_) - share_;
  const uint64_t weight = debt + BatchCost(expected);
  // With its key's share alone, a rare slow call could never meet its timeout.
  // A key that keeps making such calls has a debt, and gets only its share.
  const uint64_t repeated = std::min(debt, BatchCost(expected));
  const auto busy = callers_.find(caller.value());
  const Caller own = busy == callers_.end() ? Caller() : busy->second;
  const size_t callers = callers_.size() + (own.keys == 0 ? 1 : 0);
  // Likewise, a caller's many slow calls must not push the light keys aside.
  const uint64_t usual = std::min(total_weight_ / keys, BatchCost(expected));
  const uint64_t heavy = std::max(repeated, BatchCost(expected) - usual);
  const uint64_t as_key = weight * keys;
  const uint64_t as_caller = (own.weight + weight + heavy * own.keys) * callers;
  const uint64_t as_last = total_weight_ + weight + repeated * keys;
  const uint64_t tag = clock_ + std::min({as_key, as_caller, as_last});
  return {tag, caller, weight, share_};
}

void ThreadShares::Add(const Claim& claim) {
  Caller& caller = callers_[claim.caller.value()];
  caller.weight += claim.weight;
  ++caller.keys;
  total_weight_ += claim.weight;
}

void ThreadShares::Remove(const Claim& claim) {
  const auto busy = callers_.find(claim.caller.value());
  busy->second.weight -= claim.weight;
  total_weight_ -= claim.weight;
  if (--busy->second.keys == 0) callers_.erase(busy);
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
