// Requests for changes: answered from what this member has applied, at once or
// when there are some.
#include <algorithm>
#include <utility>
#include <vector>

#include "registry/node/node.h"

namespace raregistry::registry {
namespace {

// See Watcher::ready_at.
constexpr raft::Duration kGather = raft::Millis(10);
// Shorter than a client's timeout for one attempt.
constexpr raft::Duration kHistoryPatience = raft::Millis(500);
// Answers of a turn: a write of the next turn must not wait for a hundred.
constexpr size_t kAnswersOfATurn = 4;

}  // namespace

// The state is another one: loaded at the start, or received.
void Node::FollowState() {
  state_.TellChanges();
  const Revision shown = history_.through();
  history_.Begin(state_.applied());
  watchers_.WakeAll(shown);
}

void Node::OnChanges(ConnectionId connection, uint64_t request,
                     const Changes& asked, bool identities, Effects* effects) {
  ++counters_.watches;
  if (CutOff() || watchers_.size() >= config_.limits.watchers) {
    Failure failure{.error = Error::kUnavailable,
                    .detail = std::string(kOverloaded)};
    if (CutOff()) failure = NotLeader();
    return Answer(connection, request, std::move(failure), effects);
  }
  FollowChanges();
  AnswerOrWait({.connection = connection,
                .request = request,
                .asked = asked,
                .until = now_ + std::min(asked.wait, kChangesWaitMax),
                .ready_at = now_ + std::min(asked.wait, kGather),
                .identities = identities},
               config_.limits.changes_bytes, effects);
}

// A registry that is not there yet is waited for as well: a program may watch
// it before the first name is registered.
void Node::AnswerOrWait(Watcher watcher, size_t bytes_max, Effects* effects) {
  const Changes& asked = watcher.asked;
  // Each time anew: a right may have ended since the question.
  if (const Failure refusal =
          access_.Refusal(permissions(), watcher.connection, asked);
      refusal.error != Error::kOk) {
    if (refusal.error == Error::kUnavailable) {
      return Answer(watcher.connection, watcher.request, refusal, effects);
    }
    return Answer(watcher.connection, watcher.request,
                  ReadReply{.error = refusal.error,
                            .detail = refusal.detail,
                            .revision = state_.applied()},
                  effects);
  }
  if (asked.newest != 0) return AnswerHistory(watcher, effects);
  const std::optional<Revision> registry = state_.CreatedOf(asked.registry);
  ReadReply reply;
  // Of what is forgotten, a drop of this registry may be a part:
  //   a watch has seen revision 100; "jobs" is dropped at 110, and at 120 so
  //   many other registries that this member forgets the drop of "jobs"; the
  //   watch would wait for the next "jobs", and keep the names of the last one
  // (Of a registry that stands, History::Read sees it.)
  const bool dropped =
      (!registry.has_value() && asked.after < history_.begin()) ||
      history_.DroppedSince(asked.registry, asked.after);
  if (dropped) {
    reply.error = Error::kCompacted;
    reply.detail = "changes";
    reply.revision = std::max(asked.after, history_.through());
  } else if (registry.has_value()) {
    History::FindIdentity of_open;
    if (watcher.identities) {
      of_open = [this](SessionId id) { return state_.FindIdentity(id); };
    }
    reply = history_.Read(asked, *registry, bytes_max, of_open);
  } else if (asked.after > state_.applied()) {
    reply.revision = asked.after;  // by then it may have been created
  } else {
    reply.error = Error::kNotFound;
    reply.detail = "registry";
    reply.revision = state_.applied();
  }
  const bool missing = !registry.has_value() && !dropped;
  const bool changed = reply.error == Error::kOk && !reply.changes.empty();
  const bool answers = changed ? watcher.ready_at <= now_
                               : watcher.until <= now_ ||
                                     (!missing && reply.error != Error::kOk);
  if (answers) {
    return Answer(watcher.connection, watcher.request, std::move(reply),
                  effects);
  }
  if (changed) {
    watcher.gathers = true;
    watcher.until = watcher.ready_at;
  }
  watcher.registry = registry.value_or(Revision(0));
  watchers_.Add(std::move(watcher));
}

void Node::AnswerHistory(const Watcher& watcher, Effects* effects) {
  const Changes& asked = watcher.asked;
  // This member lags, or is still freeing the names of an ended session.
  if (asked.through > history_.through()) {
    if (now_ < watcher.ready_at + kHistoryPatience) {
      Watcher later = watcher;
      later.gathers = true;
      later.until = now_ + kGather;
      return watchers_.Add(std::move(later));
    }
    return Answer(watcher.connection, watcher.request,
                  Failure{.error = Error::kUnavailable}, effects);
  }
  ReadReply reply{.error = Error::kNotFound,
                  .detail = "registry",
                  .revision = state_.applied()};
  if (const auto registry = state_.CreatedOf(asked.registry)) {
    reply = history_.ReadNewest(
        asked, *registry, config_.limits.changes_bytes,
        [this](SessionId id) { return state_.FindIdentity(id); });
    reply.history->node = config_.raft.self;
  }
  Answer(watcher.connection, watcher.request, std::move(reply), effects);
}

void Node::FollowChanges() {
  const Revision shown = history_.through();
  for (const EndedIdentity& ended : state_.ended_identities()) {
    history_.AddEnded(ended);
  }
  for (const SessionDeparture& departure : state_.departures()) {
    if (departure.cause == RemovalCause::kExited) continue;
    history_.AddCause(departure.revision, departure.cause);
    if (departure.cause != RemovalCause::kEvicted) {
      lost_sessions_.Add(departure);
    }
  }
  history_.Follow(
      state_.changes(), state_.told_through(),
      [&](const ChangeView& change) { watchers_.Wake(change, shown); });
  state_.ClearChanges();
  const auto drops = state_.TakeDrops();
  for (const auto& [name, at] : drops) history_.AddDrop(name, at);
  // More has changed at once than is kept: any watcher may have missed some.
  // And those of a registry that is gone have to begin again.
  if (history_.begin() > shown || !drops.empty()) watchers_.WakeAll(shown);
}

// All that a turn has changed goes into one answer.
void Node::AnswerWatchers(Effects* effects) {
  FollowChanges();
  if (CutOff()) {
    watchers_.WakeAll(history_.through());
    for (const Watcher& watcher : watchers_.TakeWoken()) {
      Answer(watcher.connection, watcher.request, NotLeader(), effects);
    }
    return;
  }
  if (std::exchange(registries_seen_, state_.registries_changed()) !=
      state_.registries_changed()) {
    watchers_.WakeForNewRegistry();
  }
  // Who may not see what comes next hears it now. A change that was pending
  // (pending_permissions.h) has woken them in OnCommitted.
  if (accounts_seen_ <= state_.applied() &&
      std::exchange(accounts_seen_, state_.accounts_changed()) !=
          state_.accounts_changed()) {
    watchers_.WakeAll(history_.through());
  }
  for (Watcher& watcher : watchers_.TakeDue(now_)) {
    if (watcher.gathers) {
      watchers_.Wake(std::move(watcher));
      continue;
    }
    // None that it asked for, though some may be forgotten since it did.
    watcher.asked.after = std::max(watcher.asked.after, history_.through());
    AnswerOrWait(std::move(watcher), 0, effects);
  }
  std::vector<Watcher> woken = watchers_.TakeWoken(kAnswersOfATurn);
  counters_.watches_woken += woken.size();
  std::ranges::sort(woken, {}, [](const Watcher& watcher) {
    return std::pair(watcher.connection, watcher.request);
  });
  for (size_t first = 0, end = 0; first < woken.size(); first = end) {
    while (end < woken.size() &&
           woken[end].connection == woken[first].connection) {
      ++end;
    }
    // Together as much as one alone, so that a client that watches much is not
    // taken for one that does not read.
    const size_t share = config_.limits.changes_bytes / (end - first);
    for (size_t i = first; i < end; ++i) {
      AnswerOrWait(woken[i], share, effects);
    }
  }
}

void Node::NoteLeader() {
  if (raft_.leader().valid()) {
    leader_lost_at_ = raft::Time::Never();
  } else if (leader_lost_at_ == raft::Time::Never()) {
    leader_lost_at_ = now_;
  }
}

raft::Time Node::WatchersDeadline() const {
  if (watchers_.size() == 0 || leader_lost_at_ == raft::Time::Never()) {
    return watchers_.NextDeadline();
  }
  return std::min(watchers_.NextDeadline(),
                  leader_lost_at_ + config_.raft.election);
}

// A member that hears of no leader for an election timeout may have lost the
// others, while names change there: its watchers must ask another member.
bool Node::CutOff() const {
  if (IsStalledFollower()) return true;
  return leader_lost_at_ != raft::Time::Never() &&
         now_ - leader_lost_at_ >= config_.raft.election;
}

}  // namespace raregistry::registry
