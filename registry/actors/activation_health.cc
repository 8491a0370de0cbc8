// The part of Activations that keeps actors away from a broken host, and tells
// the operator what the handlers do.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/actors/activations.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kSlowHandler = raft::Millis(1'000);
constexpr raft::Duration kDeclineTime = raft::Millis(2'000);
constexpr size_t kFailingKeys = 3;
constexpr size_t kEarlyReleasesMax = 1'000;  // per inspection
constexpr raft::Duration kReportInterval = raft::Millis(10'000);
// Per interval. The operator needs every key whose handler hangs.
constexpr uint32_t kHungReportsMax = 32;

}  // namespace

size_t Activations::FindMethod(const HostedType& host,
                               const std::string& name) {
  const auto found = std::ranges::partition_point(
      host.methods,
      [&](const Method& one) { return one.counts.method < name; });
  return found != host.methods.end() && found->counts.method == name
             ? found - host.methods.begin()
             : 0;
}

void Activations::OnHostList(ActorHostId id, HostList list, const Pid& own,
                             Env* env) {
  HostedType& host = hosts_.at(id);
  const bool durable = HasDurableHost(list);
  std::erase_if(list, [&](const ListedHost& one) {
    return one.process == own || !TakesActors(one, durable);
  });
  host.peers = std::move(list);
  host.knows_peers = true;
  host.outranked = durable && !host.settings.durable;
  if (host.outranked) StopAll(id, ActorStopReason::kRebalance, env);
}

bool Activations::MayServe(ActorHostId id) const {
  const HostedType& host = hosts_.at(id);
  return host.settings.durable || (host.knows_peers && !host.outranked);
}

HostHealth Activations::HealthOf(ActorHostId id) const {
  const HostedType& host = hosts_.at(id);
  if (host.stuck) return HostHealth::kStuck;
  return host.failed_starts.size() < kFailingKeys ? HostHealth::kHealthy
                                                  : HostHealth::kFailing;
}

// Once all hosts have refused, a host takes a key that it had declined, and
// stops an idle actor if it is full.
std::string Activations::WhyRefused(HostedType* host, const ActorHeader& header,
                                    Env* env) {
  if (host->outranked) return std::string(kVolatileBesideDurable);
  if (host->stuck) return std::string(kHostStuck);
  const auto found = host->declined.find(header.activate);
  if (found != host->declined.end() && !header.retry &&
      env->now < found->second.until &&
      (!found->second.lacks_method || FindMethod(*host, header.method) == 0)) {
    return found->second.why;
  }
  if (host->keys.size() < host->settings.max_active ||
      (header.retry && EvictIdleActor(host, env))) {
    return "";
  }
  return absl::StrCat(std::string(kNoRoom), " (max_active is ",
                      host->settings.max_active, ")");
}

// The host remembers the key, so that callers with library 1.3 move on too.
void Activations::Decline(HostedType* host, const std::string& key,
                          Declined declined) {
  host->prune_at = std::min(host->prune_at, declined.until);
  host->declined[key] = std::move(declined);
}

// Returns whether the request is left to another host. Earlier calls run first.
bool Activations::MovesForMethod(Actor* actor, const Request& request,
                                 Env* env) {
  if (request.method != 0 || !actor->durable || env->now < actor->stays_until) {
    return false;
  }
  HostedType& host = hosts_.at(actor->host);
  if (std::ranges::none_of(host.peers, [&](const ListedHost& peer) {
        return peer.Offers(request.call.method);
      })) {
    return false;
  }
  if (!actor->batch.empty()) return true;
  Decline(
      &host, actor->key,
      {env->now + kDeclineTime, "no host that has the method accepts the actor",
       /*lacks_method=*/true});
  actor->stop = ActorStopReason::kRebalance;
  return true;
}

void Activations::NoteFailedStart(HostedType* host, const std::string& key,
                                  const Env& env) {
  host->forgiven_at =
      env.now + raft::Duration(6 * env.options.hung_after.value());
  if (host->failed_starts.size() < kFailingKeys) {
    host->failed_starts.insert(key);
  }
}

void Activations::OnBroken(Actor* actor, const std::string& why, Env* env) {
  HostedType& host = hosts_.at(actor->host);
  actor->broken = true;
  NoteFailedStart(&host, actor->key, *env);
  Report({actor->host, ActorReport::Kind::kNotStarted, actor->key, "",
          "cannot run here: " + why},
         env);
  const bool moves = !host.peers.empty() && !actor->last_resort;
  if (moves) {
    // The start may take as long to fail on each of the other hosts.
    const int64_t others =
        (env->now - actor->last_start).value() * std::ssize(host.peers);
    Decline(&host, actor->key, {env->now + (kDeclineTime + others), why});
  }
  // Stopping refuses all later calls, and so keeps their order.
  const CallOutcome outcome =
      moves ? CallOutcome::kNoProcess : CallOutcome::kFull;
  AnswerAll(&actor->batch, outcome, why, env);
  AnswerAll(&actor->queue, outcome, why, env);
  Stop(actor->id, ActorStopReason::kLost, env);
}

void Activations::OnHandled(const Actor& actor, const Request& request,
                            Env* env) {
  const ActorResult& result = request.result;
  Method& method = hosts_.at(actor.host).methods[request.method];
  method.counts.handler_us += result.took.value();
  if (result.status != ActorResult::Status::kNotRun) {
    method.times.Add(result.took);
  }
  if (result.status == ActorResult::Status::kThrew) {
    Report({actor.host, ActorReport::Kind::kFailed, actor.key,
            request.call.method, "failed: " + result.text},
           env);
  }
  if (result.took >= kSlowHandler) {
    Report(
        {actor.host, ActorReport::Kind::kSlow, actor.key, request.call.method,
         absl::StrCat("took ", result.took.value() / 1'000, " ms")},
        env);
  }
}

void Activations::InspectSoon(HostedType* host, const Env& env) {
  host->inspect_at =
      std::min(host->inspect_at,
               env.now + raft::Duration(env.options.hung_after.value() / 10));
}

void Activations::CheckHealth(HostedType* host, Env* env) {
  if (host->forgiven_at <= env->now) {
    host->forgiven_at = raft::Time::Never();
    host->failed_starts.clear();
  }
  if (host->prune_at <= env->now) {
    std::erase_if(host->declined, [&](const auto& one) {
      return one.second.until <= env->now;
    });
    host->prune_at =
        host->declined.empty() ? raft::Time::Never() : env->now + kDeclineTime;
  }
  if (host->inspect_at > env->now) return;
  host->inspect_at = raft::Time::Never();
  if (host->running + host->stopping == 0 && !host->stuck &&
      host->blocking.empty()) {
    return;
  }
  InspectSoon(host, *env);
  env->Emit(InspectHandlers{host->settings.host});
}

void Activations::OnHandlersSeen(const HandlersSeen& seen, Env* env) {
  if (!hosts_.contains(seen.host)) return;
  HostedType& host = hosts_.at(seen.host);
  bool hangs = false;
  bool progresses = seen.has_free_thread;
  for (const RunningHandler& handler : seen.running) {
    Actor* actor = Find(handler.activation);
    if (actor == nullptr) continue;
    const raft::Duration time = env->now - handler.since;
    if (time < env->options.hung_after) {
      // Stop hooks have a thread in reserve.
      progresses |= actor->phase != Phase::kStopping;
      continue;
    }
    hangs = true;
    if (!actor->started && handler.method.empty()) {
      NoteFailedStart(&host, actor->key, *env);
    }
    const char* hook =
        actor->phase == Phase::kStopping ? "stopping" : "starting";
    if (actor->reported_hung != handler.since &&
        Report({seen.host, ActorReport::Kind::kHung, actor->key, handler.method,
                absl::StrCat("has been ",
                             handler.method.empty() ? hook : "running", " for ",
                             time.value() / 1'000'000, " s, and may hang")},
               env)) {
      actor->reported_hung = handler.since;
    }
  }
  const bool was_stuck = std::exchange(host.stuck, hangs && !progresses);
  if (host.stuck && !was_stuck) {
    Report({seen.host, ActorReport::Kind::kHost, "", "",
            "takes no new actors, because " + std::string(kHostStuck)},
           env);
  }
  PassBlockedHandlers(&host, seen, env);
  if (host.stuck && host.settings.durable && !host.peers.empty()) {
    ReleaseBlockedActors(&host, seen, env);
  }
}

// Handlers that wait for one hung actor would otherwise keep all other actors
// from starting. More calls of their methods would only wait too.
void Activations::PassBlockedHandlers(HostedType* host,
                                      const HandlersSeen& seen, Env* env) {
  host->blocking.clear();
  if (!seen.has_free_thread || host->running < host->settings.batches_max) {
    return;
  }
  for (const RunningHandler& one : seen.running) {
    if (env->now - one.since < kBatchTime) continue;
    host->blocking.insert(FindMethod(*host, one.method));
  }
  if (host->blocking.empty()) return;
  for (const ActivationId id : host->deferred) {
    if (Actor* actor = Find(id)) Advance(actor, env);
  }
}

// A hung actor stays, because it could hang the next host too. The others stop
// as lost, because their stop hooks may block on whatever blocks the handlers.
// Their names are then released without them.
void Activations::ReleaseBlockedActors(HostedType* host,
                                       const HandlersSeen& seen, Env* env) {
  std::set<ActivationId> hung;
  size_t releases = 0;
  for (const RunningHandler& one : seen.running) {
    const Actor* actor = Find(one.activation);
    if (actor == nullptr || actor->phase != Phase::kStopping) {
      hung.insert(one.activation);
    } else if (env->now - one.since >= kSlowHandler) {
      releases = kEarlyReleasesMax;
    }
  }
  for (auto next = host->keys.begin(); next != host->keys.end();) {
    Actor& actor = actors_.at((next++)->second);
    if (hung.contains(actor.id)) continue;
    if (actor.phase == Phase::kRunning) {
      env->Emit(RecallBatch{seen.host, actor.id});
    }
    if (actor.phase != Phase::kStopping) {
      Stop(actor.id, ActorStopReason::kLost, env);
    } else if (releases > 0 && actor.stop == ActorStopReason::kLost &&
               !std::exchange(actor.released_early, true)) {
      --releases;
      env->Write({Env::Purpose::kRelease, 0}, host->session,
                 EndProcess{actor.id.value()});
    }
  }
}

// Returns whether the rate limit allowed the report. A report of a hung handler
// is postponed, not omitted.
bool Activations::Report(ActorReport report, Env* env) {
  ReportLimit& limit = hosts_.at(report.host).reports[report.kind];
  if (limit.resets <= env->now) {
    limit.resets = env->now + kReportInterval;
    limit.sent = 0;
  }
  const bool hung = report.kind == ActorReport::Kind::kHung;
  if (limit.sent == (hung ? kHungReportsMax : 1)) {
    if (!hung) ++limit.omitted;
    return false;
  }
  ++limit.sent;
  report.omitted = std::exchange(limit.omitted, 0);
  env->Emit(std::move(report));
  return true;
}

// A request that returns to its caller will arrive again, here or elsewhere.
void Activations::Count(const Request& request, CallOutcome outcome,
                        raft::Time now) {
  MethodCounts& counts = hosts_.at(request.host).methods[request.method].counts;
  --counts.queued;
  if (outcome == CallOutcome::kNoProcess || outcome == CallOutcome::kRetry) {
    return;
  }
  if (outcome == CallOutcome::kFull) {
    ++counts.refused;
    return;
  }
  ++(outcome == CallOutcome::kReplied ? counts.succeeded : counts.failed);
  const int64_t us = (now - request.arrived).value();
  counts.latency_us += us;
  ++counts.latencies[std::ranges::lower_bound(kActorLatencyBoundsUs, us) -
                     kActorLatencyBoundsUs.begin()];
}

std::vector<MethodCounts> Activations::CountsOf(ActorHostId id) const {
  std::vector<MethodCounts> counts;
  for (const Method& method : hosts_.at(id).methods) {
    counts.push_back(method.counts);
  }
  return counts;
}

}  // namespace raregistry::registry
