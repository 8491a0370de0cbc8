// This code only imitates releases before 1.5, so its behavior must never
// change. See Behavior::budgets_turns.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "registry/node/node.h"
#include "registry/node/watch_service.h"

namespace raregistry::registry {

void Node::LegacyFreeEnded(uint64_t applied) {
  const uint64_t most = behavior().frees_names_in_steps()
                            ? config_.limits.freed_per_turn
                            : UINT64_MAX;
  state_.FreeEnded(most + std::min(applied, UINT64_MAX - most));
}

void WatchService::LegacyFollowChanges(StateMachine* state,
                                       TurnBudget* budget) {
  const Revision shown = history_.through();
  history_.Add(state->holds(), state->changes(), state->told_through());
  state->ClearChanges();
  history_.Advance(budget, &watchers_);
  const std::vector<RegistryDrop> drops = state->TakeDrops();
  for (const RegistryDrop& drop : drops) history_.AddDrop(drop);
  if (history_.begin() > shown || !drops.empty()) {
    watchers_.WakeAllAtOnce(shown);
  }
}

void WatchService::LegacyFlush(const Context& context) {
  constexpr size_t kAnswersOfATurn = 4;
  if (CutOff(context)) {
    WakeAll();
    while (const std::optional<Watcher> watcher = watchers_.TakeWoken()) {
      context.redirect({watcher->connection, watcher->request});
    }
    return;
  }
  WakeForRegistriesAndAccounts(context);
  for (Watcher& watcher : watchers_.LegacyTakeDue(context.now)) {
    if (watcher.gathers) {
      watchers_.AddWoken(std::move(watcher));
      continue;
    }
    // No change matched, but the history may no longer reach back to `after`.
    watcher.asked.after = std::max(watcher.asked.after, history_.through());
    Serve(std::move(watcher), 0, context);
  }
  std::vector<Watcher> woken;
  while (woken.size() < kAnswersOfATurn) {
    std::optional<Watcher> watcher = watchers_.TakeWoken();
    if (!watcher.has_value()) break;
    woken.push_back(*std::move(watcher));
  }
  context.woken += woken.size();
  std::ranges::sort(woken, {}, [](const Watcher& watcher) {
    return std::pair(watcher.connection, watcher.request);
  });
  for (size_t first = 0, end = 0; first < woken.size(); first = end) {
    while (end < woken.size() &&
           woken[end].connection == woken[first].connection) {
      ++end;
    }
    const size_t share = context.config.limits.changes_bytes / (end - first);
    for (size_t i = first; i < end; ++i) {
      Serve(woken[i], share, context);
    }
  }
}

}  // namespace raregistry::registry
