// The part of Activations that refuses late calls and evicts idle actors.
#include <algorithm>
#include <string>

#include "registry/actors/activations.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kBatchTimeMax = raft::Millis(500);
// A check visits the whole queue, so checks must not be frequent.
constexpr raft::Duration kQueueCheckInterval = raft::Millis(20);
constexpr size_t kEvictionSample = 32;
// Limits the actors beyond max_active, which wait for their stop or release.
constexpr uint64_t kEvictingMax = 128;

}  // namespace

raft::Time Activations::LatestStart(const Request& request,
                                    raft::Time now) const {
  const HostedType& host = hosts_.at(request.host);
  return host.methods[request.method].times.LatestStart(
      request.arrived, request.call.deadline, now < host.overloaded_until,
      host.commits.usual());
}

// Commits should take at most a tenth of a busy actor's time.
raft::Duration Activations::BatchTime(const Actor& actor,
                                      raft::Time now) const {
  int64_t us = std::min(kBatchTimeMax.value(),
                        10 * hosts_.at(actor.host).commits.usual().value());
  if (us <= kBatchTime.value()) return kBatchTime;
  for (const Request& request : actor.batch) {
    us = std::min(us, (request.call.begin_by - now).value());
  }
  return std::max(kBatchTime, raft::Duration(us));
}

// Only a backlog counts as overload. After a single long wait, the other calls
// may still be served in time.
std::string_view Activations::WhyLate(const Actor& actor,
                                      const Request& request,
                                      raft::Time now) const {
  const HostedType& host = hosts_.at(actor.host);
  if (host.stuck) return kHostStuck;
  if (congested_.contains(request.ticket.connection)) {
    return "the responses are too large for the connection to the caller";
  }
  if (actor.phase == Phase::kIdle) return kActorOverloaded;
  const int64_t half = (now - request.arrived).value() / 2;
  if (actor.phase != Phase::kRunning) {
    return (now - actor.last_run).value() >= half
               ? "the actor's host is waiting for the cluster"
               : kActorOverloaded;
  }
  int64_t backlog = 0;
  for (const Request& queued : actor.queue) {
    backlog += host.methods[queued.method].times.usual().value();
  }
  return backlog < half && (now - actor.last_start).value() >= half
             ? "the call waited for a handler that is slow or hangs"
             : kActorOverloaded;
}

void Activations::OnCongestion(CallerCongested change, Env* env) {
  const std::set<ActivationId> waiting =
      std::exchange(congested_[change.connection], {});
  if (!change.congested) congested_.erase(change.connection);
  for (const ActivationId id : waiting) {
    if (Actor* actor = Find(id)) Advance(actor, env);
  }
}

// A later time leaves the timer alone, so that a call costs no timer update.
void Activations::CheckQueueBy(Actor* actor, raft::Time time) {
  if (actor->queue_check <= time) return;
  queue_checks_.erase({actor->queue_check, actor->id.value()});
  actor->queue_check = time;
  queue_checks_.emplace(time, actor->id.value());
}

void Activations::CheckQueues(Env* env) {
  while (!queue_checks_.empty() && queue_checks_.begin()->first <= env->now) {
    Actor* actor = &actors_.at(ActivationId(queue_checks_.begin()->second));
    queue_checks_.erase(queue_checks_.begin());
    actor->queue_check = raft::Time::Never();
    ShedQueue(actor, env);
    if (actor->phase == Phase::kRunning && !actor->batch.empty()) {
      raft::Time first = raft::Time::Never();
      for (const Request& request : actor->batch) {
        first = std::min(first, request.call.begin_by);
      }
      if (first > env->now) {
        CheckQueueBy(actor, first);
      } else {
        env->Emit(RecallBatch{actor->host, actor->id});
      }
    }
    Advance(actor, env);
  }
}

// Refuses the calls that can no longer finish in time. The calls that follow a
// refusal return to their caller, which sends them again.
void Activations::ShedQueue(Actor* actor, Env* env) {
  std::string_view why;
  std::map<ConnectionId, Shedding> shedding;
  for (auto next = actor->queue.begin(); next != actor->queue.end();) {
    const auto request = next++;
    const raft::Time latest = LatestStart(*request, env->now);
    const raft::Time deadline = request->call.deadline;
    // A caller with library 1.3 sheds nothing itself.
    const auto earlier = shedding.find(request->ticket.connection);
    if (latest <= env->now ||
        (earlier != shedding.end() && !request->retry &&
         earlier->second.Covers(request->arrived, deadline, env->now))) {
      if (why.empty()) {
        why = WhyLate(*actor, *request, env->now);
        Report({actor->host, ActorReport::Kind::kOverloaded, actor->key,
                request->call.method, "was refused: " + std::string(why)},
               env);
      }
      if (why == kActorOverloaded) {
        if (actor->deferred || actor->starved) {
          hosts_.at(actor->host).overloaded_until =
              env->now + (deadline - request->arrived);
        }
        shedding.try_emplace(
            request->ticket.connection,
            Shedding{env->now - request->arrived, deadline - env->now});
      }
      NoteRefusal(actor, *request);
      Answer(&actor->queue, request, CallOutcome::kFull, std::string(why), env);
    } else if (FollowsRefusal(*actor, *request)) {
      Answer(&actor->queue, request, CallOutcome::kNoProcess, "", env);
    } else {
      CheckQueueBy(actor, std::max(latest, env->now + kQueueCheckInterval));
    }
  }
}

// Stops the least recently used actor of a sample. An exact order would cost
// every call an update.
bool Activations::EvictIdleActor(HostedType* host, Env* env) {
  const uint64_t limit = host->settings.max_active;
  if (!host->settings.durable ||
      host->keys.size() - limit >= std::min(limit, kEvictingMax)) {
    return false;
  }
  const Actor* oldest = nullptr;
  auto next = host->keys.upper_bound(host->eviction_cursor);
  for (size_t i = 0; i < kEvictionSample; ++i, ++next) {
    if (next == host->keys.end()) next = host->keys.begin();
    host->eviction_cursor = next->first;
    const Actor& actor = actors_.at(next->second);
    if (actor.CanMakeRoom(env->now) &&
        (oldest == nullptr || actor.idle_at < oldest->idle_at)) {
      oldest = &actor;
    }
  }
  if (oldest == nullptr) return false;
  Stop(oldest->id, ActorStopReason::kIdle, env);
  return true;
}

}  // namespace raregistry::registry
