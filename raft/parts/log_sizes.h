// LogSizes estimates the bytes in any range of the Raft log, without its
// entries. It keeps the running total at marks, which are `spacing` bytes
// apart, and interpolates between them.
#ifndef RAREGISTRY_RAFT_PARTS_LOG_SIZES_H_
#define RAREGISTRY_RAFT_PARTS_LOG_SIZES_H_

#include <cstdint>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::raft {

class LogSizes {
 public:
  explicit LogSizes(uint64_t spacing) : spacing_(spacing) {}

  void Append(uint64_t bytes) {
    last_ = {last_.index + 1, last_.total + bytes};
    const Mark& previous = marks_.empty() ? base_ : marks_.back();
    if (last_.total - previous.total >= spacing_) marks_.push_back(last_);
  }
  void TruncateAfter(Index kept);
  void Compact(Index base);
  void Reset(Index base);

  // The bytes of the entries in (after, through]; 0 if the range is empty.
  uint64_t Between(Index after, Index through) const;
  // The first mark after which the log has at most `bytes`, or else its end.
  Index MarkBeforeLast(uint64_t bytes) const;
  // A mark that lies between one and two spacings before `index`, or the base.
  Index MarkBefore(Index index) const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(base_, marks_, last_);
    if constexpr (F::kReads) f.Require(IsSorted());
  }

 private:
  struct Mark {
    Index index;
    uint64_t total = 0;  // through that entry
  };

  uint64_t TotalAt(Index index) const;
  bool IsSorted() const;

  uint64_t spacing_;
  Mark base_;
  std::vector<Mark> marks_;  // after `base_`, and up to `last_`
  Mark last_;
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_LOG_SIZES_H_
