// Connects the node to its WatchService.
#include <optional>
#include <utility>

#include "registry/node/node.h"

namespace raregistry::registry {

WatchService::Context Node::WatchContext(Effects* effects) {
  return {.config = config_,
          .raft = raft_,
          .state = state_,
          .access = access_,
          .now = now_,
          .unused_memory = UnusedMemory(),
          .output_full = backlog_.output_full(),
          .reserve_open = backlog_.reserve_open(),
          .stalled = IsStalledFollower(),
          .budget = budget_,
          .accounts_seen = accounts_seen_,
          .woken = counters_.watches_woken,
          .refused = counters_.watches_refused,
          .respond =
              [this, effects](WatchId id, ResponseBody&& body) {
                Answer(id.first, id.second, std::move(body), effects);
              },
          .redirect =
              [this, effects](WatchId id) {
                Answer(id.first, id.second, NotLeader(), effects);
              }};
}

// The state has been replaced: it was loaded at the start, or received.
void Node::FollowState() {
  state_.TellChanges();
  state_.BoundCosts(StateMachine::ProcessNamesMax(budget_));
  state_.set_behavior(behavior());
  watches_.OnStateReplaced(state_.applied());
  removals_.Begin(state_.applied());
}

void Node::FollowChanges() {
  removals_.Follow(state_, limits().Batch(RemovalLog::kKeptMax));
  for (const SessionDeparture& departure : state_.departures()) {
    if (departure.cause != RemovalCause::kExited) lost_sessions_.Add(departure);
  }
  watches_.FollowChanges(&state_, &budget_);
}

void Node::OnChanges(ConnectionId connection, uint64_t request,
                     const Changes& asked, bool identities, Effects* effects) {
  ++counters_.watches;
  const WatchService::Context context = WatchContext(effects);
  std::optional<Watcher> watcher =
      watches_.Admit({connection, request}, asked, identities, context);
  if (!watcher.has_value()) return;
  FollowChanges();
  watches_.Serve(*std::move(watcher), config_.limits.changes_bytes, context);
}

void Node::AnswerWatchers(Effects* effects) {
  FollowChanges();
  watches_.Flush(WatchContext(effects));
}

void Node::NoteLeader() { watches_.OnLeader(raft_.leader().valid(), now_); }

}  // namespace raregistry::registry
