// The part of Activations that queues requests, and runs and commits batches.
#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <variant>

#include "registry/actors/activations.h"
#include "registry/protocol/record_patch.h"

namespace raregistry::registry {
namespace {

// An actor that has refused so many connections restarts, and so forgets them.
constexpr size_t kRefusalsMax = 4096;
// So many batches may pass handlers that wait for a slow or hung actor.
constexpr size_t kPassingMax = 32;
// Approximates what a request or a save needs beyond its payload.
constexpr size_t kOverheadBytes = 256;

bool IsWellFormed(const ActorHeader& header) {
  return !header.method.empty() && header.method.size() <= kMethodBytesMax &&
         header.session != SessionId() && header.slot < kCallSlots &&
         header.sequence != Sequence();
}

}  // namespace

void Activations::OnRequest(const CallTicket& ticket, const Pid& process,
                            ActorHeader header, std::string text, Env* env) {
  Actor* actor = Find(ActivationId(process.local));
  if (actor == nullptr) ReleaseOrphan(process, env);
  if (actor == nullptr || actor->session != process.session ||
      actor->stop.has_value()) {
    return env->Answer(ticket, CallOutcome::kNoProcess);
  }
  if (!IsWellFormed(header)) {
    return env->Answer(ticket, CallOutcome::kRejected, "the call is malformed");
  }
  HostedType& host = hosts_.at(actor->host);
  const size_t method = FindMethod(host, header.method);
  const bool read_only = host.methods[method].read_only;
  if (!actor->durable && header.retry && !read_only) {
    return env->Answer(ticket, CallOutcome::kFailed,
                       "the connection was lost, and a write to a volatile "
                       "actor is never repeated");
  }
  const size_t bytes = text.size() + kOverheadBytes;
  Request request{.ticket = ticket,
                  .call = {std::move(header.method), read_only,
                           std::make_shared<const std::string>(std::move(text)),
                           header.founding, header.session, header.sequence,
                           env->now + std::clamp(header.timeout,
                                                 raft::Duration(0), kTtlMax)},
                  .slot = header.slot,
                  .retry = header.retry,
                  .round = header.round,
                  .arrived = env->now,
                  .host = actor->host,
                  .method = method};
  if (FollowsRefusal(*actor, request)) {
    env->Answer(ticket, CallOutcome::kNoProcess);
  } else if (actor->queue.size() >= env->options.queue_max ||
             // An actor that hangs must not use up the memory of the idle
             // actors.
             (!actor->queue.empty() &&
              queued_bytes_ + bytes > env->options.queued_bytes_max)) {
    NoteRefusal(actor, request);
    ++host.methods[method].counts.refused;
    env->Answer(ticket, CallOutcome::kFull,
                "too many calls wait for the actor");
  } else {
    CheckQueueBy(actor, LatestStart(request, env->now));
    ++host.methods[method].counts.queued;
    queued_bytes_ += bytes;
    actor->queue.push_back(std::move(request));
    actor->nested |= header.nested;
  }
  Advance(actor, env);
}

// A caller's later requests must not run until it has seen the refusal:
//   W1 is refused, W2 commits, and the connection loses both responses. The
//   retry of W1 commits, and W2 is answered from its receipt.
void Activations::NoteRefusal(Actor* actor, const Request& request) {
  const Refusal refusal{request.round, request.ticket.id};
  Refusal& first =
      actor->refusals.try_emplace(request.ticket.connection, refusal)
          .first->second;
  if (refusal.round > first.round ||
      (refusal.round == first.round && refusal.request < first.request)) {
    first = refusal;
  }
  if (actor->refusals.size() > kRefusalsMax && !actor->stop.has_value()) {
    actor->stop = ActorStopReason::kRebalance;
  }
}

bool Activations::FollowsRefusal(const Actor& actor, const Request& request) {
  const auto first = actor.refusals.find(request.ticket.connection);
  return first != actor.refusals.end() &&
         first->second.round == request.round &&
         first->second.request < request.ticket.id;
}

void Activations::FormBatch(Actor* actor, Env* env) {
  Requests& batch = actor->batch;
  const HostedType& host = hosts_.at(actor->host);
  int64_t expected_us = 0;
  for (auto rest = actor->queue.begin();
       rest != actor->queue.end() && batch.size() < kSavedCallsMax;) {
    const auto next = rest++;
    next->call.begin_by = LatestStart(*next, env->now);
    if (next->call.begin_by <= env->now || FollowsRefusal(*actor, *next)) {
      ShedQueue(actor, env);
      rest = actor->queue.begin();
      continue;
    }
    if (const auto slow = congested_.find(next->ticket.connection);
        slow != congested_.end()) {
      slow->second.insert(actor->id);
      continue;
    }
    if (MovesForMethod(actor, *next, env)) return;
    expected_us += host.methods[next->method].times.last().value();
    if (expected_us > kBatchTime.value() && !batch.empty() &&
        expected_us > BatchTime(*actor, env->now).value()) {
      return;
    }
    // A retry is likely to be a duplicate, which would undo the whole batch.
    const bool alone = next->alone || (next->retry && !next->call.read_only);
    const bool repeats_slot =
        std::ranges::any_of(batch, [&](const Request& other) {
          return other.slot == next->slot &&
                 other.call.session == next->call.session;
        });
    if (repeats_slot || (alone && !batch.empty())) return;
    batch.splice(batch.end(), actor->queue, next);
    if (alone) return;
  }
}

// Returns whether the actor must wait for its turn.
bool Activations::Defer(Actor* actor) {
  if (actor->queue.empty()) actor->nested = false;
  if (actor->queue.empty()) return false;
  HostedType& host = hosts_.at(actor->host);
  const bool has_turn =
      (host.deferred.empty() && host.running < host.settings.batches_max) ||
      (!host.blocking.empty() &&
       !host.blocking.contains(actor->queue.front().method) &&
       host.running < host.settings.batches_max + kPassingMax);
  // A recalled batch leaves a job behind, so a stuck host must not queue more.
  if (!host.stuck && (has_turn || actor->nested)) return false;
  if (!std::exchange(actor->deferred, true)) host.deferred.push_back(actor->id);
  return true;
}

void Activations::StartDeferred(HostedType* host, Env* env) {
  while (!host->deferred.empty() && !host->stuck &&
         host->running < host->settings.batches_max) {
    Actor* actor = Find(host->deferred.front());
    host->deferred.pop_front();
    if (actor == nullptr) continue;
    actor->deferred = false;
    if (actor->phase == Phase::kIdle) StartBatch(actor, env);
    if (actor->stop.has_value()) Advance(actor, env);
  }
}

RunBatch Activations::BeginRun(Actor* actor, Env* env) {
  HostedType& host = hosts_.at(actor->host);
  RunBatch run{.host = actor->host,
               .activation = actor->id,
               .process = actor->process(),
               .key = actor->key,
               .token = actor->token,
               .durable = actor->durable,
               .first = !std::exchange(actor->has_object, true),
               .reload = actor->dirty,
               .state = actor->state,
               .time = BatchTime(*actor, env->now)};
  if (run.first) ++host.objects;
  ++host.running;
  InspectSoon(&host, *env);
  actor->last_start = env->now;
  actor->phase = Phase::kRunning;
  return run;
}

void Activations::StartBatch(Actor* actor, Env* env) {
  FormBatch(actor, env);
  if (actor->batch.empty()) return;
  const HostedType& host = hosts_.at(actor->host);
  RunBatch run = BeginRun(actor, env);
  actor->delivered_last = false;
  run.requests.reserve(actor->batch.size());
  for (const Request& request : actor->batch) {
    run.requests.push_back(request.call);
    CheckQueueBy(actor, request.call.begin_by);
  }
  if (!actor->durable) {
    run.begin_by = env->sessions.valid_until[kVolatileSession];
    if (actor->verify_at <= env->now) {
      actor->verify_at = env->now + kVerifyInterval;
      env->Read({Env::Purpose::kVerify, actor->id.value()},
                Lookup{host.settings.type, actor->key});
    }
  }
  env->Emit(std::move(run));
}

// Returns whether the batch has run.
bool Activations::EndRun(Actor* actor, const BatchRun& run, Env* env) {
  HostedType& host = hosts_.at(actor->host);
  --host.running;
  actor->last_run = env->now;
  actor->phase = Phase::kIdle;
  actor->starved = run.results.empty();
  if (run.recalled) {
    actor->has_object = actor->started;
    if (!actor->started) --host.objects;
    actor->last_start = env->now;
    return false;
  }
  host.stuck = false;
  actor->dirty = run.state.has_value();
  if (run.broken.has_value()) return false;
  if (!std::exchange(actor->started, true)) host.failed_starts.clear();
  return true;
}

void Activations::OnBatchRun(BatchRun&& run, Env* env) {
  Actor* actor = &actors_.at(run.activation);
  if (DeliveryAt(*actor, Delivery::Stage::kRunning) != nullptr) {
    return OnDeliveryRun(actor, std::move(run), env);
  }
  if (!EndRun(actor, run, env)) {
    if (run.broken.has_value()) return OnBroken(actor, *run.broken, env);
    Requeue(actor, actor->batch.begin(), env);
    return Advance(actor, env);
  }
  if (actor->batch.empty()) return Advance(actor, env);  // The name was lost.
  bool writes = false;
  auto request = actor->batch.begin();
  for (ActorResult& result : run.results) {
    writes |= !request->call.read_only;
    request->result = std::move(result);
    OnHandled(*actor, *request++, env);
  }
  Requeue(actor, request, env);
  if (!actor->durable || actor->batch.empty()) return CompleteBatch(actor, env);
  if (!writes) {
    actor->phase = Phase::kConfirming;
    return hosts_.at(actor->host).to_confirm.push_back(actor->id);
  }
  // A write is saved even if it changed nothing. Otherwise the retry of a
  // withdrawal could report insufficient funds after its first attempt
  // succeeded.
  if (run.state.has_value()) {
    actor->next_state =
        std::make_shared<const std::string>(*std::move(run.state));
  }
  actor->phase = Phase::kWaitingToSave;
  to_save_.push_back(actor->id);
}

// Returns the batch's requests from `first` on to the front of the queue.
void Activations::Requeue(Actor* actor, Requests::iterator first, Env* env) {
  for (auto rest = first; rest != actor->batch.end(); ++rest) {
    CheckQueueBy(actor,
                 std::max(rest->call.begin_by, env->now + raft::Millis(1)));
  }
  actor->queue.splice(actor->queue.begin(), actor->batch, first,
                      actor->batch.end());
}

void Activations::SetNextState(const Actor& actor, const Env& env,
                               SaveRecord* save) {
  if (actor.next_state == nullptr) return;
  if (actor.state != nullptr && env.cluster_version >= kMessagesSince &&
      actor.next_state->size() >= env.options.patch_from_bytes) {
    save->value = MakePatch(*actor.state, *actor.next_state);
  }
  if (save->value.has_value()) {
    save->base = actor.modified;
  } else {
    save->value = *actor.next_state;
  }
}

void Activations::SendSave(Actor* actor, Env* env) {
  SaveRecord save{hosts_.at(actor->host).settings.type, actor->key,
                  actor->token};
  size_t bytes = kOverheadBytes + actor->key.size();
  SetNextState(*actor, *env, &save);
  if (save.value.has_value()) bytes += save.value->size();
  if (DeliveryAt(*actor, Delivery::Stage::kSaving) != nullptr) {
    save.messages = ChangesOf(*actor);
  }
  std::vector<OutgoingMessage>& outgoing = save.messages.outgoing;
  for (const Request& request : actor->batch) {
    if (request.call.read_only) continue;
    save.calls.push_back({request.call.session, request.slot,
                          request.call.sequence, !request.result.ok(),
                          request.result.text});
    bytes += request.result.text.size();
    outgoing.insert(outgoing.end(), request.result.outgoing.begin(),
                    request.result.outgoing.end());
  }
  for (const OutgoingMessage& out : outgoing) {
    bytes += kOverheadBytes + out.size();
  }
  actor->phase = Phase::kSaving;
  // The client would hold the command, and so the actor, until its deadline.
  if (!outgoing.empty() && env->cluster_version < kMessagesSince) {
    AskForVersion(env);
    actor->next_state = nullptr;
    return OnSaveRefused(actor,
                         Failure{Error::kUnavailable,
                                 "messages and timers need cluster version 5; "
                                 "upgrade all nodes"},
                         env);
  }
  saves_.emplace(actor->id.value(), bytes);
  save_bytes_ += bytes;
  env->Write({Env::Purpose::kSave, actor->id.value()}, kHostSession,
             std::move(save), env->now + env->options.save_timeout);
}

void Activations::OnSaved(Actor* actor, const CallResult& result, Env* env) {
  SharedText saved = std::exchange(actor->next_state, nullptr);
  const auto* reply = std::get_if<CommandReply>(&result);
  const Error error = ErrorOf(result);
  if (error == Error::kOk) {
    if (saved != nullptr) {
      actor->state = std::move(saved);
      if (reply != nullptr) actor->modified = reply->revision;
    }
    actor->dirty = false;
    if (actor->has_delivery) OnDeliverySaved(actor, env);
    return CompleteBatch(actor, env);
  }
  const bool of_messages =
      reply != nullptr && (reply->detail == kMessageGone ||
                           reply->detail.starts_with(kTypeNotHosted));
  if (reply != nullptr && !reply->conflicts.empty()) {
    OnConflict(actor, reply->conflicts, env);
  } else if (error == Error::kNoSpace || error == Error::kPermissionDenied ||
             error == Error::kTooLarge || of_messages) {
    return OnSaveRefused(actor, result, env);
  } else {
    // A delayed save could overwrite a newer one that has the same token.
    return Stop(actor->id, ActorStopReason::kLost, env);
  }
  CompleteBatch(actor, env);
}

// The reads may have seen the refused changes, so they run again. If a message
// may be the cause, so do the writes, each alone, and only its sender fails.
void Activations::OnSaveRefused(Actor* actor, const CallResult& result,
                                Env* env) {
  if (DeliveryAt(*actor, Delivery::Stage::kSaving) != nullptr) {
    OnDeliveryRefused(actor, result, env);
  }
  Requests& batch = actor->batch;
  const bool again =
      batch.size() > 1 && std::ranges::any_of(batch, [](const Request& one) {
        return !one.result.outgoing.empty();
      });
  for (auto next = batch.begin(); next != batch.end();) {
    const auto request = next++;
    request->alone |= again && !request->result.outgoing.empty();
    if (again || request->call.read_only) continue;
    NoteRefusal(actor, *request);
    Answer(&batch, request, CallOutcome::kFull,
           "the host cannot save the actor's state: " + CauseOf(result).detail,
           env);
  }
  Requeue(actor, batch.begin(), env);
  CompleteBatch(actor, env);
}

// Answers the offending calls, and queues the others again.
void Activations::OnConflict(Actor* actor,
                             const std::vector<CallConflict>& conflicts,
                             Env* env) {
  std::set<uint64_t> ended;
  auto conflict = conflicts.begin();
  uint32_t index = 0;
  for (auto next = actor->batch.begin();
       next != actor->batch.end() && conflict != conflicts.end();) {
    const auto request = next++;
    if (request->call.read_only || index++ != conflict->index) continue;
    if (conflict->kind == CallConflict::Kind::kDuplicate) {
      Answer(&actor->batch, request,
             conflict->failed ? CallOutcome::kRejected : CallOutcome::kReplied,
             conflict->response, env);
    } else if (conflict->kind == CallConflict::Kind::kNoSession &&
               !conflict->response.empty()) {
      NoteRefusal(actor, *request);
      Answer(&actor->batch, request, CallOutcome::kFull,
             std::string(kDeniedAtCommit) + conflict->response, env);
    } else if (conflict->kind == CallConflict::Kind::kNoSession) {
      ended.insert(request->call.session.value());
    } else {
      Answer(&actor->batch, request, CallOutcome::kFailed,
             "a later call has replaced the call's receipt", env);
    }
    ++conflict;
  }
  Requeue(actor, actor->batch.begin(), env);
  if (ended.empty()) return;
  for (auto next = actor->queue.begin(); next != actor->queue.end();) {
    const auto request = next++;
    if (!ended.contains(request->call.session.value())) continue;
    Answer(&actor->queue, request, CallOutcome::kFailed,
           std::string(kCallerSessionEnded), env);
  }
}

void Activations::CompleteBatch(Actor* actor, Env* env) {
  if (actor->phase == Phase::kSaving) {
    hosts_.at(actor->host).commits.Add(env->now - actor->last_run);
  }
  while (!actor->batch.empty()) {
    const auto request = actor->batch.begin();
    CallOutcome outcome =
        request->result.ok() ? CallOutcome::kReplied : CallOutcome::kRejected;
    // A volatile actor keeps the changes of a handler that throws.
    if (!actor->durable && !request->call.read_only &&
        request->result.status == ActorResult::Status::kThrew) {
      outcome = CallOutcome::kFailed;
    }
    Answer(&actor->batch, request, outcome, std::move(request->result.text),
           env);
  }
  actor->phase = Phase::kIdle;
  StopWhenIdleFor(actor, hosts_.at(actor->host).settings.idle, env);
  Advance(actor, env);
}

void Activations::Answer(Requests* list, Requests::iterator request,
                         CallOutcome outcome, std::string text, Env* env) {
  queued_bytes_ -= request->call.text->size() + kOverheadBytes;
  Count(*request, outcome, env->now);
  env->Answer(request->ticket, outcome, std::move(text));
  list->erase(request);
}

void Activations::AnswerAll(Requests* list, CallOutcome outcome,
                            const std::string& text, Env* env) {
  while (!list->empty()) Answer(list, list->begin(), outcome, text, env);
}

}  // namespace raregistry::registry
