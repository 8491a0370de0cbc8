#include "registry/node/pending_reads.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace {

uint64_t TotalBytesOf(const std::vector<PendingReads::Read>& reads) {
  uint64_t bytes = 0;
  for (const PendingReads::Read& read : reads) bytes += read.bytes;
  return bytes;
}

}  // namespace

std::optional<raft::ReadId> PendingReads::BeginRound(raft::Time now) {
  if (of_turn_.empty() && now < held_until_) return std::nullopt;
  std::vector<Read> held = TakeHeld();
  of_turn_.insert(of_turn_.begin(), std::make_move_iterator(held.begin()),
                  std::make_move_iterator(held.end()));
  last_round_at_ = now;
  ++last_id_;
  rounds_.emplace(last_id_, Round{now, std::move(of_turn_)});
  of_turn_.clear();
  return last_id_;
}

PendingReads::Round PendingReads::TakeRound(raft::ReadId id) {
  const auto found = rounds_.find(id);
  CHECK(found != rounds_.end());
  Round round = std::move(found->second);
  rounds_.erase(found);
  size_ -= round.reads.size();
  bytes_ -= TotalBytesOf(round.reads);
  return round;
}

void PendingReads::AwaitIndex(raft::Index index, Round round) {
  bytes_ += TotalBytesOf(round.reads);
  size_ += round.reads.size();
  // The node handles a group at once, so a large round becomes several groups.
  constexpr ptrdiff_t kGroupReads = 2'048;
  if (std::ssize(round.reads) > kGroupReads) {
    for (auto next = round.reads.begin(); next != round.reads.end();) {
      const auto first = std::make_move_iterator(next);
      next += std::min(kGroupReads, round.reads.end() - next);
      ready_.emplace(index, std::vector(first, std::make_move_iterator(next)));
    }
    round.reads.clear();
  }
  if (!round.reads.empty()) ready_.emplace(index, std::move(round.reads));
  // Keep one element per index: a stalled disk may stop this node from applying
  // entries while its clients continue to read.
  if (complete_soon_.empty() || complete_soon_.back().first < index) {
    complete_soon_.emplace_back(index, round.begun_at);
  } else {
    complete_soon_.back().second =
        std::max(complete_soon_.back().second, round.begun_at);
  }
}

void PendingReads::Defer(raft::Index index, const Read& read) {
  ++size_;
  ready_.emplace(index, std::vector<Read>{read});
}

void PendingReads::OnApplied(raft::Index applied) {
  while (!complete_soon_.empty() && complete_soon_.front().first <= applied) {
    complete_at_ =
        std::max(complete_at_, std::optional(complete_soon_.front().second));
    complete_soon_.pop_front();
  }
}

std::vector<PendingReads::Read> PendingReads::TakeDue() {
  std::vector<Read> reads = std::move(ready_.begin()->second);
  ready_.erase(ready_.begin());
  size_ -= reads.size();
  bytes_ -= TotalBytesOf(reads);
  return reads;
}

std::vector<PendingReads::Read> PendingReads::TakeKeepAlives() {
  std::vector<Read> taken = TakeHeld();
  for (auto group = ready_.begin(); group != ready_.end();) {
    std::ranges::move(ExtractKeepAlives(&group->second),
                      std::back_inserter(taken));
    group = group->second.empty() ? ready_.erase(group) : std::next(group);
  }
  size_ -= taken.size();
  return taken;
}

std::vector<PendingReads::Read> PendingReads::ExtractKeepAlives(
    std::vector<Read>* reads) {
  const auto is_keep_alive = [](const Read& read) {
    return std::holds_alternative<KeepAlive>(read.what);
  };
  std::vector<Read> taken;
  std::ranges::copy_if(*reads, std::back_inserter(taken), is_keep_alive);
  std::erase_if(*reads, is_keep_alive);
  return taken;
}

// Heartbeats do not count, because they can be delayed:
//   1. n1 is cut off. n2 becomes the leader and commits a name.
//   2. An old heartbeat of n1 reaches n3, which would consider its state fresh
//      although the name is missing.
raft::Duration PendingReads::Age(raft::Time now) const {
  return complete_at_ ? now - *complete_at_ : kAgeUnknown;
}

PendingReads::Sizes PendingReads::sizes() const {
  Sizes sizes{.of_turn = of_turn_.size(),
              .held = held_.size(),
              .counted = of_turn_.size() + held_.size(),
              .rounds = rounds_.size(),
              .unapplied_indexes = complete_soon_.size()};
  for (const auto& [id, round] : rounds_) sizes.counted += round.reads.size();
  for (const auto& [index, reads] : ready_) sizes.counted += reads.size();
  if (!complete_soon_.empty()) {
    sizes.last_unapplied = complete_soon_.back().first;
  }
  return sizes;
}

void PendingReads::Add(Read&& read) {
  ++size_;
  bytes_ += read.bytes;
  of_turn_.push_back(std::move(read));
}

void PendingReads::Hold(Read&& keep_alive, raft::Time until) {
  ++size_;
  held_.push_back(std::move(keep_alive));
  held_until_ = std::min(held_until_, until);
}

std::vector<PendingReads::Read> PendingReads::TakeHeld() {
  held_until_ = raft::Time::Never();
  return std::exchange(held_, {});
}

}  // namespace raregistry::registry
