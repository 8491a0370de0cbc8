// This code only imitates releases before 1.5, so its behavior must never
// change. See Behavior::budgets_turns.
#include <algorithm>
#include <utility>
#include <vector>

#include "registry/watch/watchers.h"

namespace raregistry::registry {

void Watchers::LegacySort(std::vector<WatchId>* found) const {
  std::ranges::sort(*found, {}, [this](const WatchId& id) {
    return std::pair(!waiting_.at(id).watcher.asked.range.one(), id);
  });
}

void Watchers::LegacyWakeGroup(GroupId group, Revision shown) {
  std::vector<WatchId> all;
  for (const auto& [id, waiting] : waiting_) {
    if (waiting.group == group) all.push_back(id);
  }
  for (const WatchId& id : all) Wake(id, shown);
}

std::vector<Watcher> Watchers::LegacyTakeDue(raft::Time now) {
  std::vector<Watcher> due;
  while (!times_.empty() && times_.begin()->first <= now) {
    Count(due.emplace_back(Remove(times_.begin()->second)), -1);
  }
  return due;
}

}  // namespace raregistry::registry
