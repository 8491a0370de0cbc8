#include "registry/watch/watchers.h"

#include <algorithm>
#include <iterator>

#include "raft/base/check.h"
#include "registry/watch/history.h"

namespace raregistry::registry {

void Watchers::Add(Watcher watcher) {
  const Name name{watcher.connection, watcher.request};
  if (waiting_.contains(name)) Take(name);
  times_.insert({watcher.until, name});
  if (watcher.gathers) {
    // Nothing needs to wake it, or could tell it that there was nothing.
  } else if (watcher.asked.range.one() && watcher.registry != Revision(0)) {
    of_one_key_.insert({watcher.registry, watcher.asked.range.from, name});
  } else {
    of_many_.insert({watcher.registry, name});
  }
  waiting_.emplace(name, std::move(watcher));
}

// By value: the caller may have it from what is erased here.
Watcher Watchers::Take(Name name) {
  const auto found = waiting_.find(name);
  CHECK(found != waiting_.end());
  Watcher watcher = std::move(found->second);
  waiting_.erase(found);
  times_.erase({watcher.until, name});
  of_one_key_.erase({watcher.registry, watcher.asked.range.from, name});
  of_many_.erase({watcher.registry, name});
  return watcher;
}

void Watchers::WakeOne(Name name, Revision shown) {
  Watcher& watcher = woken_.emplace_back(Take(name));
  if (watcher.gathers) return;
  watcher.asked.after = std::max(watcher.asked.after, shown);
}

void Watchers::Wake(const ChangeView& change, Revision shown) {
  if (waiting_.empty()) return;
  const Revision registry = change.registry;
  const std::string key(change.key);
  std::vector<Name> woken;
  const auto consider = [&](const Name& name) {
    const Changes& asked = waiting_.at(name).asked;
    // The client may have heard more elsewhere than this member has applied.
    if (change.revision > asked.after && Matches(asked, change)) {
      woken.push_back(name);
    }
  };
  for (auto it = of_one_key_.lower_bound({registry, key, Name()});
       it != of_one_key_.end() && std::get<0>(*it) == registry &&
       std::get<1>(*it) == key;
       ++it) {
    consider(std::get<2>(*it));
  }
  for (auto it = of_many_.lower_bound({registry, Name()});
       it != of_many_.end() && it->first == registry; ++it) {
    consider(it->second);
  }
  for (const Name& name : woken) WakeOne(name, shown);
}

void Watchers::WakeAll(Revision shown) {
  while (!waiting_.empty()) WakeOne(waiting_.begin()->first, shown);
}

void Watchers::WakeForNewRegistry() {
  const std::vector<std::pair<Revision, Name>> waiting_for_it(
      of_many_.begin(), of_many_.lower_bound({Revision(1), Name()}));
  for (const auto& [registry, name] : waiting_for_it) {
    WakeOne(name, Revision(0));
  }
}

std::vector<Watcher> Watchers::TakeWoken(size_t most) {
  const auto end = woken_.begin() +
                   static_cast<std::ptrdiff_t>(std::min(most, woken_.size()));
  std::vector<Watcher> first(std::move_iterator(woken_.begin()),
                             std::move_iterator(end));
  woken_.erase(woken_.begin(), end);
  return first;
}

std::vector<Watcher> Watchers::TakeDue(raft::Time now) {
  std::vector<Watcher> due;
  while (!times_.empty() && times_.begin()->first <= now) {
    due.push_back(Take(times_.begin()->second));
  }
  return due;
}

void Watchers::Drop(ConnectionId connection) {
  auto it = waiting_.lower_bound({connection, 0});
  while (it != waiting_.end() && it->first.first == connection) {
    Take(it->first);
    it = waiting_.lower_bound({connection, 0});
  }
  std::erase_if(woken_, [connection](const Watcher& watcher) {
    return watcher.connection == connection;
  });
}

void Watchers::Wake(Watcher watcher) { woken_.push_back(std::move(watcher)); }

raft::Time Watchers::NextDeadline() const {
  if (!woken_.empty()) return raft::Time();
  return times_.empty() ? raft::Time::Never() : times_.begin()->first;
}

}  // namespace raregistry::registry
