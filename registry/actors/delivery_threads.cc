#include "registry/actors/delivery_threads.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// One thread runs a whole offer of such deliveries within kQueueTime.
constexpr raft::Duration kQuickRun = raft::Micros(200);

}  // namespace

bool DeliveryThreads::IsFull() const {
  return holders_.size() >= std::max(threads_, quick_ ? kTakenActorsMax : 0);
}

bool DeliveryThreads::Acquire(ActivationId id) {
  if (holders_.contains(id)) return true;
  if (!IsFull() && waiting_.empty()) {
    holders_.insert(id);
    return true;
  }
  if (positions_.try_emplace(id, last_position_ + 1).second) {
    waiting_.emplace(++last_position_, id);
  }
  return false;
}

ActivationId DeliveryThreads::Grant() {
  if (waiting_.empty() || IsFull()) return {};
  const ActivationId id = waiting_.begin()->second;
  Release(id);
  holders_.insert(id);
  return id;
}

void DeliveryThreads::Release(ActivationId id) {
  holders_.erase(id);
  if (const auto position = positions_.extract(id)) {
    waiting_.erase(position.mapped());
  }
}

// One very slow delivery must not throttle the host for long.
void DeliveryThreads::NoteRun(raft::Duration took, raft::Time now) {
  if (took < kPatience) short_runs_.push_back(now);
  if (short_runs_.size() > 2 * kTakenActorsMax) short_runs_.pop_front();
  run_time_ = raft::Duration(
      (3 * run_time_.value() + std::min(took, kBatchTime).value()) / 4);
}

void DeliveryThreads::NoteSpeed(raft::Duration took, bool ordinary,
                                size_t needed) {
  const auto enough = static_cast<int64_t>(needed);
  quick_runs_ += (ordinary ? 1 : 0) - took.value() / kQuickRun.value();
  quick_runs_ = std::clamp<int64_t>(quick_runs_, 0, 2 * enough);
  quick_ = quick_runs_ >= enough;
}

void DeliveryThreads::ForgetSpeed() {
  quick_runs_ = 0;
  quick_ = false;
}

bool DeliveryThreads::AreBlocked(raft::Duration time, raft::Time now) const {
  return threads_ == 0 ||
         (holders_.size() >= threads_ && now - last_start_ >= time);
}

// A thread can start several short deliveries within kBatchTime. Counting at
// most one offer of them limits the harm if the next handlers are slow. Far
// from the leader, the host also fetches ahead what it runs during a fetch.
size_t DeliveryThreads::Room(size_t open, raft::Time recent) const {
  const size_t busy = std::min(threads_, holders_.size());
  const size_t free = threads_ - busy;
  const size_t each = kBatchTime.value() / (run_time_.value() + 1);
  // The host asks just when a run ends, so the newest run shows no rate.
  const size_t ahead = std::max<ptrdiff_t>(
      0, short_runs_.end() - std::ranges::upper_bound(short_runs_, recent) - 1);
  const size_t wanted = std::max(
      free + ahead,
      std::min(std::min(free, kTakenActorsMax) * each, kTakenActorsMax));
  const size_t without_thread = open - std::min(open, busy);
  const size_t room = wanted - std::min(wanted, without_thread);
  if (!quick_) return room;
  // Part of an offer would cost as many syncs as a whole one.
  return open <= kTakenActorsMax || room >= kTakenActorsMax ? kTakenActorsMax
                                                            : 0;
}

}  // namespace raregistry::registry
