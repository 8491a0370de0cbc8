#include "raft/parts/log.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::raft {
namespace {

// This takes about a tenth of a millisecond.
constexpr size_t kFreedPerTick = 8192;

}  // namespace

Log::Log(std::vector<Entry> restored, EntryId base, const Limits& limits)
    : sizes_(limits.mark_bytes()) {
  if (base != EntryId()) Reset(base);
  reset_ = false;
  for (Entry& entry : restored) Append(std::move(entry));
  stable_ = last_index();
  handed_ = last_index();
}

void Log::Restore(Entry entry, uint64_t cache_bytes) {
  Append(std::move(entry));
  stable_ = handed_ = last_;
  Evict(sizes_.MarkBeforeLast(cache_bytes));
  entries_.PopFront(std::exchange(forgotten_, 0));
}

bool Log::Holds(Index index, Term term) const {
  if (index < base_.index) return true;
  return index <= last_index() && TermAt(index) == term;
}

bool Log::AtLeastAsCompleteAs(Index index, Term term) const {
  return term != last_term() ? term > last_term() : index >= last_index();
}

Term Log::OlderTermAt(Index index) const {
  const auto after =
      std::upper_bound(runs_.begin(), runs_.end(), index,
                       [](Index at, const Run& run) { return at < run.first; });
  return after == runs_.begin() ? Term(0) : std::prev(after)->term;
}

Index Log::LastAtMost(Index bound, Term term) const {
  const auto above = std::upper_bound(
      runs_.begin(), runs_.end(), term,
      [](Term limit, const Run& run) { return limit < run.term; });
  if (above == runs_.begin()) return base_.index;
  const Index last = above == runs_.end() ? last_index() : above->first - 1;
  return std::max(base_.index, std::min(bound, last));
}

std::vector<Entry> Log::Copy(Index first, size_t count) const {
  CHECK_GT(first, evicted_);
  CHECK_LE(first - 1 + count, last_index());
  std::vector<Entry> copies;
  copies.reserve(count);
  for (size_t i = 0; i < count; ++i) copies.push_back(at(first + i));
  return copies;
}

void Log::Append(Entry entry) {
  CHECK_EQ(entry.index, last_index() + 1);
  CHECK_GE(entry.term, last_term());
  if (entry.term != last_term()) runs_.push_back({entry.index, entry.term});
  last_ = entry.index;
  sizes_.Append(EntryBytes(entry));
  entries_.PushBack(std::move(entry));
  // One tick may append more entries than it frees.
  if (forgotten_ > 0) {
    entries_.PopFront(1);
    --forgotten_;
  }
}

void Log::FreeCompacted(size_t batch_entries) {
  const size_t count = std::min({forgotten_, kFreedPerTick, batch_entries});
  entries_.PopFront(count);
  forgotten_ -= count;
}

void Log::TruncateFrom(Index from) {
  CHECK_GT(from, base_.index);
  CHECK_LE(from, last_index());
  const Index kept = from - 1;
  entries_.PopBack(last_ - std::max(kept, evicted_));
  evicted_ = std::min(evicted_, kept);
  last_ = kept;
  sizes_.TruncateAfter(kept);
  while (!runs_.empty() && runs_.back().first > kept) runs_.pop_back();
  if (handed_ > kept) {
    truncate_from_ =
        truncate_from_ == Index(0) ? from : std::min(truncate_from_, from);
    handed_ = kept;
  }
  stable_ = std::min(stable_, kept);
  for (Outstanding& persist : outstanding_) {
    persist.stable_after = std::min(persist.stable_after, kept);
  }
}

void Log::Evict(Index through) {
  through = std::min(through, stable_);
  if (through <= evicted_) return;
  forgotten_ += through - evicted_;
  evicted_ = through;
}

void Log::Compact(Index through) {
  through = std::min(through, stable_);
  if (through <= base_.index) return;
  const EntryId base{through, TermAt(through)};
  Evict(through);
  sizes_.Compact(through);
  base_ = base;
  // The run that holds the base stays, cut to it.
  size_t over = 0;
  while (over + 1 < runs_.size() && runs_[over + 1].first <= base_.index) {
    ++over;
  }
  runs_.erase(runs_.begin(), runs_.begin() + static_cast<ptrdiff_t>(over));
  runs_.front().first = base_.index;
}

// Persists under way write entries that this one takes away again, so none of
// them makes anything durable that is not so by the snapshot.
void Log::Reset(EntryId base) {
  CHECK_GT(base.index, base_.index);
  CHECK_GT(base.term, Term(0));
  forgotten_ = entries_.size();
  base_ = base;
  evicted_ = last_ = stable_ = handed_ = base.index;
  sizes_.Reset(base.index);
  runs_.assign(1, {base.index, base.term});
  truncate_from_ = Index(0);
  reset_ = true;
  for (Outstanding& persist : outstanding_) persist.stable_after = base.index;
}

bool Log::dirty() const {
  return handed_ < last_index() || truncate_from_ != Index(0) || reset_;
}

void Log::HandOut(PersistToken token, Persist* persist) {
  if (!outstanding_.empty()) CHECK_GT(token, outstanding_.back().token);
  persist->truncate_from = truncate_from_;
  if (reset_) persist->base = base_;
  persist->entries = Copy(handed_ + 1, last_ - handed_);
  truncate_from_ = Index(0);
  reset_ = false;
  handed_ = last_index();
  outstanding_.push_back({token, handed_});
}

void Log::PersistDone(PersistToken token) {
  size_t done = 0;
  for (; done < outstanding_.size(); ++done) {
    if (outstanding_[done].token > token) break;
    stable_ = std::max(stable_, outstanding_[done].stable_after);
  }
  outstanding_.erase(outstanding_.begin(),
                     outstanding_.begin() + static_cast<ptrdiff_t>(done));
  CHECK_LE(stable_, handed_);
}

PersistToken Log::DurableWith(Index index, PersistToken next) const {
  CHECK_LE(index, last_index());
  if (index <= stable_) return PersistToken(0);
  for (const Outstanding& persist : outstanding_) {
    if (persist.stable_after >= index) return persist.token;
  }
  return next;
}

}  // namespace raregistry::raft
