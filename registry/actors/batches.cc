#include "registry/actors/batches.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <variant>

#include "registry/protocol/record_patch.h"

namespace raregistry::registry {
namespace {

// So many batches may pass handlers that wait for a slow or hung actor.
constexpr size_t kPassingMax = 32;
// A batch may be this many times as long as the last wait for a thread.
constexpr int64_t kEarnedPerWait = 4;
// A waiting actor gets a new tag if its expected time has grown by both.
constexpr int64_t kMisjudgedFactor = 4;
constexpr raft::Duration kMisjudgedBy = raft::Millis(1);

bool IsMisjudged(int64_t guess_us, raft::Duration time) {
  return time.value() > kMisjudgedFactor * guess_us + kMisjudgedBy.value();
}

}  // namespace

bool Batches::OnLoaded(ActivationId id, CallResult* result) {
  auto* reply = std::get_if<ReadReply>(result);
  if (reply == nullptr || reply->error != Error::kOk) return false;
  Object& object = Of(id);
  for (Registration& record : reply->registrations) {
    if (auto* bytes = std::get_if<std::string>(&record.value)) {
      object.state = std::make_shared<const std::string>(std::move(*bytes));
      object.modified = record.modified;
    }
  }
  return true;
}

raft::Duration Batches::Expected(const HostedType& type, const Host& host,
                                 const Object& object,
                                 const WaitingCall& call) {
  const raft::Duration took =
      call.took ? *call.took
                : type.load.FirstTime(call.method, call.caller, call.timeout);
  return took + (object.status.started ? 0 : host.start_time.value());
}

// A handler may be waiting for a nested call, so that call does not share with
// the deferred actors.
Batches::Turn Batches::NewTurn(const HostedType& type, const Host& host,
                               const Object& object, const WaitingCall& call) {
  const raft::Duration expected = Expected(type, host, object, call);
  const size_t keys = 1 + host.running + (call.nested ? 0 : host.waiting);
  return {call, expected,
          host.shares.NewClaim(call, expected, object.paid_at, keys,
                               type.settings.threads)};
}

// Batches that would only wait for a thread leave a quarter of the room to
// those that can pass them. Nested calls obey no limit, so a flood of them must
// leave a quarter too.
bool Batches::HasRoom(const HostedType& type, const Host& host, uint64_t tag) {
  const uint64_t quarter = type.settings.batches_max / 4;
  const uint64_t kept = host.crowded && tag >= host.highest_tag ? quarter : 0;
  return host.running + kept < type.settings.batches_max ||
         host.running - host.nested < quarter;
}

void Batches::Grant(Object* object, const Turn& turn) {
  object->claim = turn.claim;
  object->call = turn.call;
  object->guessed = !turn.call.took.has_value() || turn.claim.favored;
}

void Batches::SetWaiting(Host* host, Object* object, bool waiting) {
  if (std::exchange(object->waiting, waiting) == waiting) return;
  if (waiting) {
    ++host->waiting;
    host->shares.Add(object->turn.claim);
  } else {
    --host->waiting;
    host->shares.Remove(object->turn.claim);
  }
}

void Batches::Enqueue(Host* host, ActivationId id, Object* object,
                      const Turn& turn) {
  object->status.deferred = true;
  object->turn = turn;
  host->deferred.emplace_back(turn.claim.tag, id);
  std::ranges::push_heap(host->deferred, std::greater<>());
}

void Batches::Withdraw(HostedActor actor) {
  SetWaiting(&hosts_.at(actor->host), &Of(actor->id), false);
}

bool Batches::Defer(HostedActor actor, const WaitingCall& call) {
  Host& host = hosts_.at(actor->host);
  Object& object = Of(actor->id);
  SetWaiting(&host, &object, false);
  const Turn turn = NewTurn(*actor.type, host, object, call);
  const bool has_turn =
      (host.deferred.empty() && HasRoom(*actor.type, host, turn.claim.tag)) ||
      (!host.blocking.empty() && !host.blocking.contains(call.method) &&
       host.running < actor.type->settings.batches_max + kPassingMax);
  // A recalled batch leaves a job behind, so a stuck host must not queue more.
  if (!actor.type->condition.stuck() && (has_turn || call.nested)) {
    Grant(&object, turn);
    return false;
  }
  // The call that got the actor its place may have been refused since.
  const ThreadShares::Claim& held = object.turn.claim;
  if (!object.status.deferred ||
      (turn.claim.tag < held.tag &&
       (call.caller != held.caller || turn.claim.probe ||
        2 * turn.claim.counted < held.counted))) {
    Enqueue(&host, actor->id, &object, turn);
  }
  SetWaiting(&host, &object, true);
  return true;
}

ActivationId Batches::NextDeferred(const HostedType& type) {
  Host& host = hosts_.at(type.settings.host);
  while (!host.deferred.empty() && !type.condition.stuck() &&
         HasRoom(type, host, host.deferred.front().first)) {
    const auto [tag, id] = host.deferred.front();
    std::ranges::pop_heap(host.deferred, std::greater<>());
    host.deferred.pop_back();
    const auto found = objects_.find(id.value());
    if (found == objects_.end()) continue;
    Object& object = found->second;
    const Turn& turn = object.turn;
    if (!object.status.deferred || turn.claim.tag != tag) continue;
    const bool has_calls = object.waiting;
    SetWaiting(&host, &object, false);
    // A burst that looked quick must not stay ahead once it has proved slow.
    if (has_calls && (host.shares.IsOutdated(turn.claim) ||
                      IsMisjudged(turn.expected.value(),
                                  Expected(type, host, object, turn.call)))) {
      Enqueue(&host, id, &object, NewTurn(type, host, object, turn.call));
      SetWaiting(&host, &object, true);
      continue;
    }
    object.status.deferred = false;
    if (!object.runs_calls) Grant(&object, turn);
    return id;
  }
  return {};
}

// Handlers that wait for one hung actor would otherwise keep all other actors
// from starting. More calls of their methods would only wait too.
std::vector<ActivationId> Batches::OnHandlersSeen(const HostedType& type,
                                                  const HandlersSeen& seen,
                                                  raft::Time now) {
  Host& host = hosts_.at(seen.host);
  const uint64_t batches_max = type.settings.batches_max;
  host.crowded =
      !seen.has_free_thread && seen.running.size() <= batches_max / 2;
  for (const RunningHandler& one : seen.running) {
    const auto found = objects_.find(one.activation.value());
    if (found != objects_.end() && found->second.runs_calls) {
      host.shares.NoteRunning(&found->second.claim);
    }
  }
  host.shares.NoteInspected(now);
  host.blocking.clear();
  if (!seen.has_free_thread || host.running < batches_max) return {};
  for (const RunningHandler& one : seen.running) {
    if (now - one.since < kBatchTime) continue;
    host.blocking.insert(type.load.FindMethod(one.method));
  }
  if (host.blocking.empty()) return {};
  // Sorted from the lowest tag up, the vector is still a heap.
  std::ranges::sort(host.deferred);
  std::vector<ActivationId> ids;
  ids.reserve(host.deferred.size());
  for (const Place& place : host.deferred) ids.push_back(place.second);
  return ids;
}

RunBatch Batches::BeginRun(HostedActor actor, Env* env) {
  Host& host = hosts_.at(actor->host);
  Object& object = Of(actor->id);
  RunBatch run{.host = actor->host,
               .activation = actor->id,
               .process = actor->process(),
               .key = actor->key,
               .token = actor->token,
               .durable = actor->durable,
               .first = !std::exchange(object.status.has_object, true),
               .reload = object.dirty,
               .state = object.state,
               .time = actor.type->load.BatchTime(),
               .bytes = env->options.batch_bytes};
  if (!actor->durable) {
    run.begin_by = env->sessions.valid_until[kVolatileSession];
  }
  if (run.first) ++host.objects;
  ++host.running;
  actor.type->condition.InspectSoon(*env);
  object.status.last_start = env->now;
  object.status.stage = BatchStatus::Stage::kRunning;
  return run;
}

void Batches::BeginTurn(HostedActor actor, RunBatch* run) {
  Host& host = hosts_.at(actor->host);
  Object& object = Of(actor->id);
  object.runs_calls = true;
  host.shares.Add(object.claim);
  if (object.call.nested) ++host.nested;
  if (object.guessed) host.guessed.push_back(actor->id);
  host.highest_tag = std::max(host.highest_tag, object.claim.tag);
  run->tag = object.claim.tag;
  run->nested = object.call.nested;
  run->time = actor.type->load.BatchTime(object.status.earned);
}

void Batches::EndTurn(Host* host, Object* object, const BatchRun& run,
                      raft::Time now) {
  const bool ran_calls = std::exchange(object->runs_calls, false);
  if (ran_calls) host->shares.Remove(object->claim);
  if (ran_calls && object->call.nested) --host->nested;
  const bool guessed = ran_calls && object->guessed;
  if (guessed) std::erase(host->guessed, run.activation);
  if (host->running == 1) {
    host->crowded = false;
    host->highest_tag = 0;
  }
  if (run.recalled) return;
  raft::Duration took = run.setup;
  for (const ActorResult& one : run.results) took = took + one.took.value();
  host->surprised =
      guessed && IsMisjudged(static_cast<int64_t>(object->claim.weight), took);
  host->shares.NoteRun(ran_calls ? object->claim.tag : 0, took,
                       host->running + host->waiting, &object->paid_at);
  // Between slow handlers, short batches could not use up a key's share.
  if (ran_calls) {
    const int64_t waited = (now - object->status.last_start) - took;
    object->status.earned = std::min(host->shares.ShareSince(object->claim),
                                     raft::Duration(kEarnedPerWait * waited));
  }
  if (object->status.started) return;
  host->start_time =
      raft::Duration((3 * host->start_time.value() + run.setup.value()) / 4);
}

bool Batches::EndRun(HostedActor actor, const BatchRun& run, raft::Time now) {
  Host& host = hosts_.at(actor->host);
  Object& object = Of(actor->id);
  BatchStatus& status = object.status;
  EndTurn(&host, &object, run, now);
  --host.running;
  status.last_run = now;
  status.stage = BatchStatus::Stage::kNone;
  status.starved = run.results.empty();
  object.broken |= run.broken.has_value();
  if (run.recalled) {
    status.has_object = status.started;
    if (!status.started) --host.objects;
    status.last_start = now;
    return false;
  }
  actor.type->condition.NoteProgress();
  object.dirty = run.state.has_value();
  if (run.broken.has_value()) return false;
  if (!std::exchange(status.started, true)) {
    actor.type->condition.NoteGoodStart();
  }
  return true;
}

void Batches::OnTick(const HostedType& type, Env* env) {
  Host& host = hosts_.at(type.settings.host);
  host.surprised |= host.shares.OnTick(env->now, type.settings.threads);
  RecallMisjudged(type, env);
  if (host.shares.NeedsInspection(env->now)) {
    env->Emit(InspectHandlers{type.settings.host});
  }
}

// A burst of slow calls to new keys looks quick until the first one ends. Its
// other batches would keep their low tags, and fill all threads again and
// again.
void Batches::RecallMisjudged(const HostedType& type, Env* env) {
  Host& host = hosts_.at(type.settings.host);
  if (!std::exchange(host.surprised, false)) return;
  std::erase_if(host.guessed, [&](ActivationId id) {
    const Object& object = Of(id);
    if (!host.shares.IsOutdated(object.claim) &&
        !IsMisjudged(static_cast<int64_t>(object.claim.weight),
                     Expected(type, host, object, object.call))) {
      return false;
    }
    env->Emit(RecallBatch{type.settings.host, id});
    return true;
  });
}

void Batches::AwaitConfirmation(ActivationId id) {
  Of(id).status.stage = BatchStatus::Stage::kConfirming;
}

void Batches::QueueSave(ActivationId id, std::optional<std::string> state) {
  Object& object = Of(id);
  if (state.has_value()) {
    object.next_state = std::make_shared<const std::string>(*std::move(state));
  }
  object.status.stage = BatchStatus::Stage::kWaitingToSave;
  to_save_.push_back(id);
}

ActivationId Batches::NextSave(const Env& env) {
  while (!to_save_.empty() && save_bytes_ < env.options.save_bytes_max) {
    const ActivationId id = to_save_.front();
    to_save_.pop_front();
    const auto found = objects_.find(id.value());
    if (found != objects_.end() &&
        found->second.status.stage == BatchStatus::Stage::kWaitingToSave) {
      return id;
    }
  }
  return {};
}

SaveRecord Batches::BeginSave(HostedActor actor, const Env& env) {
  Object& object = Of(actor->id);
  object.status.stage = BatchStatus::Stage::kSaving;
  SaveRecord save{actor.type->settings.type, actor->key, actor->token};
  if (object.next_state == nullptr) return save;
  if (object.state != nullptr &&
      object.next_state->size() >= env.options.patch_from_bytes) {
    save.value = MakePatch(*object.state, *object.next_state);
  }
  if (save.value.has_value()) {
    save.base = object.modified;
  } else {
    save.value = *object.next_state;
  }
  return save;
}

void Batches::SendSave(ActivationId id, SaveRecord save, Env* env) {
  size_t bytes = kActorOverheadBytes + save.key.size();
  if (save.value.has_value()) bytes += save.value->size();
  for (const SavedCall& call : save.calls) bytes += call.response.size();
  for (const OutgoingMessage& out : save.messages.outgoing) {
    bytes += kActorOverheadBytes + out.size();
  }
  saves_.emplace(id, bytes);
  save_bytes_ += bytes;
  env->Write({Env::Purpose::kSave, id.value()}, kHostSession, std::move(save),
             env->now + env->options.save_timeout);
}

void Batches::OnSaveEnded(ActivationId id) {
  save_bytes_ -= saves_.extract(id).mapped();
}

Batches::Saved Batches::OnSaved(ActivationId id, const CallResult& result) {
  Object& object = Of(id);
  SharedText saved = std::exchange(object.next_state, nullptr);
  const auto* reply = std::get_if<CommandReply>(&result);
  const Error error = ErrorOf(result);
  if (error == Error::kOk) {
    if (saved != nullptr) {
      object.state = std::move(saved);
      if (reply != nullptr) object.modified = reply->revision;
    }
    object.dirty = false;
    return Saved::kCommitted;
  }
  if (reply != nullptr && !reply->conflicts.empty()) return Saved::kConflict;
  const bool of_messages =
      reply != nullptr && (reply->detail == kMessageGone ||
                           reply->detail.starts_with(kTypeNotHosted));
  if (error == Error::kNoSpace || error == Error::kPermissionDenied ||
      error == Error::kTooLarge || of_messages) {
    return Saved::kRefused;
  }
  // A delayed save could overwrite a newer one that has the same token.
  return Saved::kLost;
}

void Batches::AbandonCommit(ActivationId id) {
  BatchStatus::Stage& stage = Of(id).status.stage;
  if (stage != BatchStatus::Stage::kRunning) stage = BatchStatus::Stage::kNone;
}

void Batches::Complete(HostedActor actor, raft::Time now) {
  Object& object = Of(actor->id);
  if (object.status.stage == BatchStatus::Stage::kSaving) {
    actor.type->load.NoteCommit(now - object.status.last_run);
  }
  object.status.stage = BatchStatus::Stage::kNone;
  object.next_state = nullptr;
}

void Batches::BeginStop(HostedActor actor, Env* env) {
  const Object& object = Of(actor->id);
  ++hosts_.at(actor->host).stopping;
  actor.type->condition.InspectSoon(*env);
  env->Emit(RunStop{.host = actor->host,
                    .activation = actor->id,
                    .process = actor->process(),
                    .key = actor->key,
                    .token = actor->token,
                    .reason = actor->stop.value_or(ActorStopReason::kLost),
                    .hook = !object.broken,
                    .reload = object.dirty,
                    .state = object.state});
}

void Batches::EndStop(const Activation& actor) {
  Host& host = hosts_.at(actor.host);
  Of(actor.id).status.has_object = false;
  --host.objects;
  --host.stopping;
}

bool Batches::busy(ActorHostId id) const {
  const Host& host = hosts_.at(id);
  return host.running + host.stopping > 0 || !host.blocking.empty();
}

}  // namespace raregistry::registry
