// The part of Activations that runs and commits the messages of a delivery.
//
// A delivery that loses its name counts as a crash of its messages. A host
// therefore ends every delivery before it releases the name.
#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "registry/actors/activations.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kThreadWaitMax = raft::Millis(1'000);
constexpr raft::Duration kDeliverySweep = raft::Millis(100);

// Does not end within a UTF-8 character.
std::string StoredError(std::string_view text) {
  size_t size = std::min(text.size(), kMessageErrorBytesMax);
  while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
  return std::string(text.substr(0, size));
}

bool HasFailed(const ActorResult& result) {
  return !result.ok() && result.status != ActorResult::Status::kSkipped;
}

}  // namespace

Activations::Delivery* Activations::DeliveryAt(const Actor& actor,
                                               Delivery::Stage stage) {
  if (!actor.has_delivery) return nullptr;
  Delivery& delivery = deliveries_.at(actor.id);
  return delivery.stage == stage ? &delivery : nullptr;
}

void Activations::OnDeliveryRead(Actor* actor, CallResult* result, Env* env) {
  Delivery& delivery = deliveries_.at(actor->id);
  delivery.stage = Delivery::Stage::kWaiting;
  auto* reply = std::get_if<ReadReply>(result);
  if (reply == nullptr || !reply->messages || actor->stop.has_value()) {
    return EndDelivery(actor, {}, env);
  }
  for (ActorMessage& message : reply->messages->messages) {
    delivery.messages.push_back(
        std::make_shared<const ActorMessage>(std::move(message)));
  }
  Intake& intake = hosts_.at(actor->host).intake;
  intake.check_at = std::min(intake.check_at, env->now + kDeliverySweep);
  Advance(actor, env);
}

// Returns whether a batch has started. Calls and deliveries take turns.
bool Activations::StartDelivery(Actor* actor, Env* env) {
  Delivery* delivery = DeliveryAt(*actor, Delivery::Stage::kWaiting);
  if (delivery == nullptr || actor->phase != Phase::kIdle || actor->stop ||
      (actor->delivered_last && !actor->queue.empty() && !actor->deferred)) {
    return false;
  }
  std::erase_if(delivery->messages, [delivery](const SharedMessage& message) {
    return message->kind == ActorMessage::Kind::kTimer &&
           delivery->changed_timers.contains(message->source);
  });
  HostedType& host = hosts_.at(actor->host);
  if (delivery->messages.empty() || host.stuck) {
    EndDelivery(actor, {}, env);
    return false;
  }
  Intake& intake = host.intake;
  if (!delivery->has_thread) {
    if (intake.threads >= host.settings.delivery_threads ||
        !intake.waiting.empty()) {
      if (!std::exchange(delivery->listed, true)) {
        intake.waiting.push_back(actor->id);
      }
      return false;
    }
    delivery->has_thread = true;
    ++intake.threads;
  }
  delivery->stage = Delivery::Stage::kRunning;
  actor->delivered_last = true;
  RunBatch run = BeginRun(actor, env);
  for (const SharedMessage& message : delivery->messages) {
    run.requests.push_back(
        {.method = message->method,
         .read_only = host.methods[FindMethod(host, message->method)].read_only,
         .text = SharedText(message, &message->request),
         .message = message});
    if (delivery->singly) break;
  }
  env->Emit(std::move(run));
  return true;
}

// An actor that has begun calls meanwhile keeps the thread for its next turn.
void Activations::GrantThreads(HostedType* host, Env* env) {
  Intake& intake = host->intake;
  while (!intake.waiting.empty() &&
         intake.threads < host->settings.delivery_threads) {
    Actor* actor = &actors_.at(intake.waiting.front());
    intake.waiting.pop_front();
    Delivery& delivery = deliveries_.at(actor->id);
    delivery.listed = false;
    delivery.has_thread = true;
    ++intake.threads;
    StartDelivery(actor, env);
  }
}

void Activations::ReturnThread(Actor* actor) {
  Delivery& delivery = deliveries_.at(actor->id);
  Intake& intake = hosts_.at(actor->host).intake;
  if (std::exchange(delivery.has_thread, false)) --intake.threads;
  if (std::exchange(delivery.listed, false)) intake.waiting.remove(actor->id);
}

// A delivery behind a running call stays. Otherwise another host would take an
// actor whose handler hangs, and could hang too.
void Activations::CheckDeliveries(HostedType* host, Env* env) {
  Intake& intake = host->intake;
  intake.behind_calls = 0;
  intake.check_at =
      intake.open.empty() ? raft::Time::Never() : env->now + kDeliverySweep;
  for (auto next = intake.open.begin(); next != intake.open.end();) {
    Actor* actor = &actors_.at(*next++);
    Delivery* delivery = DeliveryAt(*actor, Delivery::Stage::kWaiting);
    if (delivery == nullptr) continue;
    if (actor->phase == Phase::kRunning) {
      if (env->now - actor->last_start < kDeliverySweep) continue;
      ++intake.behind_calls;
      delivery->since = env->now;
      ReturnThread(actor);
    } else if (delivery->listed &&
               env->now - delivery->since >= kThreadWaitMax) {
      EndDelivery(actor, {}, env);
    } else {
      StartDelivery(actor, env);  // Its calls may have been deferred.
    }
  }
}

void Activations::OnDeliveryRun(Actor* actor, BatchRun&& run, Env* env) {
  Delivery& delivery = deliveries_.at(actor->id);
  delivery.stage = Delivery::Stage::kWaiting;
  delivery.since = env->now;
  ReturnThread(actor);
  const bool has_run = EndRun(actor, run, env);
  if (run.broken.has_value()) {
    FailDelivery(actor, *run.broken, env);
    return OnBroken(actor, *run.broken, env);
  }
  if (!has_run || actor->stop == ActorStopReason::kLost) {
    EndDelivery(actor, {}, env);
    return Advance(actor, env);
  }
  delivery.stage = Delivery::Stage::kSaving;
  delivery.results = std::move(run.results);
  if (run.state.has_value()) {
    actor->next_state =
        std::make_shared<const std::string>(*std::move(run.state));
  }
  actor->phase = Phase::kWaitingToSave;
  to_save_.push_back(actor->id);
}

MessageChanges Activations::ChangesOf(const Actor& actor) const {
  const Delivery& delivery = deliveries_.at(actor.id);
  const bool full = hosts_.at(actor.host).intake.cluster_full;
  MessageChanges changes{.finish =
                             !delivery.singly || delivery.messages.size() == 1};
  for (size_t i = 0; i < delivery.results.size(); ++i) {
    const ActorResult& result = delivery.results[i];
    const ActorMessageId id = delivery.messages[i]->id;
    if (HasFailed(result)) {
      changes.failed.push_back({id, full ? "" : StoredError(result.text)});
    }
    if (!result.ok()) continue;
    changes.done.push_back(id);
    for (const OutgoingMessage& out : result.outgoing) {
      changes.outgoing.emplace_back(out).cause = id;
    }
  }
  return changes;
}

void Activations::NoteResults(const Actor& actor, Env* env) {
  const Delivery& delivery = deliveries_.at(actor.id);
  HostedType& host = hosts_.at(actor.host);
  for (size_t i = 0; i < delivery.results.size(); ++i) {
    const ActorResult& result = delivery.results[i];
    if (result.status == ActorResult::Status::kSkipped) continue;
    const SharedMessage& message = delivery.messages[i];
    Request request{.call = {.method = message->method},
                    .arrived = actor.last_start,
                    .host = actor.host,
                    .method = FindMethod(host, message->method),
                    .result = {.took = result.took}};
    // Nobody else sees why a message failed.
    if (HasFailed(result)) {
      request.result.status = ActorResult::Status::kThrew;
      request.result.text = result.text + " (in message " +
                            std::to_string(message->id.value()) +
                            ", which will be retried)";
    }
    OnHandled(actor, request, env);
    ++host.methods[request.method].counts.queued;
    Count(request, result.ok() ? CallOutcome::kReplied : CallOutcome::kRejected,
          env->now);
  }
}

// Follows every successful save of an actor that has a delivery.
void Activations::OnDeliverySaved(Actor* actor, Env* env) {
  Delivery& delivery = deliveries_.at(actor->id);
  const auto note_timers = [&delivery](const ActorResult& result) {
    for (const OutgoingMessage& out : result.outgoing) {
      if (!out.timer.empty()) delivery.changed_timers.insert(out.timer);
    }
  };
  for (const Request& call : actor->batch) note_timers(call.result);
  if (delivery.stage != Delivery::Stage::kSaving) return;
  NoteResults(*actor, env);
  if (delivery.singly && delivery.messages.size() > 1) {
    const SharedMessage first = delivery.messages.front();
    const bool failed = HasFailed(delivery.results.front());
    note_timers(delivery.results.front());
    std::erase_if(delivery.messages, [&](const SharedMessage& message) {
      return message == first || (failed && message->SharesQueueWith(*first));
    });
    delivery.results.clear();
    delivery.stage = Delivery::Stage::kWaiting;
    delivery.since = env->now;
    return;
  }
  const HostedType& host = hosts_.at(actor->host);
  // Another host may have the code, or the dependency, that this one lacks.
  const bool moves = !host.peers.empty() &&
                     std::ranges::none_of(delivery.results, &ActorResult::ok);
  CloseDelivery(actor);
  if ((moves || host.intake.cluster_full) && actor->queue.empty() &&
      !actor->stop.has_value()) {
    actor->stop = moves ? ActorStopReason::kRebalance : ActorStopReason::kIdle;
  }
}

void Activations::OnDeliveryRefused(Actor* actor, const CallResult& result,
                                    Env* env) {
  Delivery& delivery = deliveries_.at(actor->id);
  delivery.stage = Delivery::Stage::kWaiting;
  if (ErrorOf(result) == Error::kConflict) {
    return EndDelivery(actor, {}, env);  // An operator has discarded one.
  }
  if (delivery.results.size() > 1) {
    delivery.singly = true;
    delivery.results.clear();
    return;
  }
  delivery.messages.resize(1);
  FailDelivery(
      actor, "the host cannot save the result: " + CauseOf(result).detail, env);
}

// Fails the first message of each queue.
void Activations::FailDelivery(Actor* actor, const std::string& why, Env* env) {
  Delivery& delivery = deliveries_.at(actor->id);
  delivery.results.clear();
  const auto first = delivery.messages.begin();
  for (auto next = first; next != delivery.messages.end(); ++next) {
    const bool follows =
        std::any_of(first, next, [&](const SharedMessage& earlier) {
          return earlier->SharesQueueWith(**next);
        });
    delivery.results.push_back(
        {follows ? ActorResult::Status::kSkipped : ActorResult::Status::kThrew,
         why});
  }
  NoteResults(*actor, env);
  EndDelivery(actor, ChangesOf(*actor), env);
}

// Returns the messages without penalty, except for the failures in `changes`.
// The save leaves the state alone, so it needs no turn of the actor. A delivery
// that awaits a response or a handler is ended when that arrives.
void Activations::EndDelivery(Actor* actor, MessageChanges changes, Env* env) {
  using enum Delivery::Stage;
  Delivery& delivery = deliveries_.at(actor->id);
  const bool save_abandoned =
      delivery.stage == kSaving && actor->phase == Phase::kIdle;
  if (delivery.stage != kWaiting && !save_abandoned) return;
  ReturnThread(actor);
  if (actor->session != env->sessions.ids[kHostSession]) {
    return CloseDelivery(actor);
  }
  delivery.stage = kEnding;
  changes.finish = true;
  env->Write({Env::Purpose::kEndDelivery, actor->id.value()}, kHostSession,
             SaveRecord{.registry = hosts_.at(actor->host).settings.type,
                        .key = actor->key,
                        .token = actor->token,
                        .messages = std::move(changes)},
             env->now + env->options.save_timeout);
}

void Activations::CloseDelivery(Actor* actor) {
  ReturnThread(actor);
  actor->has_delivery = false;
  deliveries_.erase(actor->id);
  hosts_.at(actor->host).intake.open.erase(actor->id);
  if (actor->phase == Phase::kReleasing) to_release_.push_back(actor->id);
}

}  // namespace raregistry::registry
