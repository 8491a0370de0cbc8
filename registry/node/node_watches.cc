// Requests for changes: answered from what this member has applied, at once or
// when there are some.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "registry/node/node.h"
#include "registry/node/read_cost.h"

namespace raregistry::registry {
namespace {

// See Watcher::ready_at.
constexpr raft::Duration kGather = raft::Millis(10);
// Shorter than a client's timeout for one attempt.
constexpr raft::Duration kHistoryPatience = raft::Millis(500);
// A connection with so many watches gets only half of the reserve, and none.
constexpr size_t kFewWatches = 4;
constexpr size_t kManyWatches = 256;
// While the clients' queues are full, only such responses are sent.
constexpr size_t kShortResponseBytes = 4 << 10;

uint64_t BytesOfChanges(const ReadReply& reply) {
  uint64_t bytes = kRegistrationBytes / 2;
  for (const RegistrationChange& change : reply.changes) {
    bytes += kRegistrationBytes + change.key.size() +
             TextBytesOf(change.registration.value) +
             (change.before ? TextBytesOf(*change.before) : 0);
  }
  return bytes;
}

}  // namespace

// The state is another one: loaded at the start, or received.
void Node::FollowState() {
  state_.TellChanges();
  if (budget_.limited()) state_.BoundCosts(budget_.share() / WorkOf(16, 0));
  watchers_.WakeAll(history_);
  history_.Begin(state_.applied());
  removals_.Begin(state_.applied());
}

Failure Node::RefusalForWatch(ConnectionId connection,
                              const Changes& asked) const {
  const uint64_t count_max = config_.limits.watchers;
  const uint64_t bytes_max =
      kWatchBytesPerRequestByte * config_.limits.request_bytes +
      UnusedMemory() / 2;
  Failure overloaded{Error::kUnavailable, std::string(kOverloaded)};
  if (!budget_.limited()) {
    return watchers_.size() < count_max ? Failure{Error::kOk} : overloaded;
  }
  if (watchers_.size() < count_max && watchers_.bytes() < bytes_max) {
    return {Error::kOk};
  }
  const size_t own = watchers_.CountOf(connection);
  const bool waits = asked.newest == 0 && asked.wait > raft::Duration(0);
  // Another node would not help this client for long, so it stays here.
  if (waits && own >= kManyWatches) {
    return {Error::kUnavailable,
            std::string(kTooManyWatches) +
                (watchers_.size() >= count_max
                     ? "a node holds at most " + std::to_string(count_max)
                     : "the node's memory limit allows about " +
                           std::to_string(watchers_.size()))};
  }
  const auto most = [&](uint64_t limit) {
    return waits && own >= kFewWatches ? (limit + WithReserve(limit)) / 2
                                       : WithReserve(limit);
  };
  return watchers_.size() < most(count_max) &&
                 watchers_.bytes() < most(bytes_max)
             ? Failure{Error::kOk}
             : overloaded;
}

void Node::OnChanges(ConnectionId connection, uint64_t request,
                     const Changes& asked, bool identities, Effects* effects) {
  ++counters_.watches;
  // A client cancels a watch by repeating its request without a wait.
  if (asked.wait == raft::Duration(0) && budget_.limited()) {
    watchers_.Cancel({connection, request});
  }
  if (CutOff()) return Answer(connection, request, NotLeader(), effects);
  if (Failure refusal = RefusalForWatch(connection, asked);
      refusal.error != Error::kOk) {
    counters_.watches_refused += budget_.limited() ? 1 : 0;
    return Answer(connection, request, std::move(refusal), effects);
  }
  Watcher watcher{.connection = connection,
                  .request = request,
                  .asked = asked,
                  .until = now_ + std::min(asked.wait, kChangesWaitMax),
                  .ready_at = now_ + std::min(asked.wait, kGather),
                  .identities = identities};
  if (!budget_.Has(Job::kWatches) || watchers_.paused(connection) ||
      (budget_.limited() && watchers_.has_woken())) {
    return watchers_.AddWoken(std::move(watcher));
  }
  FollowChanges();
  AnswerOrWait(std::move(watcher), config_.limits.changes_bytes, effects);
}

// A registry that is not there yet is waited for as well: a program may watch
// it before the first name is registered.
void Node::AnswerOrWait(Watcher watcher, size_t bytes_max, Effects* effects) {
  const Changes& asked = watcher.asked;
  const WorkCause cause{watcher.connection, SessionId(), Changes::kName};
  budget_.Spend(Job::kWatches, WorkOf(3, 0), cause);
  // The watch that this one cancels may have been queued ahead of it.
  if (asked.wait == raft::Duration(0) && budget_.limited()) {
    watchers_.Cancel({watcher.connection, watcher.request});
  }
  // A permission may have ended since the request arrived.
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
  if (asked.newest == 0) {
    return AnswerChangesOrWait(std::move(watcher), bytes_max, effects);
  }
  if (backlog_.output_full()) return watchers_.Hold(std::move(watcher));
  AnswerHistory(watcher, effects);
}

void Node::AnswerChangesOrWait(Watcher watcher, size_t bytes_max,
                               Effects* effects) {
  const Changes& asked = watcher.asked;
  const WorkCause cause{watcher.connection, SessionId(), Changes::kName};
  const bool full = backlog_.output_full();
  if (full) bytes_max = std::min(bytes_max, kShortResponseBytes);
  const std::optional<Revision> registry = state_.CreatedOf(asked.registry);
  ReadReply reply;
  const std::optional<ReloadCause> reload =
      history_.WhyReload(asked.registry, registry, asked.after);
  const Revision through = history_.through(registry.value_or(Revision()));
  if (reload.has_value()) {
    reply = {.error = Error::kCompacted,
             .detail = "changes",
             .revision = std::max(asked.after, through),
             .reload = *reload};
  } else if (registry.has_value()) {
    History::FindIdentity of_open;
    if (watcher.identities) {
      of_open = [this](SessionId id) { return state_.FindIdentity(id); };
    }
    // A watcher that will gather only needs to know whether there is a change.
    reply = history_.Read(asked, *registry,
                          watcher.ready_at <= now_ ? bytes_max : 0, of_open);
    budget_.Spend(
        Job::kWatches,
        WorkOfResponse(reply) +
            kStepWork / 2 * history_.CountAfter(*registry, asked.after),
        cause);
  } else if (asked.after > state_.applied()) {
    reply.revision = asked.after;  // by then it may have been created
  } else {
    reply.error = Error::kNotFound;
    reply.detail = "registry";
    reply.revision = state_.applied();
  }
  const bool missing = !registry.has_value() && !reload.has_value();
  const bool changed = reply.error == Error::kOk && !reply.changes.empty();
  const bool answers = changed ? watcher.ready_at <= now_
                               : watcher.until <= now_ ||
                                     (!missing && reply.error != Error::kOk);
  if (answers && full && BytesOfChanges(reply) > 2 * kShortResponseBytes) {
    return watchers_.Hold(std::move(watcher));
  }
  if (answers) {
    return Answer(watcher.connection, watcher.request, std::move(reply),
                  effects);
  }
  if (changed) {
    watcher.gathers = true;
    watcher.until = watcher.ready_at;
  }
  watcher.registry = registry.value_or(Revision(0));
  const Revision checked =
      missing ? asked.after : std::max(asked.after, through);
  watchers_.Add(std::move(watcher), checked);
}

void Node::AnswerHistory(const Watcher& watcher, Effects* effects) {
  const Changes& asked = watcher.asked;
  const std::optional<Revision> registry = state_.CreatedOf(asked.registry);
  // This member lags, or is still freeing the names of an ended session.
  if (asked.through > history_.through(registry.value_or(Revision()))) {
    if (now_ < watcher.ready_at + kHistoryPatience) {
      Watcher later = watcher;
      later.gathers = true;
      later.until = now_ + kGather;
      return watchers_.Add(std::move(later), Revision());
    }
    return Answer(watcher.connection, watcher.request,
                  Failure{.error = Error::kUnavailable}, effects);
  }
  ReadReply reply{.error = Error::kNotFound,
                  .detail = "registry",
                  .revision = state_.applied()};
  if (registry.has_value()) {
    reply = history_.ReadNewest(
        asked, *registry, config_.limits.changes_bytes,
        [this](SessionId id) { return state_.FindIdentity(id); });
    reply.history->node = config_.raft.self;
    budget_.Spend(Job::kWatches, kStepWork / 2 * kHistoryChanges);
  }
  Answer(watcher.connection, watcher.request, std::move(reply), effects);
}

void Node::FollowChanges() {
  const Revision shown = history_.through();
  for (const EndedIdentity& ended : state_.ended_identities()) {
    history_.AddEnded(ended);
  }
  removals_.Follow(state_);
  for (const SessionDeparture& departure : state_.departures()) {
    if (departure.cause == RemovalCause::kExited) continue;
    history_.AddCause(departure.revision, departure.cause);
    if (departure.cause != RemovalCause::kEvicted) {
      lost_sessions_.Add(departure);
    }
  }
  history_.Add(state_.holds(), state_.changes(),
               budget_.limited() ? state_.applied() : state_.told_through());
  state_.ClearChanges();
  history_.Advance(&budget_, &watchers_);
  // The watchers of a registry that is gone have to begin again.
  const std::vector<RegistryDrop> drops = state_.TakeDrops();
  for (const RegistryDrop& drop : drops) {
    history_.AddDrop(drop);
    if (budget_.limited()) watchers_.OnGap(drop.registry, Revision());
  }
  if (!budget_.limited() && (history_.begin() > shown || !drops.empty())) {
    watchers_.WakeAllAtOnce(shown);
  }
}

void Node::WakeForRegistriesAndAccounts() {
  if (std::exchange(registries_seen_, state_.registries_changed()) !=
      state_.registries_changed()) {
    watchers_.OnGap(/*registry=*/Revision(), /*shown=*/Revision());
  }
  // Who may not see what comes next hears it now. A change that was pending
  // (pending_permissions.h) has woken them in ApplyThrough.
  if (accounts_seen_ <= state_.applied() &&
      std::exchange(accounts_seen_, state_.accounts_changed()) !=
          state_.accounts_changed()) {
    watchers_.WakeAll(history_);
  }
}

// All that a turn has changed goes into one answer.
void Node::AnswerWatchers(Effects* effects) {
  FollowChanges();
  if (!budget_.limited()) return AnswerWatchersWithoutBudget(effects);
  const bool cut_off = CutOff();
  if (cut_off) watchers_.WakeAll(history_);
  WakeForRegistriesAndAccounts();
  watchers_.Sweep(now_, history_, &budget_);
  // A connection's answers have together as much as one alone, so that a client
  // that watches much is not taken for one that does not read.
  const uint64_t bytes_max = config_.limits.changes_bytes;
  std::map<ConnectionId, uint64_t> sent;
  while (budget_.Has(Job::kWatches)) {
    std::optional<Watcher> watcher =
        watchers_.TakeWoken(/*also_held=*/!backlog_.output_full());
    if (!watcher.has_value()) break;
    const ConnectionId connection = watcher->connection;
    if (cut_off) {
      budget_.Spend(Job::kWatches, kItemWork);
      Answer(connection, watcher->request, NotLeader(), effects);
      continue;
    }
    counters_.watches_woken +=
        watcher->gathers || now_ < watcher->until ? 1 : 0;
    const size_t before = effects->size();
    uint64_t& bytes = sent[connection];
    AnswerOrWait(*std::move(watcher), bytes_max - bytes, effects);
    if (effects->size() == before) continue;
    const ResponseBody& body = std::get<Reply>(effects->back()).response.body;
    const auto* reply = std::get_if<ReadReply>(&body);
    bytes += reply == nullptr ? kRegistrationBytes : BytesOfChanges(*reply);
    if (2 * bytes > bytes_max) watchers_.Pause(connection, true);
  }
  for (const auto& [connection, bytes] : sent) {
    watchers_.Pause(connection, false);
  }
}

// As releases before 1.5 did, for their traces.
void Node::AnswerWatchersWithoutBudget(Effects* effects) {
  constexpr size_t kAnswersOfATurn = 4;
  if (CutOff()) {
    watchers_.WakeAll(history_);
    while (const std::optional<Watcher> watcher = watchers_.TakeWoken()) {
      Answer(watcher->connection, watcher->request, NotLeader(), effects);
    }
    return;
  }
  WakeForRegistriesAndAccounts();
  for (Watcher& watcher : watchers_.TakeDue(now_)) {
    if (watcher.gathers) {
      watchers_.AddWoken(std::move(watcher));
      continue;
    }
    // None that it asked for, though some may be forgotten since it did.
    watcher.asked.after = std::max(watcher.asked.after, history_.through());
    AnswerOrWait(std::move(watcher), 0, effects);
  }
  std::vector<Watcher> woken;
  while (woken.size() < kAnswersOfATurn) {
    std::optional<Watcher> watcher = watchers_.TakeWoken();
    if (!watcher.has_value()) break;
    woken.push_back(*std::move(watcher));
  }
  counters_.watches_woken += woken.size();
  std::ranges::sort(woken, {}, [](const Watcher& watcher) {
    return std::pair(watcher.connection, watcher.request);
  });
  for (size_t first = 0, end = 0; first < woken.size(); first = end) {
    while (end < woken.size() &&
           woken[end].connection == woken[first].connection) {
      ++end;
    }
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
  if (!watchers_.waits_for_changes() ||
      leader_lost_at_ == raft::Time::Never()) {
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
