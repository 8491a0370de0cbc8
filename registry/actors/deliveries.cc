#include "registry/actors/deliveries.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "registry/protocol/shortage.h"

namespace raregistry::registry {
namespace {

// A message that has waited so long for a host with its method fails instead.
// It would otherwise stay at the front of the line, and hold up other actors.
constexpr raft::Duration kMethodWaitMax = raft::Millis(5'000);
constexpr size_t kFailedKeysMax = 1'024;
constexpr raft::Duration kDeliverySweep = raft::Millis(100);

// Does not end within a UTF-8 character.
std::string StoredError(std::string_view text) {
  TakeShortage(&text);
  size_t size = std::min(text.size(), kMessageErrorBytesMax);
  while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
  return std::string(text.substr(0, size));
}

void HandOver(HostedActor actor, bool busy, raft::Time now) {
  actor.type->condition.DeclineForMessages(actor->key, busy, now);
  actor->RequestStop(ActorStopReason::kRebalance);
}

// An actor that all hosts have refused stays, because it would only return. The
// leader later lets another host take it.
bool HandOverOffered(HostedType* type, const DueActor& due,
                     const Deliveries::Context& context) {
  Activation* actor = context.activations.Find(ActivationId(due.holder.local));
  if (actor == nullptr || actor->process() != due.holder || actor->pinned ||
      actor->host != type->settings.host || actor->token != due.token ||
      actor->stop.has_value() || actor->last_resort ||
      !type->condition.PeerDelivers()) {
    return false;
  }
  // A new activation first serves its call, which may never arrive.
  if (!context.batches.status(actor->id).has_object &&
      context.env.now - actor->began < kPatience) {
    return false;
  }
  HandOver({actor, type}, /*busy=*/type->settings.delivery_threads > 0,
           context.env.now);
  return true;
}

// A delivery behind a running call or start hook keeps the actor from being
// taken away, which would interrupt that code.
bool ShouldTake(const HostedType& type, const DueActor& due, bool polled,
                const Deliveries::Context& context) {
  if (type.settings.delivery_threads == 0) return false;
  if (due.advice != DueActor::Advice::kMoveUnlessRunning) {
    return due.advice == DueActor::Advice::kTake && !polled;
  }
  const ActivationId id(due.holder.local);
  return context.activations.Find(id) != nullptr &&
         context.batches.status(id).stage == BatchStatus::Stage::kRunning;
}

// Removes the messages whose method only another host has, and their
// successors. The rest still runs, because that host may lack other methods.
// Returns whether any message was removed.
bool LeaveToPeers(const HostedType& type, MessagePage* page) {
  std::map<std::string, bool> of_peer;  // for the methods that this host lacks
  std::vector<ActorMessage> left;
  const auto leaves = [&](const ActorMessage& message) {
    if (std::ranges::any_of(left, [&](const ActorMessage& earlier) {
          return earlier.SharesQueueWith(message);
        })) {
      return true;
    }
    if (type.load.FindMethod(message.method) != HostLoad::kUnknownMethod ||
        page->now - message.waits_since() >= kMethodWaitMax) {
      return false;
    }
    const auto [known, is_new] = of_peer.try_emplace(message.method);
    if (is_new) known->second = type.condition.PeerDelivers(message.method);
    if (known->second) {
      left.push_back({.kind = message.kind, .source = message.source});
    }
    return known->second;
  };
  return std::erase_if(page->messages, leaves) > 0;
}

}  // namespace

// -------------------------------------------------------------------- taking

// A delivery behind a running call uses no room, so that slow calls delay no
// other actor. Nor does one that has run, unless saves are piling up.
size_t Deliveries::RoomOf(const Intake& intake, raft::Time now) {
  const size_t without_room =
      intake.behind_calls + std::min(intake.committing.size(), kTakenActorsMax);
  const size_t open =
      intake.open.size() - std::min(intake.open.size(), without_room);
  const raft::Time recent =
      now + raft::Duration(-intake.requests.fetch_time().value());
  return intake.threads.Room(open, recent);
}

// An actor that has begun calls meanwhile keeps the thread for its next turn.
void Deliveries::Settle(HostedType* type, const Context& context) {
  Intake& intake = intakes_.at(type->settings.host);
  for (ActivationId id; (id = intake.threads.Grant()) != ActivationId();) {
    Start({context.activations.Find(id), type}, context);
  }
  Env& env = context.env;
  if (!intake.requests.MayAsk(*type, env)) return;
  intake.asked_ahead = intake.threads.quick();
  intake.requests.Ask(*type, RoomOf(intake, env.now), &env);
}

std::vector<ActivationId> Deliveries::OnDue(
    HostedType* type, CallResult* result,
    const std::function<bool()>& make_room, const Context& context) {
  Env& env = context.env;
  Intake& intake = intakes_.at(type->settings.host);
  std::vector<DueActor>* offer = intake.requests.OnDue(type, result, &env);
  if (offer == nullptr) return {};
  std::vector<ActivationId> leaving;
  bool useful = false;
  TakeMessages take{type->settings.type};
  const bool too_many = intake.requests.asked_for_more() ||
                        (intake.asked_ahead && !intake.threads.quick());
  const size_t room = too_many ? RoomOf(intake, env.now) : kTakenActorsMax;
  for (DueActor& due : *offer) {
    if (take.actors.size() == kTakenActorsMax) break;
    const bool advised = due.advice != DueActor::Advice::kTake;
    useful |= advised;
    ActivationId id;
    if (due.interrupted) {
      // The Take only closes the delivery.
    } else if (!ShouldTake(*type, due, intake.requests.polled(), context)) {
      if ((advised || !intake.requests.polled()) &&
          HandOverOffered(type, due, context)) {
        leaving.emplace_back(due.holder.local);
      }
    } else if ((!advised && take.actors.size() >= room) ||
               (due.token == Revision() && intake.failed.erase(due.key) > 0)) {
      useful = true;
    } else {
      id = PrepareTaking(*type, due, make_room, context);
    }
    if (id == ActivationId() && !due.interrupted) continue;
    if (id != ActivationId()) deliveries_.at(id.value()).overdue = advised;
    intake.taking.push_back(id);
    take.actors.push_back({std::move(due.key), id.value(), due.token});
  }
  if (!take.actors.empty()) {
    intake.requests.Take(*type, std::move(take), &env);
  } else if (!useful) {
    intake.requests.NoteUselessOffer(env.now);
  }
  return leaving;
}

ActivationId Deliveries::PrepareTaking(const HostedType& type,
                                       const DueActor& due,
                                       const std::function<bool()>& make_room,
                                       const Context& context) {
  const ActorHostId host = type.settings.host;
  Activations& activations = context.activations;
  const Activations::Keys& keys = activations.keys(host);
  Activation* actor = nullptr;
  if (const auto found = keys.find(due.key); found != keys.end()) {
    actor = activations.Find(found->second);
    if (actor->stop.has_value() || actor->token == Revision()) return {};
    if (actor->token != due.token) {
      // Either the offer is outdated, or the actor has lost its name.
      activations.Verify(*actor, &context.env);
      return {};
    }
    if (actor->pinned) return {};
  } else if (due.holder.session == context.env.sessions.ids[kHostSession]) {
    activations.ReleaseOrphan(due.holder, &context.env);
    return {};
  } else if (type.condition.DeclinesMessagesOf(due.key, context.env.now)) {
    intakes_.at(host).requests.NoteDeclined();
    return {};
  } else if (keys.size() >= type.settings.max_active && !make_room()) {
    intakes_.at(host).requests.NoteFull();
    return {};
  } else {
    actor = activations.Add({.host = host,
                             .key = due.key,
                             .phase = Activation::Phase::kRegistering},
                            &context.env);
  }
  activations.Pin(actor, true);
  deliveries_[actor->id.value()] = {};
  intakes_.at(host).open.insert(actor->id);
  return actor->id;
}

void Deliveries::OnTaken(HostedType* type, const CallResult& result,
                         const std::function<void(HostedActor, Next)>& then,
                         const Context& context) {
  Env* env = &context.env;
  Intake& intake = intakes_.at(type->settings.host);
  intake.requests.OnTaken(type, result, env);
  const auto* reply = std::get_if<CommandReply>(&result);
  const Error error = ErrorOf(result);
  const bool decided = error == Error::kOk && reply != nullptr;
  const std::vector<ActivationId> ids = std::exchange(intake.taking, {});
  for (uint32_t i = 0; i < ids.size(); ++i) {
    Activation* actor = context.activations.Find(ids[i]);
    if (actor == nullptr) continue;
    const bool is_new = actor->token == Revision();
    if (decided &&
        std::ranges::count(reply->conflicts, i, &CallConflict::index) == 0) {
      Delivery& delivery = deliveries_.at(actor->id.value());
      delivery.stage = Stage::kReading;
      delivery.since = env->now;
      env->Read({Env::Purpose::kReadDelivery, actor->id.value()},
                ListMessages{.registry = type->settings.type,
                             .range = KeyRange::OfKey(actor->key),
                             .token = is_new ? reply->revision : actor->token});
      if (!is_new) continue;
      context.activations.Begin(actor, reply->session, reply->revision, env);
      then({actor, type}, Next::kAdvance);
      continue;
    }
    Close(actor, context);
    if (is_new) {
      context.activations.OnNotRegistered(actor, error, CallOutcome::kRetry, "",
                                          env);
    }
    if ((is_new || error == Error::kOutcomeUnknown) &&
        actor->phase != Activation::Phase::kReleasing) {
      then({actor, type}, Next::kStopAsLost);
    }
  }
}

Deliveries::Next Deliveries::OnRead(HostedActor actor, CallResult* result,
                                    const Context& context) {
  Delivery& delivery = deliveries_.at(actor->id.value());
  delivery.stage = Stage::kWaiting;
  auto* reply = std::get_if<ReadReply>(result);
  if (reply == nullptr || !reply->messages || actor->stop.has_value()) {
    End(actor, context);
    return Next::kNothing;
  }
  delivery.moves = LeaveToPeers(*actor.type, &*reply->messages);
  for (ActorMessage& message : reply->messages->messages) {
    delivery.interrupted |= message.crashes() > 0;
    delivery.messages.push_back(
        std::make_shared<const ActorMessage>(std::move(message)));
  }
  Intake& intake = intakes_.at(actor->host);
  // It may crash this host too, and bring all that the host has fetched ahead
  // closer to their last runs, which are slow.
  if (delivery.interrupted) intake.threads.ForgetSpeed();
  intake.check_at = std::min(intake.check_at, context.env.now + kDeliverySweep);
  return Next::kAdvance;
}

// ------------------------------------------------------------------- running

bool Deliveries::Start(HostedActor actor, const Context& context) {
  if (!IsAt(*actor.activation, Stage::kWaiting)) return false;
  const BatchStatus& status = context.batches.status(actor->id);
  if (!status.IsFree(*actor.activation) || actor->stop.has_value() ||
      (delivered_last_.contains(actor->id) &&
       context.calls.HasQueued(actor->id) && !status.deferred)) {
    return false;
  }
  Delivery& delivery = deliveries_.at(actor->id.value());
  std::erase_if(delivery.messages, [&](const SharedMessage& message) {
    return message->kind == ActorMessage::Kind::kTimer &&
           (delivery.changed_timers.contains(message->source) ||
            delivery.changed_timers.contains(""));
  });
  if (delivery.messages.empty() || actor.type->condition.stuck()) {
    End(actor, context);
    return false;
  }
  DeliveryThreads& threads = ThreadsOf(*actor.activation);
  if (!threads.Acquire(actor->id)) {
    if (delivery.overdue) {
      HandOver(actor, /*busy=*/true, context.env.now);
      End(actor, context);
    }
    return false;
  }
  threads.NoteStart(context.env.now);
  Intake& intake = intakes_.at(actor->host);
  const raft::Time soon = context.env.now + DeliveryThreads::kQueueTime;
  if (threads.HasQueue()) intake.check_at = std::min(intake.check_at, soon);
  intake.committing.erase(actor->id);
  delivery.stage = Stage::kRunning;
  delivered_last_.insert(actor->id);
  const HostLoad& load = actor.type->load;
  RunBatch run = context.batches.BeginRun(actor, &context.env);
  for (const SharedMessage& message : delivery.messages) {
    run.requests.push_back(
        {.method = message->method,
         .read_only = load.read_only(load.FindMethod(message->method)),
         .text = SharedText(message, &message->request),
         .message = message,
         .clock_offset = context.env.clock_offset});
    if (delivery.singly) break;
  }
  context.env.Emit(std::move(run));
  return true;
}

// A delivery behind a running call stays. Otherwise another host would take an
// actor whose handler hangs, and could hang too.
void Deliveries::OnTick(HostedType* type, const Context& context) {
  const raft::Time now = context.env.now;
  Intake& intake = intakes_.at(type->settings.host);
  if (intake.check_at > now) return;
  const bool blocked =
      intake.threads.AreBlocked(context.env.options.hung_after, now);
  if (!std::exchange(intake.blocked, blocked) && blocked) {
    type->condition.Report(ActorReport::Kind::kHost, "", "",
                           "takes no messages, because the handlers on all of "
                           "its threads for messages are slow or hang",
                           &context.env);
  }
  intake.behind_calls = 0;
  intake.check_at =
      intake.open.empty() ? raft::Time::Never() : now + kDeliverySweep;
  if (intake.threads.AreBlocked(kBatchTime, now)) intake.threads.ForgetSpeed();
  const bool has_queue = intake.threads.HasQueue();
  if (has_queue) intake.check_at = now + DeliveryThreads::kQueueTime;
  for (auto next = intake.open.begin(); next != intake.open.end();) {
    const HostedActor actor{context.activations.Find(*next++), type};
    Delivery& delivery = deliveries_.at(actor->id.value());
    // In the pool, it holds up its actor's calls, and no other host can get it.
    // A batch reaches the pool only after its turn, so the second check counts.
    if (has_queue && delivery.stage == Stage::kRunning &&
        ++delivery.checks == 2) {
      context.env.Emit(RecallBatch{actor->host, actor->id});
    }
    if (delivery.stage != Stage::kWaiting) continue;
    const BatchStatus& status = context.batches.status(actor->id);
    if (status.stage == BatchStatus::Stage::kRunning) {
      if (now - status.last_start < kDeliverySweep) continue;
      ++intake.behind_calls;
      delivery.since = now;
      ThreadsOf(*actor.activation).Release(actor->id);
    } else if (intake.threads.IsWaiting(actor->id) &&
               now - delivery.since >= intake.requests.patience()) {
      // An actor that has not run loses nothing, and any host can then take it.
      if (!status.has_object && !context.calls.HasQueued(actor->id)) {
        actor->RequestStop(ActorStopReason::kRebalance);
      }
      End(actor, context);
    } else {
      Start(actor, context);  // Its calls may have been deferred.
    }
  }
}

raft::Time Deliveries::NextDeadline(raft::Time now) const {
  raft::Time next = raft::Time::Never();
  for (const auto& [id, intake] : intakes_) {
    next = std::min({next, intake.check_at, intake.requests.NextDeadline(now)});
  }
  return next;
}

Deliveries::Next Deliveries::OnRun(HostedActor actor, BatchRun* run,
                                   const Context& context) {
  Delivery& delivery = deliveries_.at(actor->id.value());
  delivery.stage = Stage::kWaiting;
  const Env& env = context.env;
  Intake& intake = intakes_.at(actor->host);
  DeliveryThreads& threads = intake.threads;
  threads.Release(actor->id);
  const bool has_run = context.batches.EndRun(actor, *run, env.now);
  if (std::exchange(delivery.checks, 0) >= 2 && run->recalled) {
    threads.ForgetSpeed();
    return Next::kAdvance;
  }
  delivery.since = env.now;
  if (run->broken.has_value()) {
    Fail(actor, *run->broken, context);
    return Next::kNothing;
  }
  if (!has_run || actor->stop == ActorStopReason::kLost) {
    End(actor, context);
    return Next::kAdvance;
  }
  int64_t took_us = 0;
  for (const ActorResult& result : run->results) took_us += result.took.value();
  threads.NoteRun(raft::Duration(took_us), env.now);
  // The time of the handlers omits the start hook.
  const bool prompt =
      env.now - context.batches.status(actor->id).last_start <
      std::max(DeliveryThreads::kQueueTime, intake.requests.fetch_time());
  threads.NoteSpeed(raft::Duration(took_us), prompt && !delivery.interrupted,
                    env.Batch(kTakenActorsMax));
  intake.committing.insert(actor->id);
  delivery.stage = Stage::kSaving;
  delivery.results = std::move(run->results);
  context.batches.QueueSave(actor->id, std::move(run->state));
  return Next::kNothing;
}

// ---------------------------------------------------------------- committing

MessageChanges Deliveries::ChangesOf(const Activation& actor) const {
  const Delivery& delivery = deliveries_.at(actor.id.value());
  const bool full = intakes_.at(actor.host).requests.cluster_full();
  MessageChanges changes{.finish =
                             !delivery.singly || delivery.messages.size() == 1};
  for (size_t i = 0; i < delivery.results.size(); ++i) {
    const ActorResult& result = delivery.results[i];
    const ActorMessageId id = delivery.messages[i]->id;
    if (result.failed()) {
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

void Deliveries::AddToSave(const Activation& actor, SaveRecord* save) const {
  if (IsAt(actor, Stage::kSaving)) save->messages = ChangesOf(actor);
}

void Deliveries::NoteResults(HostedActor actor, const Context& context) {
  const Delivery& delivery = deliveries_.at(actor->id.value());
  HostLoad& load = actor.type->load;
  const raft::Duration latency =
      context.env.now - context.batches.status(actor->id).last_start;
  for (size_t i = 0; i < delivery.results.size(); ++i) {
    const ActorResult& result = delivery.results[i];
    if (result.status == ActorResult::Status::kSkipped) continue;
    const ActorMessage& message = *delivery.messages[i];
    ActorResult noted{.took = result.took};
    // Nobody else sees why a message failed.
    if (result.failed()) {
      noted.status = ActorResult::Status::kThrew;
      noted.text = result.text + " (in message " +
                   std::to_string(message.id.value()) +
                   ", which will be retried)";
    }
    load.NoteMessage(load.FindMethod(message.method), noted, latency);
    actor.type->meter.NoteMessage(actor->key, message, result, context.env);
    actor.type->condition.ReportResult(actor->key, message.method, noted,
                                       &context.env);
  }
}

void Deliveries::OnSaved(HostedActor actor, const Context& context) {
  if (!actor->pinned) return;
  Delivery& delivery = deliveries_.at(actor->id.value());
  context.calls.AddChangedTimers(actor->id, &delivery.changed_timers);
  if (delivery.stage != Stage::kSaving) return;
  NoteResults(actor, context);
  if (delivery.singly && delivery.messages.size() > 1) {
    const SharedMessage first = delivery.messages.front();
    const bool failed = delivery.results.front().failed();
    AddTimersOf(delivery.results.front(), &delivery.changed_timers);
    std::erase_if(delivery.messages, [&](const SharedMessage& message) {
      return message == first || (failed && message->SharesQueueWith(*first));
    });
    delivery.results.clear();
    delivery.stage = Stage::kWaiting;
    delivery.since = context.env.now;
    return;
  }
  // Another host may have the code, or the dependency, that this one lacks.
  const bool moves = actor.type->condition.has_peers() &&
                     std::ranges::none_of(delivery.results, &ActorResult::ok);
  if (delivery.moves) HandOver(actor, /*busy=*/false, context.env.now);
  std::set<std::string>& failed = intakes_.at(actor->host).failed;
  if (failed.size() == kFailedKeysMax) failed.clear();
  if (moves) failed.insert(actor->key);
  Close(actor.activation, context);
  if ((moves || intakes_.at(actor->host).requests.cluster_full()) &&
      !context.calls.HasQueued(actor->id)) {
    actor->RequestStop(moves ? ActorStopReason::kRebalance
                             : ActorStopReason::kIdle);
  }
}

void Deliveries::OnSaveRefused(HostedActor actor, const CallResult& result,
                               const Context& context) {
  if (!IsAt(*actor.activation, Stage::kSaving)) return;
  Delivery& delivery = deliveries_.at(actor->id.value());
  delivery.stage = Stage::kWaiting;
  if (ErrorOf(result) == Error::kConflict) {
    return End(actor, context);  // An operator has discarded a message.
  }
  if (std::exchange(delivery.results, {}).size() > 1) {
    delivery.singly = true;
    return;
  }
  delivery.messages.resize(1);
  const std::string why =
      actor.type->condition.ExplainRefusal(actor->key, result, &context.env);
  Fail(actor, "the host cannot save the result: " + why, context);
}

// Fails the first message of each queue.
void Deliveries::Fail(HostedActor actor, const std::string& why,
                      const Context& context) {
  Delivery& delivery = deliveries_.at(actor->id.value());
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
  NoteResults(actor, context);
  End(actor, context, ChangesOf(*actor.activation));
}

// The save leaves the state alone, so it needs no turn of the actor.
void Deliveries::End(HostedActor actor, const Context& context,
                     MessageChanges changes) {
  if (!actor->pinned) return;
  Env& env = context.env;
  Delivery& delivery = deliveries_.at(actor->id.value());
  const bool save_abandoned =
      delivery.stage == Stage::kSaving &&
      context.batches.status(actor->id).IsFree(*actor.activation);
  if (delivery.stage != Stage::kWaiting && !save_abandoned) return;
  ThreadsOf(*actor.activation).Release(actor->id);
  if (actor->session != env.sessions.ids[kHostSession]) {
    return Close(actor.activation, context);
  }
  delivery.stage = Stage::kEnding;
  changes.finish = true;
  env.Write({Env::Purpose::kEndDelivery, actor->id.value()}, kHostSession,
            SaveRecord{.registry = actor.type->settings.type,
                       .key = actor->key,
                       .token = actor->token,
                       .messages = std::move(changes)},
            env.now + env.options.save_timeout);
}

// If the delivery may still be open, only the end of the name closes it.
Deliveries::Next Deliveries::OnEnded(HostedActor actor,
                                     const CallResult& result,
                                     const Context& context) {
  const bool moves = deliveries_.at(actor->id.value()).moves;
  Close(actor.activation, context);
  if (actor->phase == Activation::Phase::kReleasing) return Next::kNothing;
  if (ErrorOf(result) != Error::kOk) return Next::kStopAsLost;
  if (moves) HandOver(actor, /*busy=*/false, context.env.now);
  return actor->stop.has_value() ? Next::kAdvance : Next::kNothing;
}

void Deliveries::Close(Activation* actor, const Context& context) {
  ThreadsOf(*actor).Release(actor->id);
  deliveries_.erase(actor->id.value());
  intakes_.at(actor->host).open.erase(actor->id);
  intakes_.at(actor->host).committing.erase(actor->id);
  context.activations.Pin(actor, false);
}

}  // namespace raregistry::registry
