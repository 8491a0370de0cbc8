#include "registry/node/watch_service.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <variant>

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
// While the clients' queues and their reserve are full, only such responses
// are sent.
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

WatchService::WatchService(const Limits& limits, raft::Behavior behavior)
    : legacy_scheduling_(!behavior.budgets_turns()),
      history_(limits.history_changes, limits.history_drops,
               limits.history_bytes, legacy_scheduling_, limits.batch_items),
      watchers_(legacy_scheduling_, limits.batch_items) {}

void WatchService::OnStateReplaced(Revision applied) {
  WakeAll();
  history_.Begin(applied);
}

Failure WatchService::Refusal(ConnectionId connection, const Changes& asked,
                              const Context& context) const {
  const uint64_t count_max = context.config.limits.watchers;
  const uint64_t bytes_max =
      kWatchBytesPerRequestByte * context.config.limits.request_bytes +
      context.unused_memory / 2;
  Failure overloaded{Error::kUnavailable, std::string(kOverloaded)};
  if (legacy_scheduling_) {
    return watchers_.size() < count_max ? Failure{Error::kOk} : overloaded;
  }
  if (watchers_.size() < count_max && watchers_.bytes() < bytes_max) {
    return {Error::kOk};
  }
  const size_t own = watchers_.CountOf(connection);
  const bool waits = asked.newest == 0 && asked.wait > raft::Duration(0);
  // Another node would not help this client for long, so it stays here.
  if (waits && own >= context.config.limits.Batch(kManyWatches)) {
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

std::optional<Watcher> WatchService::Admit(WatchId id, const Changes& asked,
                                           bool identities,
                                           const Context& context) {
  const auto [connection, request] = id;
  // A client cancels a watch by repeating its request without a wait.
  if (asked.wait == raft::Duration(0) && !legacy_scheduling_) {
    watchers_.Cancel(id);
  }
  if (CutOff(context)) {
    context.redirect(id);
    return std::nullopt;
  }
  if (Failure refusal = Refusal(connection, asked, context);
      refusal.error != Error::kOk) {
    if (!legacy_scheduling_) ++context.refused;
    context.respond(id, std::move(refusal));
    return std::nullopt;
  }
  Watcher watcher{.connection = connection,
                  .request = request,
                  .asked = asked,
                  .until = context.now + std::min(asked.wait, kChangesWaitMax),
                  .ready_at = context.now + std::min(asked.wait, kGather),
                  .identities = identities};
  if (!context.budget.Has(Job::kWatches) || watchers_.paused(connection) ||
      (!legacy_scheduling_ && watchers_.has_woken())) {
    watchers_.AddWoken(std::move(watcher));
    return std::nullopt;
  }
  return watcher;
}

uint64_t WatchService::Serve(Watcher watcher, size_t bytes_max,
                             const Context& context) {
  const WatchId id{watcher.connection, watcher.request};
  Response response = AnswerOrWait(std::move(watcher), bytes_max, context);
  if (!response.has_value()) return 0;
  const auto* reply = std::get_if<ReadReply>(&*response);
  const uint64_t bytes =
      reply == nullptr ? kRegistrationBytes : BytesOfChanges(*reply);
  context.respond(id, *std::move(response));
  return bytes;
}

// A registry that is not there yet is waited for as well: a program may watch
// it before the first name is registered.
WatchService::Response WatchService::AnswerOrWait(Watcher watcher,
                                                  size_t bytes_max,
                                                  const Context& context) {
  const Changes& asked = watcher.asked;
  const WorkCause cause{watcher.connection, SessionId(), Changes::kName};
  context.budget.Spend(Job::kWatches, WorkOf(3, 0), cause);
  // The watch that this one cancels may have been queued ahead of it.
  if (asked.wait == raft::Duration(0) && !legacy_scheduling_) {
    watchers_.Cancel({watcher.connection, watcher.request});
  }
  // A permission may have ended since the request arrived.
  if (const Failure refusal = context.access.Refusal(
          {context.raft, context.state, context.accounts_seen},
          watcher.connection, asked);
      refusal.error != Error::kOk) {
    if (refusal.error == Error::kUnavailable) return refusal;
    return ReadReply{.error = refusal.error,
                     .detail = refusal.detail,
                     .revision = context.state.applied()};
  }
  if (asked.newest == 0) {
    return AnswerChangesOrWait(std::move(watcher), bytes_max, context);
  }
  if (context.output_full) {
    watchers_.Hold(std::move(watcher));
    return std::nullopt;
  }
  return AnswerHistory(watcher, context);
}

WatchService::Response WatchService::AnswerChangesOrWait(
    Watcher watcher, size_t bytes_max, const Context& context) {
  const Changes& asked = watcher.asked;
  const WorkCause cause{watcher.connection, SessionId(), Changes::kName};
  const bool full = context.output_full;
  const size_t reserved =
      context.reserve_open ? context.config.limits.reserved_response_bytes : 0;
  const size_t short_bytes = std::max(kShortResponseBytes, reserved / 2);
  if (full) bytes_max = std::min(bytes_max, short_bytes);
  const std::optional<Revision> registry =
      context.state.CreatedOf(asked.registry);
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
      of_open = [&context](SessionId id) {
        return context.state.FindIdentity(id);
      };
    }
    // A watcher that will gather only needs to know whether there is a change.
    reply =
        history_.Read(asked, *registry,
                      watcher.ready_at <= context.now ? bytes_max : 0, of_open);
    context.budget.Spend(
        Job::kWatches,
        WorkOfResponse(reply) +
            kStepWork / 2 * history_.CountAfter(*registry, asked.after),
        cause);
  } else if (asked.after > context.state.applied()) {
    reply.revision = asked.after;  // by then it may have been created
  } else {
    reply.error = Error::kNotFound;
    reply.detail = "registry";
    reply.revision = context.state.applied();
  }
  const bool missing = !registry.has_value() && !reload.has_value();
  const bool changed = reply.error == Error::kOk && !reply.changes.empty();
  const bool answers = changed ? watcher.ready_at <= context.now
                               : watcher.until <= context.now ||
                                     (!missing && reply.error != Error::kOk);
  if (answers && full && BytesOfChanges(reply) > 2 * short_bytes) {
    watchers_.Hold(std::move(watcher));
    return std::nullopt;
  }
  if (answers) return reply;
  if (changed) {
    watcher.gathers = true;
    watcher.until = watcher.ready_at;
  }
  watcher.registry = registry.value_or(Revision(0));
  const Revision checked =
      missing ? asked.after : std::max(asked.after, through);
  watchers_.Add(std::move(watcher), checked);
  return std::nullopt;
}

WatchService::Response WatchService::AnswerHistory(const Watcher& watcher,
                                                   const Context& context) {
  const Changes& asked = watcher.asked;
  const std::optional<Revision> registry =
      context.state.CreatedOf(asked.registry);
  // This member lags, or is still freeing the names of an ended session.
  if (asked.through > history_.through(registry.value_or(Revision()))) {
    if (context.now < watcher.ready_at + kHistoryPatience) {
      Watcher later = watcher;
      later.gathers = true;
      later.until = context.now + kGather;
      watchers_.Add(std::move(later), Revision());
      return std::nullopt;
    }
    return Failure{.error = Error::kUnavailable};
  }
  ReadReply reply{.error = Error::kNotFound,
                  .detail = "registry",
                  .revision = context.state.applied()};
  if (registry.has_value()) {
    reply = history_.ReadNewest(
        asked, *registry, context.config.limits.changes_bytes,
        [&context](SessionId id) { return context.state.FindIdentity(id); });
    reply.history->node = context.config.raft.self;
    context.budget.Spend(Job::kWatches, kStepWork / 2 * kHistoryChanges);
  }
  return reply;
}

void WatchService::FollowChanges(StateMachine* state, TurnBudget* budget) {
  for (const EndedIdentity& ended : state->ended_identities()) {
    history_.AddEnded(ended);
  }
  for (const SessionDeparture& departure : state->departures()) {
    if (departure.cause == RemovalCause::kExited) continue;
    history_.AddCause(departure.revision, departure.cause);
  }
  if (legacy_scheduling_) return LegacyFollowChanges(state, budget);
  history_.Add(state->holds(), state->changes(), state->applied());
  state->ClearChanges();
  history_.Advance(budget, &watchers_);
  // The watchers of a registry that is gone have to begin again.
  for (const RegistryDrop& drop : state->TakeDrops()) {
    history_.AddDrop(drop);
    watchers_.OnGap(drop.registry, Revision());
  }
}

void WatchService::CatchUp(const StateMachine& state) {
  TurnBudget unlimited = TurnBudget::Unlimited();
  history_.Advance(&unlimited, nullptr);
  registries_seen_ = state.registries_changed();
}

void WatchService::WakeForRegistriesAndAccounts(const Context& context) {
  if (std::exchange(registries_seen_, context.state.registries_changed()) !=
      context.state.registries_changed()) {
    watchers_.OnGap(/*registry=*/Revision(), /*shown=*/Revision());
  }
  // A watcher that has lost its permission learns of that now. A pending change
  // (pending_permissions.h) already woke the watchers when it was applied.
  if (context.accounts_seen <= context.state.applied() &&
      std::exchange(context.accounts_seen, context.state.accounts_changed()) !=
          context.state.accounts_changed()) {
    WakeAll();
  }
}

// All that a turn has changed goes into one answer.
void WatchService::Flush(const Context& context) {
  if (legacy_scheduling_) return LegacyFlush(context);
  const bool cut_off = CutOff(context);
  if (cut_off) WakeAll();
  WakeForRegistriesAndAccounts(context);
  watchers_.Sweep(context.now, history_, &context.budget);
  // The responses to a connection share one size limit, so that a client with
  // many watches is not mistaken for a client that does not read.
  const uint64_t bytes_max = context.config.limits.changes_bytes;
  std::map<ConnectionId, uint64_t> sent;
  while (context.budget.Has(Job::kWatches)) {
    std::optional<Watcher> watcher =
        watchers_.TakeWoken(/*also_held=*/!context.output_full);
    if (!watcher.has_value()) break;
    const ConnectionId connection = watcher->connection;
    if (cut_off) {
      context.budget.Spend(Job::kWatches, kItemWork);
      context.redirect({connection, watcher->request});
      continue;
    }
    context.woken += watcher->gathers || context.now < watcher->until ? 1 : 0;
    uint64_t& bytes = sent[connection];
    bytes += Serve(*std::move(watcher), bytes_max - bytes, context);
    if (2 * bytes > bytes_max) watchers_.Pause(connection, true);
  }
  for (const auto& [connection, bytes] : sent) {
    watchers_.Pause(connection, false);
  }
}

void WatchService::OnLeader(bool known, raft::Time now) {
  if (known) {
    leader_lost_at_ = raft::Time::Never();
  } else if (leader_lost_at_ == raft::Time::Never()) {
    leader_lost_at_ = now;
  }
}

raft::Time WatchService::NextDeadline(raft::Duration election) const {
  if (!watchers_.waits_for_changes() ||
      leader_lost_at_ == raft::Time::Never()) {
    return watchers_.NextDeadline();
  }
  return std::min(watchers_.NextDeadline(), leader_lost_at_ + election);
}

// A member that hears of no leader for an election timeout may have lost the
// others, while names change there: its watchers must ask another member.
bool WatchService::CutOff(const Context& context) const {
  if (context.stalled) return true;
  return leader_lost_at_ != raft::Time::Never() &&
         context.now - leader_lost_at_ >= context.config.raft.election;
}

}  // namespace raregistry::registry
