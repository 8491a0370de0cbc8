// The part of Activations that refuses late calls and evicts idle actors.
#include <algorithm>
#include <string>

#include "registry/actors/activations.h"

namespace raregistry::registry {
namespace {

// Allows for the rest of a batch, its commit and the response.
constexpr raft::Duration kResponseTime = raft::Millis(100);
// A check visits the whole queue, so checks must not be frequent.
constexpr raft::Duration kQueueCheckInterval = raft::Millis(20);
constexpr size_t kEvictionSample = 32;
// Limits the actors beyond max_active, which wait for their stop or release.
constexpr uint64_t kEvictingMax = 128;

}  // namespace

Activations::Durations Activations::DurationsOf(const Actor& actor,
                                                const Request& request) const {
  const auto& durations = hosts_.at(actor.host).durations;
  const auto found = durations.find(request.call.method);
  return found == durations.end() ? Durations() : found->second;
}

// The estimate ignores a single slow run. It can still be wrong, so every call
// may wait for half of its timeout.
raft::Time Activations::LatestStart(const Actor& actor,
                                    const Request& request) const {
  const auto [last, before] = DurationsOf(actor, request);
  const int64_t timeout = (request.call.deadline - request.arrived).value();
  const int64_t needed = std::min(last, before).value() +
                         std::min(kResponseTime.value(), timeout / 4);
  return request.arrived +
         raft::Duration(std::max(timeout - needed, timeout / 2));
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
    Advance(actor, env);
  }
}

// Refuses the calls that can no longer finish in time. The calls that follow a
// refusal return to their caller, which sends them again.
void Activations::ShedQueue(Actor* actor, Env* env) {
  const bool awaits_cluster =
      actor->phase != Phase::kIdle && actor->phase != Phase::kRunning;
  for (auto next = actor->queue.begin(); next != actor->queue.end();) {
    const auto request = next++;
    const raft::Time latest = LatestStart(*actor, *request);
    if (latest <= env->now) {
      const bool slow_cluster =
          awaits_cluster &&
          env->now - actor->last_run >= actor->last_run - request->arrived;
      NoteRefusal(actor, *request);
      Answer(&actor->queue, request, CallOutcome::kFull,
             slow_cluster ? "the actor's host is waiting for the cluster"
                          : std::string(kActorOverloaded),
             env);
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
    if (actor.CanMakeRoom() &&
        (oldest == nullptr || actor.idle_at < oldest->idle_at)) {
      oldest = &actor;
    }
  }
  if (oldest == nullptr) return false;
  Stop(oldest->id, ActorStopReason::kIdle, env);
  return true;
}

}  // namespace raregistry::registry
