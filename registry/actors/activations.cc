#include "registry/actors/activations.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

// More registrations or releases at once would delay the saves of active
// actors.
constexpr size_t kRegisteringMax = 48;
constexpr size_t kReleasingMax = 48;
// A drain pauses while so many actors wait for their stop hook or their
// release.
constexpr size_t kDrainWindow = 128;
// A new activation waits at least this long for its first request.
constexpr raft::Duration kFirstRequestWait = raft::Millis(2'000);
constexpr raft::Duration kIdleMax = raft::Millis(int64_t{3650} * 86'400'000);

}  // namespace

void Activations::AddHost(const HostActors& settings) {
  HostedType& host = hosts_[settings.host];
  host.settings = settings;
  host.settings.idle = std::clamp(settings.idle, raft::Millis(1), kIdleMax);
  host.session = settings.durable ? kHostSession : kVolatileSession;
  if (!settings.durable) host.settings.delivery_threads = 0;
  std::set<std::string> names(settings.methods.begin(), settings.methods.end());
  names.insert(settings.reads.begin(), settings.reads.end());
  names.insert("");
  for (const std::string& name : names) {
    host.methods.push_back(
        {{name}, std::ranges::count(settings.reads, name) > 0});
  }
}

Activations::Actor* Activations::Find(ActivationId id) {
  const auto found = actors_.find(id);
  return found == actors_.end() ? nullptr : &found->second;
}

void Activations::Activate(ActorHostId id, const ActorHeader& header,
                           const CallTicket& ticket, Env* env) {
  const std::string& key = header.activate;
  HostedType& host = hosts_.at(id);
  if (const auto found = host.keys.find(key); found != host.keys.end()) {
    Actor& actor = actors_.at(found->second);
    if (actor.stop.has_value()) {
      // The caller found the name free, so it need not wait for application
      // code.
      env->Answer(ticket, actor.has_object ? CallOutcome::kNoProcess
                                           : CallOutcome::kRetry);
    } else if (actor.token == Revision()) {
      actor.activators.push_back(ticket);
    } else {
      // Either the caller has lost a race, or an operator has removed the name.
      env->Read({Env::Purpose::kVerify, actor.id.value()},
                Lookup{host.settings.type, key});
      env->Answer(ticket, CallOutcome::kRetry);
    }
    return;
  }
  if (!host.outranked && !MayServe(id)) {
    return env->Answer(ticket, CallOutcome::kRetry);
  }
  if (std::string why = WhyRefused(&host, header, env); !why.empty()) {
    return env->Answer(ticket, CallOutcome::kFull, std::move(why));
  }
  // The hosts that have the method have refused the actor.
  const bool stays = header.retry && FindMethod(host, header.method) == 0;
  const ActivationId activation(++env->last_process);
  host.keys.emplace(key, activation);
  actors_.emplace(
      activation,
      Actor{.id = activation,
            .host = id,
            .key = key,
            .durable = host.settings.durable,
            .last_resort = header.retry && host.declined.contains(key),
            .stays_until = stays ? env->now + kFirstRequestWait : raft::Time(),
            .activators = {ticket}});
  to_register_.push_back(activation);
}

void Activations::Settle(Env* env) {
  for (auto& [id, host] : hosts_) StartDeferred(&host, env);
  for (auto& [id, host] : hosts_) {
    if (!host.to_confirm.empty()) SendConfirmations(&host, env);
    GrantThreads(&host, env);
    if (!host.intake.asking) AskForDeliveries(&host, env);
  }
  SendReleases(env);
  for (auto& [id, host] : hosts_) ContinueDrain(&host, env);
  while (!to_save_.empty() && save_bytes_ < env->options.save_bytes_max) {
    Actor* actor = Find(to_save_.front());
    to_save_.pop_front();
    if (actor != nullptr && actor->phase == Phase::kWaitingToSave) {
      SendSave(actor, env);
    }
  }
  while (!to_register_.empty() && registering_ < kRegisteringMax) {
    Actor* actor = Find(to_register_.front());
    to_register_.pop_front();
    if (actor == nullptr) continue;
    const HostedType& host = hosts_.at(actor->host);
    ++registering_;
    actor->phase = Phase::kRegistering;
    actor->session = env->sessions.ids[host.session];
    env->Write({Env::Purpose::kRegister, actor->id.value()}, host.session,
               Register{host.settings.type, actor->key,
                        std::string(kActorValue), actor->id.value()});
  }
}

// An actor that has lost its name ignores the responses that it was waiting
// for.
void Activations::OnResponse(ClusterResponse&& response, Env* env) {
  using enum RequestTag::Purpose;
  const auto [purpose, id] = response.tag;
  CallResult& result = response.result;
  if (purpose == kConfirmGroup) return OnGroupConfirmed(id, result, env);
  if (purpose == kSave) save_bytes_ -= saves_.extract(id).mapped();
  if (purpose == kRelease && id == 0) releases_orphan_ = false;
  Actor* actor = Find(ActivationId(id));
  if (actor == nullptr) return;
  if (purpose == kRegister) {
    if (ErrorOf(result) == Error::kNoSpace) MakeRoom(env);
    OnRegistered(actor, result, env);
  } else if (purpose == kLoad && actor->phase == Phase::kLoading) {
    OnLoaded(actor, &result, env);
  } else if (purpose == kSave && actor->phase == Phase::kSaving) {
    OnSaved(actor, result, env);
  } else if (purpose == kConfirm && actor->phase == Phase::kConfirming) {
    if (StillHolds(*actor, result)) return CompleteBatch(actor, env);
    Stop(actor->id, ActorStopReason::kLost, env);
  } else if (purpose == kVerify) {
    if (LookupReplyIn(result) == nullptr || StillHolds(*actor, result)) return;
    Stop(actor->id, ActorStopReason::kLost, env);
  } else if (purpose == kRelease) {
    --releasing_;
    const uint32_t session = hosts_.at(actor->host).session;
    if (ErrorOf(result) != Error::kOk &&
        actor->session == env->sessions.ids[session]) {
      may_have_orphans_[session] = actor->session;
    }
    Erase(actor);
  }
}

// In a full cluster, the names of idle actors would keep other actors from
// being read or deleted. A durable actor loses nothing when it stops.
void Activations::MakeRoom(Env* env) {
  std::vector<ActivationId> idle;
  size_t examined = 0;
  for (const auto& [time, id] : idle_checks_) {
    if (++examined > kDrainWindow) break;
    const Actor& actor = actors_.at(ActivationId(id));
    if (actor.CanMakeRoom(env->now)) idle.push_back(actor.id);
  }
  for (const ActivationId id : idle) Stop(id, ActorStopReason::kIdle, env);
}

void Activations::OnRegistered(Actor* actor, const CallResult& result,
                               Env* env) {
  --registering_;
  const HostedType& host = hosts_.at(actor->host);
  const auto* reply = std::get_if<CommandReply>(&result);
  const Error error = ErrorOf(result);
  actor->phase = Phase::kIdle;
  if (error != Error::kOk || reply == nullptr || !reply->current.has_value()) {
    actor->session = SessionId();
    if (error == Error::kOutcomeUnknown) {
      actor->session = may_have_orphans_[host.session] =
          env->sessions.ids[host.session];
    }
    AnswerActivators(
        actor,
        error == Error::kAlreadyRegistered ? CallOutcome::kRetry
                                           : CallOutcome::kFull,
        "the host cannot register the actor: " + CauseOf(result).detail, env);
    return Stop(actor->id, ActorStopReason::kLost, env);
  }
  // If the session has ended meanwhile, the command may have used the next one.
  BeginActivation(actor, reply->current->pid.session, reply->current->revision,
                  env);
}

void Activations::BeginActivation(Actor* actor, SessionId session,
                                  Revision token, Env* env) {
  const HostedType& host = hosts_.at(actor->host);
  actor->session = session;
  actor->token = token;
  actor->verify_at = env->now + kVerifyInterval;
  AnswerActivators(actor, CallOutcome::kReplied, "", env);
  StopWhenIdleFor(actor, std::max(host.settings.idle, kFirstRequestWait), env);
  if (!actor->durable || actor->stop.has_value()) return Advance(actor, env);
  actor->phase = Phase::kLoading;
  env->Read({Env::Purpose::kLoad, actor->id.value()},
            ListRecords{host.settings.type, KeyRange::OfKey(actor->key)});
}

void Activations::AnswerActivators(Actor* actor, CallOutcome outcome,
                                   const std::string& text, Env* env) {
  for (const CallTicket& ticket : std::exchange(actor->activators, {})) {
    env->Answer(ticket, outcome, text);
  }
}

void Activations::OnLoaded(Actor* actor, CallResult* result, Env* env) {
  auto* reply = std::get_if<ReadReply>(result);
  if (reply == nullptr || reply->error != Error::kOk) {
    return Stop(actor->id, ActorStopReason::kLost, env);
  }
  for (Registration& record : reply->registrations) {
    if (auto* bytes = std::get_if<std::string>(&record.value)) {
      actor->state = std::make_shared<const std::string>(std::move(*bytes));
      actor->modified = record.modified;
    }
  }
  actor->phase = Phase::kIdle;
  Advance(actor, env);
}

void Activations::Advance(Actor* actor, Env* env) {
  if (actor->has_delivery && StartDelivery(actor, env)) return;
  if (actor->phase == Phase::kIdle && !actor->stop.has_value() &&
      !Defer(actor)) {
    StartBatch(actor, env);
  }
  if (!actor->stop.has_value()) return;
  if (actor->has_delivery) EndDelivery(actor, {}, env);
  AnswerAll(&actor->queue, CallOutcome::kNoProcess, "", env);
  if (actor->phase != Phase::kIdle) return;
  if (!actor->has_object) return Release(actor);
  actor->phase = Phase::kStopping;
  ++hosts_.at(actor->host).stopping;
  InspectSoon(&hosts_.at(actor->host), *env);
  env->Emit(RunStop{.host = actor->host,
                    .activation = actor->id,
                    .process = actor->process(),
                    .key = actor->key,
                    .token = actor->token,
                    .reason = *actor->stop,
                    .hook = !actor->broken,
                    .reload = actor->dirty,
                    .state = actor->state});
}

void Activations::Stop(ActivationId id, ActorStopReason reason, Env* env) {
  Actor* actor = &actors_.at(id);
  const bool lost = reason == ActorStopReason::kLost;
  if (lost || !actor->stop.has_value()) actor->stop = reason;
  AnswerActivators(actor, CallOutcome::kNoProcess, "", env);
  const Phase phase = actor->phase;
  if (lost && actor->durable) {
    AnswerAll(
        &actor->batch,
        phase == Phase::kSaving ? CallOutcome::kRetry : CallOutcome::kNoProcess,
        "", env);
  }
  const bool commits = phase == Phase::kWaitingToSave ||
                       phase == Phase::kSaving || phase == Phase::kConfirming;
  if (phase == Phase::kWaitingToRegister || phase == Phase::kLoading ||
      (lost && commits)) {
    actor->phase = Phase::kIdle;
  }
  Advance(actor, env);
}

void Activations::StopAll(ActorHostId host, ActorStopReason reason, Env* env) {
  const Keys& all = keys(host);
  for (auto next = all.begin(); next != all.end();) {
    Stop((next++)->second, reason, env);
  }
}

void Activations::OnStopRun(ActivationId id) {
  Actor* actor = &actors_.at(id);
  actor->has_object = false;
  --hosts_.at(actor->host).objects;
  --hosts_.at(actor->host).stopping;
  Release(actor);
}

void Activations::Drain(ActorHostId host) {
  std::optional<std::string>& cursor = hosts_.at(host).drain_cursor;
  if (!cursor.has_value()) cursor.emplace();
}

bool Activations::HasStopped(ActorHostId id) const {
  const HostedType& host = hosts_.at(id);
  return host.objects == 0 && host.drain_cursor.has_value() &&
         host.keys.upper_bound(*host.drain_cursor) == host.keys.end();
}

void Activations::ContinueDrain(HostedType* host, Env* env) {
  // Without a lease no release completes, and all actors have stopped serving.
  while (host->drain_cursor.has_value() &&
         (host->stopping + to_release_.size() < kDrainWindow ||
          !env->HasLease(host->session))) {
    const auto next = host->keys.upper_bound(*host->drain_cursor);
    if (next == host->keys.end()) return;
    host->drain_cursor = next->first;
    Stop(next->second, ActorStopReason::kShutdown, env);
    SendReleases(env);
  }
}

void Activations::Release(Actor* actor) {
  if (actor->session == SessionId()) return Erase(actor);
  actor->phase = Phase::kReleasing;
  // A name that ends before its delivery would count as a crash.
  if (!actor->has_delivery) to_release_.push_back(actor->id);
}

// The names of a session that has ended need no command.
void Activations::SendReleases(Env* env) {
  while (!to_release_.empty() && releasing_ < kReleasingMax) {
    Actor* actor = &actors_.at(to_release_.front());
    to_release_.pop_front();
    const uint32_t session = hosts_.at(actor->host).session;
    if (actor->session != env->sessions.ids[session]) {
      Erase(actor);
      continue;
    }
    ++releasing_;
    env->Write({Env::Purpose::kRelease, actor->id.value()}, session,
               EndProcess{actor->id.value()});
  }
}

void Activations::Erase(Actor* actor) {
  const ActivationId id = actor->id;
  idle_checks_.erase({actor->idle_check, id.value()});
  queue_checks_.erase({actor->queue_check, id.value()});
  hosts_.at(actor->host).keys.erase(actor->key);
  actors_.erase(id);
}

// Nothing else would free such a name, and its callers would wait forever.
void Activations::ReleaseOrphan(const Pid& process, Env* env) {
  for (const uint32_t session : {kVolatileSession, kHostSession}) {
    if (process.session == may_have_orphans_[session] &&
        process.session == leased_[session] &&
        process.local > kFirstActorProcess &&
        !std::exchange(releases_orphan_, true)) {
      env->Write({Env::Purpose::kRelease, 0}, session,
                 EndProcess{process.local});
    }
  }
}

// A later time leaves the timer alone, so that a call costs no timer update.
void Activations::StopWhenIdleFor(Actor* actor, raft::Duration time, Env* env) {
  actor->idle_at = env->now + time;
  if (actor->idle_check > env->now && actor->idle_check <= actor->idle_at) {
    return;
  }
  idle_checks_.erase({actor->idle_check, actor->id.value()});
  actor->idle_check = actor->idle_at;
  idle_checks_.emplace(actor->idle_check, actor->id.value());
}

// A durable actor would be safe without a lease. It stops anyway, so that
// callers leave a host that is cut off from the cluster.
void Activations::OnTick(Env* env) {
  for (const uint32_t session : {kVolatileSession, kHostSession}) {
    const SessionId leased =
        env->HasLease(session) ? env->sessions.ids[session] : SessionId();
    if (std::exchange(leased_[session], leased) == leased) continue;
    for (const auto& [id, host] : hosts_) {
      if (host.session == session) StopAll(id, ActorStopReason::kLost, env);
    }
  }
  CheckQueues(env);
  for (auto& [id, host] : hosts_) {
    CheckHealth(&host, env);
    if (host.intake.check_at <= env->now) CheckDeliveries(&host, env);
  }
  while (!idle_checks_.empty() && idle_checks_.begin()->first <= env->now) {
    Actor* actor = &actors_.at(ActivationId(idle_checks_.begin()->second));
    idle_checks_.erase(idle_checks_.begin());
    if (actor->idle_at > env->now) {
      StopWhenIdleFor(actor, actor->idle_at - env->now, env);
    } else if (actor->IsIdle()) {
      Stop(actor->id, ActorStopReason::kIdle, env);
    } else {
      StopWhenIdleFor(actor, kFirstRequestWait, env);
    }
  }
}

raft::Time Activations::NextDeadline(const Env& env) const {
  raft::Time next =
      idle_checks_.empty() ? raft::Time::Never() : idle_checks_.begin()->first;
  for (const auto& [id, host] : hosts_) {
    next = std::min({next, host.inspect_at, host.prune_at, host.forgiven_at,
                     host.intake.check_at});
    if (host.intake.ask_at > env.now) next = std::min(next, host.intake.ask_at);
    if (!host.to_confirm.empty()) next = std::min(next, host.confirm_at);
  }
  if (!queue_checks_.empty()) {
    next = std::min(next, queue_checks_.begin()->first);
  }
  for (const uint32_t session : {kVolatileSession, kHostSession}) {
    if (leased_[session] == SessionId()) continue;
    next = std::min(next, env.sessions.valid_until[session]);
  }
  return next;
}

size_t Activations::objects_in(uint32_t session) const {
  size_t sum = 0;
  for (const auto& [id, host] : hosts_) {
    if (host.session == session) sum += host.objects;
  }
  return sum;
}

bool Activations::IsSelfCall(const StartMessage& call) const {
  const auto found = actors_.find(ActivationId(call.from.local));
  if (found == actors_.end()) return false;
  const Actor& actor = found->second;
  return actor.process() == call.from && actor.key == call.key &&
         hosts_.at(actor.host).settings.type == call.registry;
}

bool Activations::IsDraining(const Pid& process) const {
  if (process == Pid()) return false;
  const auto found = actors_.find(ActivationId(process.local));
  return found != actors_.end() &&
         hosts_.at(found->second.host).drain_cursor.has_value();
}

std::optional<uint32_t> Activations::SessionHolding(const std::string& type,
                                                    const std::string& key,
                                                    Revision token) const {
  for (const auto& [id, host] : hosts_) {
    if (host.settings.type != type) continue;
    const auto found = host.keys.find(key);
    if (found != host.keys.end() && actors_.at(found->second).token == token) {
      return host.session;
    }
  }
  return std::nullopt;
}

}  // namespace raregistry::registry
