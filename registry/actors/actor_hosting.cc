#include "registry/actors/actor_hosting.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

constexpr size_t kEarlyReleasesMax = 1'000;  // per inspection
// Threads run stop hooks in order. Further hooks wait here instead, where an
// actor that is being called can pass them.
constexpr size_t kStopHooksMax = 256;

}  // namespace

void ActorHosting::AddHost(const HostActors& settings) {
  types_.emplace(settings.host, settings);
  activations_.AddHost(settings);
  batches_.AddHost(settings.host);
  confirmations_.AddHost(settings);
  deliveries_.AddHost(types_.at(settings.host).settings);
}

void ActorHosting::RemoveHost(ActorHostId host) {
  types_.erase(host);
  activations_.RemoveHost(host);
  batches_.RemoveHost(host);
  confirmations_.RemoveHost(host);
  deliveries_.RemoveHost(host);
}

void ActorHosting::OnHostList(ActorHostId host, HostList list, const Pid& own,
                              Env* env) {
  HostCondition& condition = types_.at(host).condition;
  condition.OnHostList(std::move(list), own);
  if (condition.outranked()) StopAll(host, ActorStopReason::kRebalance, env);
}

HostedActor ActorHosting::Find(ActivationId id) {
  Activation* actor = activations_.Find(id);
  if (actor == nullptr) return {};
  return {actor, &types_.at(actor->host)};
}

HostedActor ActorHosting::FindAt(ActivationId id, BatchStatus::Stage stage) {
  const HostedActor actor = Find(id);
  return actor && batches_.status(id).stage == stage ? actor : HostedActor();
}

// Once all hosts have refused, a full host stops an idle actor. A subscriber
// displaces no watched actor, which would come straight back.
void ActorHosting::Activate(ActorHostId host, const ActorHeader& header,
                            const CallTicket& ticket, Env* env) {
  const std::string& key = header.activate;
  const Activations::Keys& keys = activations_.keys(host);
  if (const auto found = keys.find(key); found != keys.end()) {
    const HostedActor actor = Find(found->second);
    activations_.Join(actor.activation, ticket,
                      batches_.status(actor->id).has_object, env);
    return HurryStop(actor, env);
  }
  auto& [settings, load, condition, meter, unused] = types_.at(host);
  if (!condition.outranked() && !condition.MayServe()) {
    return env->Answer(ticket, CallOutcome::kRetry);
  }
  const bool has_method =
      load.FindMethod(header.method) != HostLoad::kUnknownMethod;
  std::string why = condition.WhyRefused(header, has_method, env->now);
  const bool watches = header.poll.has_value();
  if (why.empty() && keys.size() >= settings.max_active &&
      !((header.retry || watches) && EvictIdleActor(host, env, watches))) {
    why = absl::StrCat(std::string(kNoRoom), " (max_active is ",
                       settings.max_active, ")");
  }
  if (!why.empty()) {
    // After a first attempt without room, the retry may still evict an actor.
    if (why.starts_with(kNoRoom) ? header.retry || watches
                                 : !condition.HandsOver(key)) {
      meter.NoteRefused({key, header.method}, why, *env);
    }
    return env->Answer(ticket, CallOutcome::kFull, std::move(why));
  }
  // The hosts that have the method have refused the actor.
  const bool stays = header.retry && !has_method;
  activations_.Add(
      {.host = host,
       .key = key,
       .last_resort = header.retry && condition.HasDeclined(key),
       .stays_until = stays ? env->now + kFirstRequestWait : raft::Time(),
       .activators = {ticket}},
      env);
}

void ActorHosting::OnRequest(const CallTicket& ticket, const Pid& process,
                             ActorHeader header, std::string text, Env* env) {
  const HostedActor actor = Find(ActivationId(process.local));
  if (!actor) activations_.ReleaseOrphan(process, env);
  if (!actor || actor->session != process.session || actor->stop.has_value()) {
    env->Answer(
        ticket, CallOutcome::kNoProcess,
        actor ? actor.type->condition.WhereTo(actor->key, env->now) : "");
    if (actor) HurryStop(actor, env);
    return;
  }
  if (header.poll.has_value()) {
    return polls_.Add(actor, ticket, std::move(header), std::move(text), env);
  }
  if (calls_.Add(actor, ticket, std::move(header), std::move(text), env)) {
    Advance(actor, env);
  }
}

void ActorHosting::HurryStop(HostedActor actor, Env* env) {
  if (!actor->stop.has_value()) return;
  activations_.NoteAwaited(actor.activation);
  if (actor->stop_deferred) Advance(actor, env);
}

void ActorHosting::Advance(HostedActor actor, Env* env) {
  if (deliveries_.Start(actor, Parts(env))) return;
  const BatchStatus& status = batches_.status(actor->id);
  if (status.deferred && (actor->stop || !calls_.HasQueued(actor->id))) {
    batches_.Withdraw(actor);
  }
  if (status.IsFree(*actor.activation) && !actor->stop.has_value()) {
    const auto waiting = calls_.Peek(actor, env->now);
    if (waiting && !batches_.Defer(actor, *waiting)) StartCalls(actor, env);
  }
  if (!actor->stop.has_value()) return;
  if (calls_.HasQueued(actor->id)) activations_.NoteAwaited(actor.activation);
  deliveries_.End(actor, Parts(env));
  const std::string where = actor.type->condition.WhereTo(actor->key, env->now);
  calls_.RefuseQueue(actor, CallOutcome::kNoProcess, where, env);
  polls_.Remove(actor->id, where, env);
  if (!status.IsFree(*actor.activation)) return;
  if (status.has_object && !actor->awaited && !actor.type->condition.stuck() &&
      batches_.stopping(actor->host) >= env->Batch(kStopHooksMax)) {
    return activations_.DeferStop(actor.activation);
  }
  if (status.has_object) batches_.BeginStop(actor, env);
  activations_.Finish(actor.activation, status.has_object);
}

void ActorHosting::Follow(HostedActor actor, Deliveries::Next next, Env* env) {
  if (next == Deliveries::Next::kAdvance) Advance(actor, env);
  if (next == Deliveries::Next::kStopAsLost) {
    Stop(actor->id, ActorStopReason::kLost, env);
  }
}

void ActorHosting::StartCalls(HostedActor actor, Env* env) {
  if (!calls_.FormBatch(actor, batches_.status(actor->id), env)) return;
  RunBatch run = batches_.BeginRun(actor, env);
  batches_.BeginTurn(actor, &run);
  calls_.Describe(actor, *env, &run);
  deliveries_.NoteCallsStarted(actor->id);
  if (!actor->durable) activations_.VerifyIfDue(actor.activation, env);
  env->Emit(std::move(run));
}

void ActorHosting::ServePolls(Env* env) {
  if (!env->own_answers.empty()) polls_.OnReads(env);
  for (ActivationId id; (id = polls_.NextDue(env->now)) != ActivationId();) {
    const HostedActor actor = Find(id);
    polls_.Serve(actor, &calls_, env);
    Advance(actor, env);
  }
}

void ActorHosting::OnBatchRun(BatchRun&& run, Env* env) {
  const HostedActor actor = Find(run.activation);
  if (deliveries_.IsRunning(*actor.activation)) {
    Follow(actor, deliveries_.OnRun(actor, &run, Parts(env)), env);
    if (run.broken.has_value()) OnBroken(actor, *run.broken, env);
    return;
  }
  if (!batches_.EndRun(actor, run, env->now)) {
    if (run.broken.has_value()) return OnBroken(actor, *run.broken, env);
    calls_.Requeue(actor->id, env);
    return Advance(actor, env);
  }
  const auto commit = calls_.OnRun(actor, std::move(run.results), env);
  batches_.RecallMisjudged(*actor.type, env);
  if (!commit.has_value()) return Advance(actor, env);  // The name was lost.
  switch (*commit) {
    case CallQueues::Commit::kInMemory:
      polls_.OnChange(actor->id);
      [[fallthrough]];
    case CallQueues::Commit::kNothing:
      return Complete(actor, env);
    case CallQueues::Commit::kConfirm:
      batches_.AwaitConfirmation(actor->id);
      return confirmations_.Add(*actor.activation);
    case CallQueues::Commit::kSave:
      return batches_.QueueSave(actor->id, std::move(run.state));
  }
}

void ActorHosting::Save(HostedActor actor, Env* env) {
  SaveRecord save = batches_.BeginSave(actor, *env);
  deliveries_.AddToSave(*actor.activation, &save);
  calls_.AddToSave(actor->id, &save);
  batches_.SendSave(actor->id, std::move(save), env);
}

void ActorHosting::OnSaved(HostedActor actor, const CallResult& result,
                           Env* env) {
  switch (batches_.OnSaved(actor->id, result)) {
    case Batches::Saved::kCommitted:
      polls_.OnChange(actor->id);
      deliveries_.OnSaved(actor, Parts(env));
      return Complete(actor, env);
    case Batches::Saved::kConflict:
      calls_.OnConflict(actor, std::get<CommandReply>(result).conflicts, env);
      return Complete(actor, env);
    case Batches::Saved::kRefused:
      return OnSaveRefused(actor, result, env);
    case Batches::Saved::kLost:
      return Stop(actor->id, ActorStopReason::kLost, env);
  }
}

void ActorHosting::OnSaveRefused(HostedActor actor, const CallResult& result,
                                 Env* env) {
  deliveries_.OnSaveRefused(actor, result, Parts(env));
  calls_.OnSaveRefused(actor, result, env);
  Complete(actor, env);
}

void ActorHosting::Complete(HostedActor actor, Env* env) {
  batches_.Complete(actor, env->now);
  calls_.Complete(actor, env);
  activations_.NoteUsed(actor.activation, *env);
  Advance(actor, env);
}

void ActorHosting::OnResponse(ClusterResponse&& response, Env* env) {
  using enum RequestTag::Purpose;
  using enum BatchStatus::Stage;
  const ActivationId id(response.tag.id);
  const CallResult& result = response.result;
  switch (response.tag.purpose) {
    case kSave:
      batches_.OnSaveEnded(id);
      if (const auto actor = FindAt(id, kSaving)) OnSaved(actor, result, env);
      return;
    case kConfirm:
      if (const auto actor = FindAt(id, kConfirming)) {
        if (actor->IsHolderIn(result)) return Complete(actor, env);
        Stop(id, ActorStopReason::kLost, env);
      }
      return;
    case kConfirmGroup: {
      const auto group = confirmations_.OnGroupResponse(id.value(), result);
      for (const ActivationId member : group.actors) {
        const HostedActor actor = FindAt(member, kConfirming);
        if (!actor) continue;
        group.confirmed ? Complete(actor, env)
                        : confirmations_.SendAlone(*actor.activation, env);
      }
      return;
    }
    case kRegister:
    case kLoad:
    case kVerify:
    case kRelease:
      return OnNameResponse(&response, env);
    default:
      return OnDeliveryResponse(&response, env);
  }
}

void ActorHosting::OnNameResponse(ClusterResponse* response, Env* env) {
  using enum RequestTag::Purpose;
  const RequestTag::Purpose purpose = response->tag.purpose;
  const ActivationId id(response->tag.id);
  CallResult& result = response->result;
  if (purpose == kRelease) return activations_.OnReleased(id, result, *env);
  const HostedActor actor = Find(id);
  if (!actor) return;
  if (purpose == kRegister) {
    if (const Error error = ErrorOf(result);
        error != Error::kOk && error != Error::kAlreadyRegistered) {
      for (size_t i = 0; i < actor->activators.size(); ++i) {
        actor.type->meter.NoteRefused({actor->key}, CauseOf(result).detail,
                                      *env);
      }
    }
    // In a full cluster, the names of idle actors would keep other actors from
    // being read or deleted.
    if (ErrorOf(result) == Error::kNoSpace) {
      for (const auto* idle :
           activations_.LongestUnused(MayMakeRoom(env->now), *env)) {
        Stop(idle->id, ActorStopReason::kIdle, env);
      }
    }
    if (activations_.OnRegistered(actor.activation, result, env)) {
      return Advance(actor, env);
    }
  } else if (purpose == kLoad) {
    if (actor->phase != Activation::Phase::kLoading) return;
    if (batches_.OnLoaded(id, &result)) {
      Activations::OnLoaded(actor.activation);
      return Advance(actor, env);
    }
  } else if (LookupReplyIn(result) == nullptr || actor->IsHolderIn(result)) {
    return;
  }
  Stop(id, ActorStopReason::kLost, env);
}

void ActorHosting::OnDeliveryResponse(ClusterResponse* response, Env* env) {
  using enum RequestTag::Purpose;
  const auto [purpose, id] = response->tag;
  CallResult& result = response->result;
  if (purpose == kReadDelivery || purpose == kEndDelivery) {
    const HostedActor actor = Find(ActivationId(id));
    return Follow(actor,
                  purpose == kReadDelivery
                      ? deliveries_.OnRead(actor, &result, Parts(env))
                      : deliveries_.OnEnded(actor, result, Parts(env)),
                  env);
  }
  const auto type = types_.find(ActorHostId(id));
  if (type == types_.end()) return;
  if (purpose == kDue) {
    const auto evict = [&] { return EvictIdleActor(type->first, env); };
    for (const ActivationId leaving :
         deliveries_.OnDue(&type->second, &result, evict, Parts(env))) {
      Advance(Find(leaving), env);
    }
    return;
  }
  const auto follow = [&](HostedActor actor, Deliveries::Next next) {
    Follow(actor, next, env);
  };
  deliveries_.OnTaken(&type->second, result, follow, Parts(env));
}

void ActorHosting::Stop(ActivationId id, ActorStopReason reason, Env* env) {
  const HostedActor actor = Find(id);
  Activations::Stop(actor.activation, reason, env);
  if (reason == ActorStopReason::kLost && actor->durable) {
    const bool saving =
        batches_.status(id).stage == BatchStatus::Stage::kSaving;
    calls_.RefuseBatch(
        actor, saving ? CallOutcome::kRetry : CallOutcome::kNoProcess, "", env);
    batches_.AbandonCommit(id);
  }
  Advance(actor, env);
}

void ActorHosting::StopAll(ActorHostId host, ActorStopReason reason, Env* env) {
  const Activations::Keys& all = activations_.keys(host);
  for (auto next = all.begin(); next != all.end();) {
    Stop((next++)->second, reason, env);
  }
}

void ActorHosting::OnStopRun(ActivationId id) {
  Activation* actor = activations_.Find(id);
  batches_.EndStop(*actor);
  activations_.Finish(actor, /*has_object=*/false);
}

void ActorHosting::OnBroken(HostedActor actor, const std::string& why,
                            Env* env) {
  HostCondition& condition = actor.type->condition;
  condition.NoteFailedStart(actor->key, *env);
  condition.Report(ActorReport::Kind::kNotStarted, actor->key, "",
                   "cannot run here: " + why, env);
  const bool moves = condition.has_peers() && !actor->last_resort;
  if (moves) {
    condition.DeclineBroken(actor->key, why,
                            env->now - batches_.status(actor->id).last_start,
                            env->now);
  }
  // Stopping refuses all later calls, and so keeps their order.
  const CallOutcome outcome =
      moves ? CallOutcome::kNoProcess : CallOutcome::kFull;
  calls_.RefuseBatch(actor, outcome, why, env);
  calls_.RefuseQueue(actor, outcome, why, env);
  Stop(actor->id, ActorStopReason::kLost, env);
}

bool ActorHosting::IsIdle(const Activation& actor) {
  return batches_.status(actor.id).IsFree(actor) && !actor.pinned &&
         !calls_.HasQueued(actor.id);
}

// A durable actor loses nothing when it stops. A new activation first gets time
// to receive its call.
Activations::Predicate ActorHosting::MayMakeRoom(raft::Time now) {
  return [this, now](const Activation& actor) {
    return actor.durable && IsIdle(actor) &&
           (batches_.status(actor.id).has_object || now >= actor.verify_at);
  };
}

bool ActorHosting::EvictIdleActor(ActorHostId host, Env* env, bool unwatched) {
  const auto may_stop =
      [&, is_idle = MayMakeRoom(env->now)](const Activation& actor) {
        return is_idle(actor) && !(unwatched && polls_.IsWatched(actor.id));
      };
  const auto* idle = activations_.FindEvictable(host, may_stop, *env);
  if (idle == nullptr) return false;
  Stop(idle->id, ActorStopReason::kIdle, env);
  return true;
}

void ActorHosting::OnCongestion(CallerCongested change, Env* env) {
  polls_.OnCongestion(change);
  for (const ActivationId id : calls_.OnCongestion(change)) {
    if (const HostedActor actor = Find(id)) Advance(actor, env);
  }
}

void ActorHosting::OnHandlersSeen(const HandlersSeen& seen, Env* env) {
  if (!types_.contains(seen.host)) return;
  HostedType& type = types_.at(seen.host);
  std::vector<HostCondition::Handler> handlers;
  for (const RunningHandler& one : seen.running) {
    const Activation* actor = activations_.Find(one.activation);
    if (actor == nullptr) continue;
    handlers.push_back(
        {one, actor->key, batches_.status(actor->id).started,
         actor->phase == Activation::Phase::kStopping,
         deliveries_.IsRunning(*actor) && !calls_.HasQueuedCall(actor->id)});
  }
  type.condition.OnHandlersSeen(handlers, seen.has_free_thread, env);
  for (const ActivationId id : batches_.OnHandlersSeen(type, seen, env->now)) {
    if (const HostedActor actor = Find(id)) Advance(actor, env);
  }
  if (type.condition.stuck() && type.settings.durable &&
      type.condition.has_peers()) {
    ReleaseBlockedActors(seen, env);
  }
}

// A hung actor stays, because it could hang the next host too. The others stop
// as lost, because their stop hooks may block on whatever blocks the handlers.
// Their names are then released without them.
void ActorHosting::ReleaseBlockedActors(const HandlersSeen& seen, Env* env) {
  std::set<ActivationId> hung;
  size_t releases = 0;
  for (const RunningHandler& one : seen.running) {
    const Activation* actor = activations_.Find(one.activation);
    if (actor == nullptr || actor->phase != Activation::Phase::kStopping) {
      hung.insert(one.activation);
    } else if (env->now - one.since >= kSlowHandler) {
      releases = env->Batch(kEarlyReleasesMax);
    }
  }
  const Activations::Keys& keys = activations_.keys(seen.host);
  for (auto next = keys.begin(); next != keys.end();) {
    Activation* actor = activations_.Find((next++)->second);
    if (hung.contains(actor->id)) continue;
    if (batches_.status(actor->id).stage == BatchStatus::Stage::kRunning) {
      env->Emit(RecallBatch{seen.host, actor->id});
    }
    if (actor->phase != Activation::Phase::kStopping) {
      Stop(actor->id, ActorStopReason::kLost, env);
    } else if (releases > 0 && actor->stop == ActorStopReason::kLost &&
               Activations::ReleaseEarly(actor, env)) {
      --releases;
    }
  }
}

// A durable actor would be safe without a lease. It stops anyway, so that
// callers leave a host that is cut off from the cluster.
void ActorHosting::OnTick(Env* env) {
  for (const uint32_t session : {kVolatileSession, kHostSession}) {
    if (!activations_.LeaseChanged(session, *env)) continue;
    for (const auto& [host, type] : types_) {
      if (Activations::SessionOf(type.settings.durable) != session) continue;
      StopAll(host, ActorStopReason::kLost, env);
    }
  }
  for (ActivationId id; (id = calls_.NextCheck(env->now)) != ActivationId();) {
    const HostedActor actor = Find(id);
    if (!actor) continue;
    calls_.Check(actor, batches_.status(id), env);
    Advance(actor, env);
  }
  for (auto& [host, type] : types_) {
    batches_.OnTick(type, env);
    type.condition.OnTick(batches_.busy(host), env);
    deliveries_.OnTick(&type, Parts(env));
  }
  const auto is_idle = [this](const Activation& one) {
    return IsIdle(one) && !polls_.IsWatched(one.id);
  };
  while (const Activation* idle = activations_.NextIdle(is_idle, *env)) {
    Stop(idle->id, ActorStopReason::kIdle, env);
  }
}

void ActorHosting::Settle(Env* env) {
  ServePolls(env);
  for (const auto& [host, type] : types_) {
    for (ActivationId id;
         (id = batches_.NextDeferred(type)) != ActivationId();) {
      const HostedActor actor = Find(id);
      if (!actor) continue;
      if (batches_.status(id).IsFree(*actor.activation)) StartCalls(actor, env);
      if (actor->stop.has_value()) Advance(actor, env);
    }
  }
  const auto find_confirming = [this](ActivationId id) {
    return FindAt(id, BatchStatus::Stage::kConfirming).activation;
  };
  for (auto& [host, type] : types_) {
    confirmations_.Send(host, find_confirming, env);
    deliveries_.Settle(&type, Parts(env));
    while (batches_.stopping(host) < env->Batch(kStopHooksMax)) {
      Activation* actor = activations_.NextDeferredStop(host);
      if (actor == nullptr) break;
      Advance({actor, &type}, env);
    }
  }
  activations_.SendReleases(env);
  for (const auto& [host, type] : types_) {
    while (const Activation* actor =
               activations_.NextToDrain(host, batches_.stopping(host), *env)) {
      Stop(actor->id, ActorStopReason::kShutdown, env);
      activations_.SendReleases(env);
    }
  }
  for (ActivationId id; (id = batches_.NextSave(*env)) != ActivationId();) {
    Save(Find(id), env);
  }
  activations_.SendRegistrations(env);
  for (const ActivationId id : activations_.TakeErased()) {
    calls_.Remove(id);
    batches_.Remove(id);
    deliveries_.Remove(id);
  }
}

raft::Time ActorHosting::NextDeadline(const Env& env) const {
  if (!env.own_answers.empty()) return env.now;
  raft::Time next = std::min(
      {activations_.NextDeadline(env), calls_.NextDeadline(),
       std::max(env.now, polls_.NextDeadline()), confirmations_.NextDeadline(),
       deliveries_.NextDeadline(env.now)});
  for (const auto& [host, type] : types_) {
    next = std::min(next, type.condition.NextDeadline());
  }
  return next;
}

std::vector<MethodCounts> ActorHosting::CountsOf(ActorHostId host) const {
  std::vector<MethodCounts> counts = types_.at(host).load.Counts();
  polls_.Count(host, &counts);
  return counts;
}

size_t ActorHosting::objects_in(uint32_t session) const {
  size_t sum = 0;
  for (const auto& [host, type] : types_) {
    if (Activations::SessionOf(type.settings.durable) != session) continue;
    sum += batches_.objects(host);
  }
  return sum;
}

size_t ActorHosting::entries() const {
  return types_.size() + activations_.entries() + calls_.entries() +
         polls_.entries() + batches_.entries() + confirmations_.entries() +
         deliveries_.entries();
}

}  // namespace raregistry::registry
