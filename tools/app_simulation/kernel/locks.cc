#include "tools/app_simulation/kernel/locks.h"

#include <dlfcn.h>

#include <algorithm>

namespace raregistry::tools::app {

bool IsStatic(const void* address) {
  Dl_info library;
  return dladdr(address, &library) != 0;
}

const Thread* Locks::Blocker(const void* lock, LockMode mode) const {
  for (const Hold& hold : holds_) {
    const bool compatible =
        (mode == LockMode::kShared && hold.shared) ||
        (mode == LockMode::kRecursive && hold.owner == self);
    if (hold.lock == lock && !compatible) {
      return hold.owner;
    }
  }
  return nullptr;
}

bool Locks::IsOwn(const void* lock) const {
  return std::ranges::any_of(holds_, [lock](const Hold& hold) {
    return hold.lock == lock && hold.owner == self;
  });
}

bool Locks::HoldsGlobalLock() const {
  return std::ranges::any_of(holds_, [](const Hold& hold) {
    return hold.owner == self && IsStatic(hold.lock);
  });
}

const Thread* Locks::OwnerOf(const void* lock) const {
  const auto hold = std::ranges::find(holds_, lock, &Hold::lock);
  return hold == holds_.end() ? nullptr : hold->owner;
}

bool Locks::Acquire(const void* lock, LockMode mode, int64_t until) {
  while (const Thread* owner = Blocker(lock, mode)) {
    if (until <= scheduler_->now()) {
      return false;
    }
    if (until == kNever) {
      CheckForDeadlock(owner);
    }
    ++waiters_;
    scheduler_->Block(lock, kMutexWait, until);
    --waiters_;
  }
  holds_.push_back({lock, self, mode == LockMode::kShared});
  ++self->locks;
  return true;
}

bool Locks::Release(const void* lock) {
  const bool own = IsOwn(lock);
  const auto hold = std::ranges::find_if(holds_, [&](const Hold& one) {
    return one.lock == lock && (one.owner == self || !own);
  });
  if (hold == holds_.end()) {
    return false;
  }
  --hold->owner->locks;
  holds_.erase(hold);
  if (waiters_ > 0) {
    scheduler_->Wake(lock);
  }
  return true;
}

void Locks::WakeWaitersOf(const Process* process) {
  bool abandons = false;
  for (const Hold& hold : holds_) {
    if (hold.owner->process == process) {
      scheduler_->Wake(hold.lock);
      abandons |= hold.owner->abandons_locks;
    }
  }
  std::erase_if(holds_, [=](const Hold& hold) {
    return abandons && hold.owner->process == process;
  });
}

// Follows the chain of owners that wait without a timeout.
void Locks::CheckForDeadlock(const Thread* owner) const {
  std::vector<const Thread*> chain = {self};
  while (owner != self && !owner->done && !owner->process->dead) {
    if (owner->key == nullptr || owner->waits_for != kMutexWait ||
        owner->wake_at != kNever || std::ranges::count(chain, owner) > 0) {
      return;
    }
    chain.push_back(owner);
    owner = OwnerOf(owner->key);
    if (owner == nullptr) {
      return;
    }
  }
  std::string text;
  for (size_t i = 0; i < chain.size(); ++i) {
    text += (i == 0 ? "" : "\n") + Describe(*chain[i]) +
            " waits for a mutex that " +
            Describe(i + 1 < chain.size() ? *chain[i + 1] : *owner) + " holds";
  }
  if (owner->process->dead) {
    text +=
        ", but that program has ended.\nDo not sleep or call the cluster while "
        "you hold a mutex that programs share.";
  } else if (owner->done) {
    text += ", but that thread has ended.";
  }
  on_deadlock_(text);
}

}  // namespace raregistry::tools::app
