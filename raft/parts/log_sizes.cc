#include "raft/parts/log_sizes.h"

#include <algorithm>
#include <iterator>

namespace raregistry::raft {

void LogSizes::TruncateAfter(Index kept) {
  last_ = {kept, TotalAt(kept)};
  while (!marks_.empty() && marks_.back().index > kept) marks_.pop_back();
}

void LogSizes::Compact(Index base) {
  base_ = {base, TotalAt(base)};
  marks_.erase(marks_.begin(),
               std::ranges::upper_bound(marks_, base, {}, &Mark::index));
}

void LogSizes::Reset(Index base) {
  base_ = last_ = {.index = base};
  marks_.clear();
}

uint64_t LogSizes::Between(Index after, Index through) const {
  return after < through ? TotalAt(through) - TotalAt(after) : 0;
}

Index LogSizes::MarkBeforeLast(uint64_t bytes) const {
  if (last_.total - base_.total <= bytes) return base_.index;
  const auto mark =
      std::ranges::lower_bound(marks_, last_.total - bytes, {}, &Mark::total);
  return mark == marks_.end() ? last_.index : mark->index;
}

Index LogSizes::MarkBefore(Index index) const {
  const auto later = std::ranges::upper_bound(marks_, index, {}, &Mark::index);
  return later - marks_.begin() < 2 ? base_.index : later[-2].index;
}

uint64_t LogSizes::TotalAt(Index index) const {
  if (index >= last_.index) return last_.total;
  if (index <= base_.index) return base_.total;
  const auto later = std::ranges::upper_bound(marks_, index, {}, &Mark::index);
  const Mark& low = later == marks_.begin() ? base_ : *std::prev(later);
  const Mark& high = later == marks_.end() ? last_ : *later;
  return low.total + (high.total - low.total) * (index - low.index) /
                         (high.index - low.index);
}

bool LogSizes::IsSorted() const {
  return std::ranges::is_sorted(marks_, {}, &Mark::index);
}

}  // namespace raregistry::raft
