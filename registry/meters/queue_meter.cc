#include "registry/meters/queue_meter.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "registry/meters/program_meter.h"
#include "registry/meters/ranking.h"

namespace raregistry::registry {
namespace {

constexpr size_t kLockRowsMax = 20;
// A pass over the most queues that a cluster can have takes 16 reports. Without
// a viewer, the node searches far more slowly.
constexpr size_t kQueuesPerReport = kQueuedMax / 16;
constexpr size_t kQueuesPerSecond = 256;
// A waiter that times out leaves the queue until its next attempt.
constexpr raft::Duration kWaiterPauseMax = raft::Millis(10'000);
constexpr raft::Duration kBackOffMax = raft::Millis(120'000);
// A lock is stuck if it averaged a new holder every second for this long, and
// has then kept one holder for as long.
constexpr uint32_t kStuckLockSeconds = 20;
// A lock is also stuck if its queue has grown so often behind one holder. The
// standbys of a leader are fewer, or arrive within a short time.
constexpr uint32_t kStuckLockGrowths = 8;
constexpr raft::Duration kGrowthPauseMin = raft::Millis(1'000);
constexpr raft::Duration kGrowthEndsAfterMin = raft::Millis(10'000);
constexpr raft::Duration kGrowthEndsAfterMax = raft::Millis(7'200'000);

// Most handovers of a busy lock need no queue, so only the history has them.
size_t HoldersInHistory(const Node& node, Revision registry,
                        const std::string& key, Revision after,
                        Revision through) {
  const Changes asked{.registry = node.state().NameOf(registry),
                      .range = KeyRange::OfKey(key),
                      .newest = 10 * kStuckLockSeconds,
                      .through = through};
  const ReadReply reply = node.history().ReadNewest(
      asked, registry, /*bytes_max=*/1 << 20,
      [](SessionId) -> const ProgramIdentity* { return nullptr; });
  std::set<Revision> tokens;
  for (const RegistrationChange& change : reply.changes) {
    if (change.revision > after) tokens.insert(change.registration.revision);
  }
  return tokens.size();
}

}  // namespace

// The median ignores a long pause before a burst of new standbys.
bool QueueMeter::KeepsGrowing(Lock* lock, raft::Time now) {
  if (lock->waiters > lock->most_waiters &&
      now - lock->grown_at >= kGrowthPauseMin) {
    lock->most_waiters = lock->waiters;
    if (++lock->growths > 1) lock->pauses.push_back(now - lock->grown_at);
    if (lock->pauses.size() == kStuckLockGrowths) {
      lock->pauses.erase(lock->pauses.begin());
    }
    lock->grown_at = now;
  }
  if (lock->growths < kStuckLockGrowths || lock->waiters < lock->most_waiters) {
    return false;
  }
  std::vector<raft::Duration> pauses = lock->pauses;
  std::ranges::sort(pauses);
  const int64_t median = pauses[pauses.size() / 2].value();
  return raft::Duration(median * lock->growths) >=
             raft::Millis(1'000L * kStuckLockSeconds) &&
         now - lock->grown_at < std::clamp(raft::Duration(2 * median),
                                           kGrowthEndsAfterMin,
                                           kGrowthEndsAfterMax);
}

void QueueMeter::Refresh(const StateMachine& state, raft::Time now) {
  for (Lock& lock : longest_) {
    const auto registry = state.registries().find(lock.registry);
    const Record* holder = registry == state.registries().end()
                               ? nullptr
                               : state.HolderOf(lock.registry, lock.key);
    if (holder == nullptr) {
      lock.waiters = 0;
      lock.earlier = {};
      lock.was_busy = lock.stuck = false;
      continue;
    }
    const Registry::Places* queue = registry->second.FindQueue(lock.key);
    lock.waiters = queue == nullptr ? 0 : queue->size();
    if (lock.waiters > 0) lock.awaited = now;
    if (std::exchange(lock.token, holder->revision()) != holder->revision()) {
      lock.token_seen = now;
      lock.earlier = applied_.empty() ? Revision() : applied_.front();
      lock.was_busy = false;
      lock.most_waiters = 0;
      lock.growths = 0;
      lock.pauses.clear();
    }
    lock.stuck = KeepsGrowing(&lock, now) || lock.was_busy;
  }
  // Waiters that back off for longer must find the verdict when they return.
  std::erase_if(longest_, [now](const Lock& lock) {
    const bool suspect = lock.stuck || lock.earlier != Revision();
    return lock.waiters == 0 &&
           now - lock.awaited > (suspect ? kBackOffMax : kWaiterPauseMax);
  });
  std::ranges::stable_sort(longest_, std::greater(), &Lock::waiters);
}

void QueueMeter::Offer(Revision registry, const std::string& key,
                       size_t waiters) {
  const bool full = longest_.size() == kLockRowsMax;
  // A stuck lock keeps its row while its waiters pause, but only half of the
  // rows are protected in this way.
  size_t shortest = kLockRowsMax - 1;
  while (full && shortest > kLockRowsMax / 2 && longest_[shortest].stuck) {
    --shortest;
  }
  if ((full && waiters <= longest_[shortest].waiters) ||
      std::ranges::any_of(longest_, [&](const Lock& lock) {
        return lock.registry == registry && lock.key == key;
      })) {
    return;
  }
  if (full) longest_.erase(longest_.begin() + static_cast<int>(shortest));
  longest_.insert(std::ranges::upper_bound(longest_, waiters, std::greater(),
                                           &Lock::waiters),
                  Lock{registry, key, waiters});
}

void QueueMeter::Scan(const StateMachine& state, size_t left) {
  const Revision first = std::exchange(next_registry_, {});
  const std::string first_key = std::exchange(next_key_, {});
  for (auto registry = state.registries().lower_bound(first);
       registry != state.registries().end(); ++registry) {
    const auto& queues = registry->second.queues();
    for (auto queue = registry->first == first ? queues.lower_bound(first_key)
                                               : queues.begin();
         queue != queues.end(); ++queue) {
      if (left-- == 0) {
        next_registry_ = registry->first;
        next_key_ = queue->first;
        return;
      }
      Offer(registry->first, queue->first, queue->second.size());
    }
  }
}

void QueueMeter::Step(const StateMachine& state, size_t queues,
                      raft::Time now) {
  Refresh(state, now);
  if (state.queued_count() == 0) return;
  Scan(state, queues);
  Refresh(state, now);  // for the holders of the new rows
}

void QueueMeter::OnSecond(const Node& node, raft::Time now) {
  // Any other node may be applying old entries.
  const raft::Raft& raft = node.raft();
  const Revision applied = node.state().applied();
  if (raft.role() == raft::Role::kLeader && raft.KnowsTermAt(applied) &&
      raft.TermAt(applied) == raft.term()) {
    applied_.push_back(applied);
    if (applied_.size() > kStuckLockSeconds) applied_.pop_front();
  } else {
    applied_.clear();
  }
  Step(node.state(), kQueuesPerSecond, now);
  for (Lock& lock : longest_) {
    if (lock.earlier == Revision() ||
        now - lock.token_seen < raft::Millis(1'000L * kStuckLockSeconds)) {
      continue;
    }
    lock.was_busy = HoldersInHistory(node, lock.registry, lock.key,
                                     std::exchange(lock.earlier, {}),
                                     lock.token) >= kStuckLockSeconds;
    lock.stuck |= lock.was_busy;
    return;  // One search of the history is enough work for a turn.
  }
}

void QueueMeter::AddTo(const StateMachine& state, raft::Time now,
                       top::NodeReport* out) {
  Step(state, kQueuesPerReport, now);
  for (const Lock& lock : longest_) {
    if (lock.waiters == 0) break;
    const SessionId holder =
        state.HolderOf(lock.registry, lock.key)->pid().session;
    top::LockQueue* row = out->add_lock_queues();
    row->set_registry(state.NameOf(lock.registry));
    row->set_key(Ranking::Shortened(lock.key));
    row->set_waiters(lock.waiters);
    row->set_holder(NameOfSession(state, holder.value()));
    row->set_held_micros((now - lock.token_seen).value());
    row->set_stuck(lock.stuck);
  }
}

}  // namespace raregistry::registry
