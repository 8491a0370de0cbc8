#include "registry/actors/call_queues.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/actors/refusal.h"

namespace raregistry::registry {
namespace {

// An actor that has refused so many connections restarts, and so forgets them.
constexpr size_t kRefusalsMax = 4096;
// A check visits the whole queue, so checks must not be frequent.
constexpr raft::Duration kQueueCheckInterval = raft::Millis(20);
constexpr size_t kSpareRequestsMax = 1024;
// An actor with at most this many bytes of calls may exceed the host's limit,
// up to twice that limit, so that large queues cannot lock it out.
constexpr size_t kOwnQueueBytes = 64 << 10;

bool IsWellFormed(const ActorHeader& header) {
  return !header.method.empty() && header.method.size() <= kMethodBytesMax &&
         header.session != SessionId() && header.slot < kCallSlots &&
         header.sequence != Sequence();
}

std::string QueueLimitText(size_t queued, const ActorsOptions& options) {
  return queued >= options.queue_max
             ? absl::StrCat("an actor's queue is full (the limit is ",
                            options.queue_max, " calls)")
             : absl::StrCat("the host's queues are full (the limit is ",
                            options.queued_bytes_max >> 20, " MiB)");
}

// A host that may not send a call's message would refuse every retry too. Its
// other denials are not the call's fault, and another host may take over.
std::string RefusedSaveText(HostedActor actor, const ActorResult& run,
                            const CallResult& result, ActorEnvironment* env) {
  const std::string cause =
      actor.type->condition.ExplainRefusal(actor->key, result, env);
  const bool sends =
      std::ranges::count(run.outgoing, OutgoingMessage::Kind::kSend,
                         &OutgoingMessage::kind) > 0;
  if (sends && cause.starts_with(std::string(kHostLacks) + "call:")) {
    return std::string(kDeniedAtCommit) +
           "the handler's message cannot be sent: " + cause;
  }
  return "the host cannot save the actor's state: " + cause;
}

}  // namespace

bool CallQueues::Add(HostedActor actor, const CallTicket& ticket,
                     ActorHeader header, std::string text, Env* env) {
  if (!IsWellFormed(header)) {
    env->Answer(ticket, CallOutcome::kRejected, "the call is malformed");
    return false;
  }
  HostLoad& load = actor.type->load;
  const size_t method = load.FindMethod(header.method);
  const bool read_only = load.read_only(method) || header.poll.has_value();
  if (!actor->durable && header.retry && !read_only) {
    env->Answer(ticket, CallOutcome::kFailed,
                "the connection was lost, and a write to a volatile "
                "actor is never repeated");
    return false;
  }
  const size_t bytes = text.size() + kActorOverheadBytes;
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
                  .method = method};
  Calls& calls = Of(actor->id);
  const size_t bytes_max = env->options.queued_bytes_max *
                           (calls.bytes + bytes <= kOwnQueueBytes ? 2 : 1);
  if (FollowsRefusal(calls, request)) {
    env->Answer(ticket, CallOutcome::kNoProcess);
  } else if (calls.queue.size() >= env->options.queue_max ||
             // An actor that hangs must not use up the memory of the idle
             // actors.
             (!calls.queue.empty() && queued_bytes_ + bytes > bytes_max)) {
    NoteRefusal(actor, request);
    load.NoteRefused(method);
    actor.type->meter.NoteRefused(
        request.Metered(actor),
        QueueLimitText(calls.queue.size(), env->options), *env);
    env->Answer(ticket, CallOutcome::kFull,
                "too many calls wait for the actor");
  } else {
    CheckBy(actor->id, &calls,
            request.LatestStart(load, calls.times, env->now));
    load.NoteQueued(method);
    queued_bytes_ += bytes;
    calls.bytes += bytes;
    if (spare_.empty()) spare_.emplace_back();
    calls.queue.splice(calls.queue.end(), spare_, spare_.begin());
    calls.queue.back() = std::move(request);
    calls.nested |= header.nested;
  }
  return true;
}

void CallQueues::Remove(ActivationId id) {
  const auto found = calls_of_.find(id.value());
  if (found == calls_of_.end()) return;
  checks_.erase({found->second.check, id});
  calls_of_.erase(found);
}

bool CallQueues::HasQueuedCall(ActivationId id) {
  return HasQueued(id) &&
         std::ranges::any_of(Of(id).queue, [](const Request& one) {
           return one.ticket.connection != Env::kOwnConnection;
         });
}

bool CallQueues::HasQueued(ActivationId id) const {
  const auto found = calls_of_.find(id.value());
  return found != calls_of_.end() && !found->second.queue.empty();
}

std::optional<WaitingCall> CallQueues::Peek(HostedActor actor, raft::Time now) {
  Calls* const found = Find(actor->id);
  if (found == nullptr) return std::nullopt;
  Calls& calls = *found;
  if (calls.queue.empty()) {
    calls.nested = false;
    return std::nullopt;
  }
  const Request& first = calls.queue.front();
  const std::optional<raft::Duration> took = calls.times.Find(first.method);
  const raft::Duration patience =
      first.LatestStart(actor.type->load, calls.times, now) - first.arrived;
  return WaitingCall{first.method,
                     calls.nested,
                     first.caller(),
                     took,
                     now + (took.value_or(kBatchTime) + patience.value() / 2),
                     first.call.deadline - first.arrived,
                     !took.has_value() && !actor.type->load.HasTimed(
                                              first.method, first.caller())};
}

// A caller's later requests must not run until it has seen the refusal:
//   W1 is refused, W2 commits, and the connection loses both responses. The
//   retry of W1 commits, and W2 is answered from its receipt.
void CallQueues::NoteRefusal(HostedActor actor, const Request& request) {
  auto& refusals = Of(actor->id).refusals;
  const Refusal refusal{request.round, request.ticket.id};
  Refusal& first =
      refusals.try_emplace(request.ticket.connection, refusal).first->second;
  if (refusal.round > first.round ||
      (refusal.round == first.round && refusal.request < first.request)) {
    first = refusal;
  }
  if (refusals.size() > kRefusalsMax) {
    actor->RequestStop(ActorStopReason::kRebalance);
  }
}

bool CallQueues::FollowsRefusal(const Calls& calls, const Request& request) {
  const auto first = calls.refusals.find(request.ticket.connection);
  return first != calls.refusals.end() &&
         first->second.round == request.round &&
         first->second.request < request.ticket.id;
}

raft::Duration CallQueues::BatchTime(raft::Duration time, const Requests& batch,
                                     raft::Time now) {
  if (time == kBatchTime) return time;
  for (const Request& request : batch) {
    time = std::min(time, request.call.begin_by - now);
  }
  return std::max(kBatchTime, time);
}

// Returns whether the request is left to another host. Earlier calls run first.
bool CallQueues::MovesForMethod(HostedActor actor, const Calls& calls,
                                const Request& request, raft::Time now) {
  HostCondition& condition = actor.type->condition;
  if (request.method != HostLoad::kUnknownMethod || !actor->durable ||
      now < actor->stays_until || !condition.PeerOffers(request.call.method)) {
    return false;
  }
  if (!calls.batch.empty()) return true;
  condition.DeclineForMethod(actor->key, request.call.method, now);
  actor->RequestStop(ActorStopReason::kRebalance);
  return true;
}

bool CallQueues::FormBatch(HostedActor actor, const BatchStatus& status,
                           Env* env) {
  Calls& calls = Of(actor->id);
  Requests& batch = calls.batch;
  const HostLoad& load = actor.type->load;
  int64_t expected_us = 0;
  for (auto rest = calls.queue.begin();
       rest != calls.queue.end() && batch.size() < kSavedCallsMax;) {
    const auto next = rest++;
    next->call.begin_by = next->LatestStart(load, calls.times, env->now);
    if (next->call.begin_by <= env->now || FollowsRefusal(calls, *next)) {
      Shed(actor, status, env);
      rest = calls.queue.begin();
      continue;
    }
    if (const auto slow = congested_.find(next->ticket.connection);
        slow != congested_.end()) {
      slow->second.insert(actor->id);
      continue;
    }
    if (MovesForMethod(actor, calls, *next, env->now)) break;
    const raft::Duration usual = load.times(next->method).last();
    expected_us += calls.times.Find(next->method).value_or(usual).value();
    if (expected_us > kBatchTime.value() && !batch.empty() &&
        expected_us >
            BatchTime(load.BatchTime(status.earned), batch, env->now).value()) {
      break;
    }
    // A retry is likely to be a duplicate, which would undo the whole batch.
    const bool alone = next->alone || (next->retry && !next->call.read_only);
    const bool repeats_slot =
        std::ranges::any_of(batch, [&](const Request& other) {
          return other.slot == next->slot &&
                 other.call.session == next->call.session;
        });
    if (repeats_slot || (alone && !batch.empty())) break;
    batch.splice(batch.end(), calls.queue, next);
    if (alone) break;
  }
  return !batch.empty();
}

void CallQueues::Describe(HostedActor actor, const Env& env, RunBatch* run) {
  Calls& calls = Of(actor->id);
  run->time = BatchTime(run->time, calls.batch, env.now);
  run->requests.reserve(calls.batch.size());
  for (const Request& request : calls.batch) {
    run->requests.emplace_back(request.call).clock_offset = env.clock_offset;
    CheckBy(actor->id, &calls, request.call.begin_by);
  }
}

std::optional<CallQueues::Commit> CallQueues::OnRun(
    HostedActor actor, std::vector<ActorResult> results, Env* env) {
  Calls& calls = Of(actor->id);
  Requests& batch = calls.batch;
  if (batch.empty()) return std::nullopt;
  bool writes = false;
  auto request = batch.begin();
  for (ActorResult& result : results) {
    writes |= !request->call.read_only;
    actor.type->load.NoteRun(request->method, result);
    if (result.status != ActorResult::Status::kNotRun) {
      if (!calls.times.Find(request->method).has_value()) {
        actor.type->load.NoteFirstRun(request->method, request->caller(),
                                      result.took);
      }
      calls.times.Add(request->method, result.took);
    }
    actor.type->condition.ReportResult(actor->key, request->call.method, result,
                                       env, /*may_refuse=*/true);
    (request++)->result = std::move(result);
  }
  RequeueFrom(actor->id, request, env);
  if (!actor->durable && writes) return Commit::kInMemory;
  if (!actor->durable || batch.empty()) return Commit::kNothing;
  // A write is saved even if it changed nothing. Otherwise the retry of a
  // withdrawal could report insufficient funds after its first attempt
  // succeeded.
  return writes ? Commit::kSave : Commit::kConfirm;
}

void CallQueues::Requeue(ActivationId id, Env* env) {
  RequeueFrom(id, Of(id).batch.begin(), env);
}

// Returns the batch's requests from `first` on to the front of the queue.
void CallQueues::RequeueFrom(ActivationId id, Requests::iterator first,
                             Env* env) {
  Calls& calls = Of(id);
  for (auto rest = first; rest != calls.batch.end(); ++rest) {
    CheckBy(id, &calls,
            std::max(rest->call.begin_by, env->now + raft::Millis(1)));
  }
  calls.queue.splice(calls.queue.begin(), calls.batch, first,
                     calls.batch.end());
}

void CallQueues::AddToSave(ActivationId id, SaveRecord* save) {
  const Calls* const calls = Find(id);
  if (calls == nullptr) return;
  std::vector<OutgoingMessage>& outgoing = save->messages.outgoing;
  const Requests& batch = calls->batch;
  for (const Request& request : batch) {
    if (request.call.read_only) continue;
    save->calls.push_back({request.call.session, request.slot,
                           request.call.sequence, !request.result.ok(),
                           request.result.text});
    outgoing.insert(outgoing.end(), request.result.outgoing.begin(),
                    request.result.outgoing.end());
  }
}

void CallQueues::AddChangedTimers(ActivationId id,
                                  std::set<std::string>* timers) {
  const Calls* const calls = Find(id);
  if (calls == nullptr) return;
  for (const Request& request : calls->batch) {
    AddTimersOf(request.result, timers);
  }
}

// The reads may have seen the refused changes, so they run again. If a message
// may be the cause, so do the writes, each alone, and only its sender fails.
void CallQueues::OnSaveRefused(HostedActor actor, const CallResult& result,
                               Env* env) {
  Requests& batch = Of(actor->id).batch;
  const bool again =
      batch.size() > 1 && std::ranges::any_of(batch, [](const Request& one) {
        return !one.result.outgoing.empty();
      });
  for (auto next = batch.begin(); next != batch.end();) {
    const auto request = next++;
    request->alone |= again && !request->result.outgoing.empty();
    if (again || request->call.read_only) continue;
    NoteRefusal(actor, *request);
    Answer(actor, &batch, request, CallOutcome::kFull,
           RefusedSaveText(actor, request->result, result, env), env);
  }
  Requeue(actor->id, env);
}

// Answers the offending calls, and queues the others again.
void CallQueues::OnConflict(HostedActor actor,
                            const std::vector<CallConflict>& conflicts,
                            Env* env) {
  Calls& calls = Of(actor->id);
  std::set<uint64_t> ended;
  auto conflict = conflicts.begin();
  uint32_t index = 0;
  for (auto next = calls.batch.begin();
       next != calls.batch.end() && conflict != conflicts.end();) {
    const auto request = next++;
    if (request->call.read_only || index++ != conflict->index) continue;
    if (conflict->kind == CallConflict::Kind::kDuplicate) {
      Answer(actor, &calls.batch, request,
             conflict->failed ? CallOutcome::kRejected : CallOutcome::kReplied,
             conflict->response, env);
    } else if (conflict->kind == CallConflict::Kind::kNoSession &&
               !conflict->response.empty()) {
      NoteRefusal(actor, *request);
      Answer(actor, &calls.batch, request, CallOutcome::kFull,
             std::string(kDeniedAtCommit) + conflict->response, env);
    } else if (conflict->kind == CallConflict::Kind::kNoSession) {
      ended.insert(request->call.session.value());
    } else {
      Answer(actor, &calls.batch, request, CallOutcome::kFailed,
             "a later call has replaced the call's receipt", env);
    }
    ++conflict;
  }
  Requeue(actor->id, env);
  if (ended.empty()) return;
  for (auto next = calls.queue.begin(); next != calls.queue.end();) {
    const auto request = next++;
    if (!ended.contains(request->call.session.value())) continue;
    Answer(actor, &calls.queue, request, CallOutcome::kFailed,
           std::string(kCallerSessionEnded), env);
  }
}

void CallQueues::Complete(HostedActor actor, Env* env) {
  Calls* const calls = Find(actor->id);
  if (calls == nullptr) return;
  Requests& batch = calls->batch;
  while (!batch.empty()) {
    const auto request = batch.begin();
    CallOutcome outcome =
        request->result.ok() ? CallOutcome::kReplied : CallOutcome::kRejected;
    // A volatile actor keeps the changes of a handler that throws.
    if (!actor->durable && !request->call.read_only &&
        request->result.status == ActorResult::Status::kThrew) {
      outcome = CallOutcome::kFailed;
    }
    Answer(actor, &batch, request, outcome, std::move(request->result.text),
           env);
  }
}

void CallQueues::RefuseBatch(HostedActor actor, CallOutcome outcome,
                             const std::string& text, Env* env) {
  Requests& batch = Of(actor->id).batch;
  while (!batch.empty()) {
    Answer(actor, &batch, batch.begin(), outcome, text, env);
  }
}

void CallQueues::RefuseQueue(HostedActor actor, CallOutcome outcome,
                             const std::string& text, Env* env) {
  Calls* const calls = Find(actor->id);
  if (calls == nullptr) return;
  Requests& queue = calls->queue;
  while (!queue.empty()) {
    Answer(actor, &queue, queue.begin(), outcome, text, env);
  }
}

void CallQueues::Answer(HostedActor actor, Requests* list,
                        Requests::iterator request, CallOutcome outcome,
                        std::string text, Env* env) {
  const size_t bytes = request->call.text->size() + kActorOverheadBytes;
  queued_bytes_ -= bytes;
  Of(actor->id).bytes -= bytes;
  // A refusal with a code is one of the application's ordinary responses.
  const bool refuses =
      (outcome == CallOutcome::kRejected || outcome == CallOutcome::kFailed) &&
      ParseRefusal(text).has_value();
  const CallOutcome counted = refuses ? CallOutcome::kReplied : outcome;
  actor.type->load.NoteEnded(request->method, counted,
                             env->now - request->arrived);
  if (outcome == CallOutcome::kFull) {
    actor.type->load.NoteShed(request->method, request->caller());
    actor.type->meter.NoteRefused(request->Metered(actor), text, *env);
  } else if (outcome != CallOutcome::kNoProcess &&
             outcome != CallOutcome::kRetry) {
    const raft::Duration took = request->result.took;
    const raft::Time without_wait =
        request->arrived + took + actor.type->load.commit_time();
    Error error = Error::kOk;  // as the caller reports it
    if (counted == CallOutcome::kRejected) error = Error::kInvalid;
    if (counted == CallOutcome::kFailed) error = Error::kOutcomeUnknown;
    actor.type->meter.NoteRun(request->Metered(actor), took,
                              env->now - without_wait, *env,
                              {error, text, /*of_application=*/true});
  }
  env->Answer(request->ticket, outcome, std::move(text));
  const Request ended = std::move(*request);  // frees its payloads
  spare_.splice(spare_.begin(), *list, request);
  if (spare_.size() > kSpareRequestsMax) spare_.pop_back();
}

std::set<ActivationId> CallQueues::OnCongestion(CallerCongested change) {
  std::set<ActivationId> waiting =
      std::exchange(congested_[change.connection], {});
  if (!change.congested) congested_.erase(change.connection);
  return waiting;
}

// A later time leaves the timer alone, so that a call costs no timer update.
void CallQueues::CheckBy(ActivationId id, Calls* calls, raft::Time time) {
  if (calls->check <= time) return;
  checks_.erase({calls->check, id});
  calls->check = time;
  checks_.emplace(time, id);
}

ActivationId CallQueues::NextCheck(raft::Time now) {
  if (checks_.empty() || checks_.begin()->first > now) return {};
  const ActivationId id = checks_.begin()->second;
  checks_.erase(checks_.begin());
  Of(id).check = raft::Time::Never();
  return id;
}

void CallQueues::Check(HostedActor actor, const BatchStatus& status, Env* env) {
  Shed(actor, status, env);
  Calls& calls = Of(actor->id);
  if (status.stage != BatchStatus::Stage::kRunning || calls.batch.empty()) {
    return;
  }
  raft::Time first = raft::Time::Never();
  for (const Request& request : calls.batch) {
    first = std::min(first, request.call.begin_by);
  }
  if (first > env->now) return CheckBy(actor->id, &calls, first);
  env->Emit(RecallBatch{actor->host, actor->id});
}

// Only a backlog counts as overload. After a single long wait, the other calls
// may still be served in time.
std::string_view CallQueues::WhyLate(HostedActor actor,
                                     const BatchStatus& status,
                                     const Request& request, raft::Time now) {
  if (actor.type->condition.stuck()) return kHostStuck;
  if (congested_.contains(request.ticket.connection)) return kCallerCongested;
  if (status.IsFree(*actor.activation)) return kActorOverloaded;
  const int64_t half = (now - request.arrived).value() / 2;
  if (status.stage != BatchStatus::Stage::kRunning) {
    return (now - status.last_run).value() >= half
               ? "the actor's host is waiting for the cluster"
               : kActorOverloaded;
  }
  int64_t backlog = 0;
  for (const Request& queued : Of(actor->id).queue) {
    backlog += actor.type->load.times(queued.method).usual().value();
  }
  return backlog < half && (now - status.last_start).value() >= half
             ? "the call waited for a handler that is slow or hangs"
             : kActorOverloaded;
}

// Refuses the calls that can no longer finish in time. The calls that follow a
// refusal return to their caller, which sends them again.
void CallQueues::Shed(HostedActor actor, const BatchStatus& status, Env* env) {
  Calls& calls = Of(actor->id);
  HostLoad& load = actor.type->load;
  std::string_view why;
  std::map<ConnectionId, Shedding> shedding;
  for (auto next = calls.queue.begin(); next != calls.queue.end();) {
    const auto request = next++;
    const raft::Time latest = request->LatestStart(load, calls.times, env->now);
    const raft::Time deadline = request->call.deadline;
    const auto earlier = shedding.find(request->ticket.connection);
    if (latest <= env->now ||
        (earlier != shedding.end() && !request->retry &&
         earlier->second.Covers(request->arrived, deadline, env->now))) {
      if (why.empty()) {
        why = WhyLate(actor, status, *request, env->now);
        actor.type->condition.Report(ActorReport::Kind::kOverloaded, actor->key,
                                     request->call.method,
                                     "was refused: " + std::string(why), env);
      }
      if (why == kActorOverloaded) {
        if (status.deferred || status.starved) {
          load.NoteOverload(env->now + (deadline - request->arrived));
        }
        shedding.try_emplace(
            request->ticket.connection,
            Shedding{env->now - request->arrived, deadline - env->now});
      }
      NoteRefusal(actor, *request);
      Answer(actor, &calls.queue, request, CallOutcome::kFull, std::string(why),
             env);
    } else if (FollowsRefusal(calls, *request)) {
      Answer(actor, &calls.queue, request, CallOutcome::kNoProcess, "", env);
    } else {
      CheckBy(actor->id, &calls,
              std::max(latest, env->now + kQueueCheckInterval));
    }
  }
}

}  // namespace raregistry::registry
