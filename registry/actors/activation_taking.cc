// The part of Activations that asks the leader for actors with due messages,
// and takes them.
#include <algorithm>
#include <utility>
#include <variant>

#include "registry/actors/activations.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kUselessOfferPause = raft::Millis(100);
// Also lets healthy hosts take the actors that a failing host would get.
constexpr raft::Duration kRefusedTakePause = raft::Millis(1'000);
constexpr raft::Duration kVersionCheckInterval = raft::Millis(2'000);

}  // namespace

void Activations::AskForVersion(Env* env) {
  if (version_check_at_ > env->now) return;
  version_check_at_ = raft::Time::Never();
  env->Emit(ClusterRequest{{Env::Purpose::kVersion},
                           StatusRequest{},
                           env->now + Env::kRequestTimeout});
}

void Activations::AskForDeliveries(HostedType* host, Env* env) {
  Intake& intake = host->intake;
  const size_t open =
      intake.open.size() - std::min(intake.open.size(), intake.behind_calls);
  if (!intake.accepting || intake.ask_at > env->now) return;
  // A host that takes no messages still needs the version, to send and patch.
  const bool needs_version =
      host->settings.durable && env->options.patch_from_bytes != SIZE_MAX;
  if (env->cluster_version < kMessagesSince &&
      (needs_version || host->settings.delivery_threads > 0)) {
    intake.ask_at = env->now + kRefusedTakePause;
    return AskForVersion(env);
  }
  if (host->stuck || intake.threads >= host->settings.delivery_threads ||
      open >= kTakenActorsMax) {
    return;
  }
  intake.asking = true;
  const raft::Duration wait =
      intake.own_only ? kUselessOfferPause : kChangesWaitMax;
  env->Read({Env::Purpose::kDue, host->settings.host.value()},
            DueActors{host->settings.type, env->sessions.ids[kHostSession],
                      wait, static_cast<uint32_t>(kTakenActorsMax - open),
                      std::exchange(intake.own_only, false)},
            wait + Env::kRequestTimeout.value());
}

void Activations::OnDeliveryResponse(ClusterResponse&& response, Env* env) {
  using enum RequestTag::Purpose;
  const auto [purpose, id] = response.tag;
  CallResult& result = response.result;
  if (purpose == kVersion) {
    version_check_at_ = env->now + kVersionCheckInterval;
    if (const auto* status = std::get_if<StatusReply>(&result)) {
      env->cluster_version = std::max(env->cluster_version, status->version);
    }
  } else if (purpose == kDue || purpose == kTake) {
    const auto host = hosts_.find(ActorHostId(id));
    if (host == hosts_.end()) return;
    host->second.intake.asking = false;
    purpose == kDue ? OnDue(&host->second, &result, env)
                    : OnTaken(&host->second, result, env);
  } else if (purpose == kReadDelivery) {
    OnDeliveryRead(&actors_.at(ActivationId(id)), &result, env);
  } else {
    Actor* actor = &actors_.at(ActivationId(id));
    const bool releasing = actor->phase == Phase::kReleasing;
    CloseDelivery(actor);
    // If the delivery may still be open, only the end of the name closes it.
    if (ErrorOf(result) != Error::kOk && !releasing) {
      Stop(actor->id, ActorStopReason::kLost, env);
    }
  }
}

void Activations::PauseTaking(HostedType* host, const CallResult& result,
                              Env* env) {
  const Error error = ErrorOf(result);
  const bool lasts = error == Error::kPermissionDenied ||
                     error == Error::kNoSpace || error == Error::kNotFound;
  host->intake.ask_at =
      env->now + (lasts ? kRefusedTakePause : kUselessOfferPause);
  if (!lasts) return;
  Report({host->settings.host, ActorReport::Kind::kHost, "", "",
          "cannot take messages: " + CauseOf(result).detail},
         env);
}

void Activations::OnDue(HostedType* host, CallResult* result, Env* env) {
  Intake& intake = host->intake;
  auto* reply = std::get_if<ReadReply>(result);
  if (reply == nullptr || !reply->messages.has_value()) {
    return PauseTaking(host, *result, env);
  }
  intake.cluster_full = reply->messages->cluster_full;
  std::vector<DueActor>& offer = reply->messages->due;
  if (offer.empty() || !intake.accepting || host->stuck) return;
  TakeMessages take{host->settings.type};
  for (DueActor& due : offer) {
    const ActivationId id =
        due.interrupted ? ActivationId() : PrepareTaking(host, due, env);
    if (id == ActivationId() && !due.interrupted) continue;
    intake.taking.push_back(id);
    take.actors.push_back({std::move(due.key), id.value(), due.token});
  }
  if (take.actors.empty()) {
    intake.ask_at = env->now + kUselessOfferPause;
    return;
  }
  intake.asking = true;
  env->Write({Env::Purpose::kTake, host->settings.host.value()}, kHostSession,
             std::move(take));
}

ActivationId Activations::PrepareTaking(HostedType* host, const DueActor& due,
                                        Env* env) {
  const SessionId session = env->sessions.ids[kHostSession];
  Actor* actor = nullptr;
  if (const auto found = host->keys.find(due.key); found != host->keys.end()) {
    actor = &actors_.at(found->second);
    if (actor->stop.has_value() || actor->token == Revision()) return {};
    if (actor->token != due.token) {
      // Either the offer is outdated, or the actor has lost its name.
      env->Read({Env::Purpose::kVerify, actor->id.value()},
                Lookup{host->settings.type, due.key});
      return {};
    }
    if (actor->has_delivery) return {};
  } else if (due.holder.session == session) {
    ReleaseOrphan(due.holder, env);
    return {};
  } else if (host->keys.size() >= host->settings.max_active &&
             !EvictIdleActor(host, env)) {
    host->intake.own_only = true;
    return {};
  } else {
    const ActivationId id(++env->last_process);
    host->keys.emplace(due.key, id);
    actor = &(actors_[id] = {.id = id,
                             .host = host->settings.host,
                             .key = due.key,
                             .durable = true,
                             .phase = Phase::kRegistering});
  }
  actor->has_delivery = true;
  deliveries_[actor->id] = {};
  host->intake.open.insert(actor->id);
  return actor->id;
}

void Activations::OnTaken(HostedType* host, const CallResult& result,
                          Env* env) {
  const auto* reply = std::get_if<CommandReply>(&result);
  const Error error = ErrorOf(result);
  const bool decided = error == Error::kOk && reply != nullptr;
  const bool unknown = error == Error::kOutcomeUnknown;
  if (!decided) PauseTaking(host, result, env);
  if (HealthOf(host->settings.host) != HostHealth::kHealthy &&
      !host->peers.empty()) {
    host->intake.ask_at = env->now + kRefusedTakePause;
  }
  const std::vector<ActivationId> ids = std::exchange(host->intake.taking, {});
  for (uint32_t i = 0; i < ids.size(); ++i) {
    Actor* actor = Find(ids[i]);
    if (actor == nullptr) continue;
    const bool is_new = actor->token == Revision();
    if (is_new) actor->phase = Phase::kIdle;
    if (decided &&
        std::ranges::count(reply->conflicts, i, &CallConflict::index) == 0) {
      Delivery& delivery = deliveries_.at(actor->id);
      delivery.stage = Delivery::Stage::kReading;
      delivery.since = env->now;
      env->Read({Env::Purpose::kReadDelivery, actor->id.value()},
                ListMessages{.registry = host->settings.type,
                             .range = KeyRange::OfKey(actor->key),
                             .token = is_new ? reply->revision : actor->token});
      if (is_new) BeginActivation(actor, reply->session, reply->revision, env);
      continue;
    }
    const bool releasing = actor->phase == Phase::kReleasing;
    CloseDelivery(actor);
    if (is_new && unknown) {
      actor->session = may_have_orphans_[kHostSession] =
          env->sessions.ids[kHostSession];
    }
    if (is_new) AnswerActivators(actor, CallOutcome::kRetry, "", env);
    if ((is_new || unknown) && !releasing) {
      Stop(actor->id, ActorStopReason::kLost, env);
    }
  }
}

}  // namespace raregistry::registry
