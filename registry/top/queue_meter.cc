#include "registry/top/queue_meter.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "registry/top/ranking.h"

namespace raregistry::registry {
namespace {

constexpr size_t kLockRowsMax = 20;
// A pass over the most queues that a cluster can have takes 16 steps.
constexpr size_t kQueuesPerStep = kQueuedMax / 16;

}  // namespace

void QueueMeter::Refresh(const StateMachine& state, raft::Time now) {
  for (Lock& lock : longest_) {
    const auto registry = state.registries().find(lock.registry);
    const Registry::Places* queue = registry == state.registries().end()
                                        ? nullptr
                                        : registry->second.FindQueue(lock.key);
    const Record* holder =
        queue == nullptr ? nullptr : state.HolderOf(lock.registry, lock.key);
    lock.waiters = holder == nullptr ? 0 : queue->size();
    if (holder != nullptr &&
        std::exchange(lock.token, holder->revision()) != holder->revision()) {
      lock.token_seen = now;
    }
  }
  std::erase_if(longest_, [](const Lock& lock) { return lock.waiters == 0; });
  std::ranges::stable_sort(longest_, std::greater(), &Lock::waiters);
}

void QueueMeter::Offer(Revision registry, const std::string& key,
                       size_t waiters) {
  const bool full = longest_.size() == kLockRowsMax;
  if ((full && waiters <= longest_.back().waiters) ||
      std::ranges::any_of(longest_, [&](const Lock& lock) {
        return lock.registry == registry && lock.key == key;
      })) {
    return;
  }
  if (full) longest_.pop_back();
  longest_.insert(std::ranges::upper_bound(longest_, waiters, std::greater(),
                                           &Lock::waiters),
                  Lock{registry, key, waiters});
}

void QueueMeter::Scan(const StateMachine& state) {
  const Revision first = std::exchange(next_registry_, {});
  const std::string first_key = std::exchange(next_key_, {});
  size_t left = kQueuesPerStep;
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

void QueueMeter::Step(const StateMachine& state, raft::Time now) {
  if (state.queued_count() == 0) return longest_.clear();
  Refresh(state, now);
  Scan(state);
  Refresh(state, now);  // for the holders of the new rows
}

void QueueMeter::AddTo(const StateMachine& state, raft::Time now,
                       top::NodeReport* out) {
  Step(state, now);
  for (const Lock& lock : longest_) {
    const SessionId holder =
        state.HolderOf(lock.registry, lock.key)->pid().session;
    const ProgramIdentity* identity = state.FindIdentity(holder);
    top::LockQueue* row = out->add_lock_queues();
    row->set_registry(state.NameOf(lock.registry));
    row->set_key(Ranking::Shortened(lock.key));
    row->set_waiters(lock.waiters);
    row->set_holder(identity != nullptr
                        ? Ranking::Shortened(DisplayName(*identity))
                        : "session " + std::to_string(holder.value()));
    row->set_held_micros((now - lock.token_seen).value());
  }
}

}  // namespace raregistry::registry
