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
  runs_[method % runs_.size()] = {
      static_cast<uint32_t>(method),
      static_cast<uint32_t>(std::clamp<int64_t>(took.value(), 0, UINT32_MAX))};
}

std::optional<raft::Duration> ActorTimes::Find(size_t method) const {
  const Run& run = runs_[method % runs_.size()];
  if (run.method != method) return std::nullopt;
  return raft::Micros(run.micros);
}

ThreadShares::Claim ThreadShares::NewClaim(SessionId caller,
                                           raft::Duration expected,
                                           PaidAt paid_at, size_t keys) const {
  const uint64_t debt = std::max(paid_at.value(), share_) - share_;
  const uint64_t weight = debt + BatchCost(expected);
  const auto busy = weights_.find(caller.value());
  const uint64_t as_caller = busy == weights_.end()
                                 ? weight * (weights_.size() + 1)
                                 : (busy->second + weight) * weights_.size();
  return {clock_ + std::min<uint64_t>(weight * keys, as_caller), caller, weight,
          share_};
}

void ThreadShares::Add(const Claim& claim) {
  weights_[claim.caller.value()] += claim.weight;
}

void ThreadShares::Remove(const Claim& claim) {
  const auto busy = weights_.find(claim.caller.value());
  busy->second -= claim.weight;
  if (busy->second == 0) weights_.erase(busy);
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
