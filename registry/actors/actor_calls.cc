#include "registry/actors/actor_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/actors/batch_execution.h"

namespace raregistry::registry {
namespace {

// More lookups at once would delay the program's other reads during a failover.
constexpr size_t kLookupsMax = 64;

std::optional<Failure> CheckActorCall(const StartMessage& start,
                                      const std::string& method,
                                      const std::string& text) {
  auto problem = CheckActorName("type", start.registry, kActorTypeBytesMax);
  if (!problem) problem = CheckActorName("key", start.key, kKeyBytesMax);
  if (!problem) problem = CheckActorName("method", method, kMethodBytesMax);
  if (!problem && !text.empty()) {
    problem = CheckActorName("request", text, kMessageBytesMax);
  }
  return problem;
}

}  // namespace

// Keys without open calls may exceed the limits by an eighth, so that a hot key
// does not lock them out.
bool ActorCalls::HasRoomFor(const StartMessage& start, size_t bytes,
                            const Env& env) const {
  const auto fits = [&](size_t eighths) {
    return calls_.size() * 8 < env.calls.messages_max * eighths &&
           (bytes_ + bytes) * 8 <= env.calls.bytes_max * eighths;
  };
  if (fits(8) || !fits(9)) return fits(8);
  const auto type = types_.find(start.registry);
  if (type == types_.end() || !type->second.routes.contains(start.key)) {
    return true;
  }
  const Route& route = routes_.at(type->second.routes.at(start.key));
  return route.waiting.empty() && route.sent.empty();
}

void ActorCalls::Start(StartMessage&& start, Env* env, bool delays_exit) {
  const uint64_t number = Add(std::move(start), nullptr, env);
  if (number == 0) return;
  Call& call = calls_.rbegin()->second;
  call.delays_exit = delays_exit;
  Pump(call.route, env);
}

uint64_t ActorCalls::StartPoll(StartMessage&& start, SharedText request,
                               uint64_t digest, bool renews, Crashes crashes,
                               Env* env) {
  const uint64_t number = Add(std::move(start), std::move(request), env);
  if (number == 0) return 0;
  Call& call = calls_.at(number);
  call.digest = digest;
  call.renews = renews;
  const bool has_suspect = crashes.suspect != SessionId();
  call.crashes = std::move(crashes);
  const RouteId id = call.route;
  Route& route = routes_.at(id);
  route.cut_off |= has_suspect;
  if (has_suspect && route.phase == Phase::kLocated) {
    CountCrashes(&route, route.at.process.session, env);
  }
  Pump(id, env);
  return number;
}

void ActorCalls::AbandonPoll(uint64_t number, Env* env) {
  const auto found = calls_.find(number);
  if (found == calls_.end()) return;
  const RouteId route = found->second.route;
  Fail(number, Error::kUnavailable, "", env);
  poll_results_.pop_back();
  Pump(route, env);
}

uint64_t ActorCalls::Add(StartMessage&& start, SharedText shared_text,
                         Env* env) {
  const std::string& text = shared_text == nullptr ? start.text : *shared_text;
  std::string method = std::move(start.method).value_or("");
  std::optional<Failure> problem = CheckActorCall(start, method, text);
  if (start.denied) problem = Failure{Error::kPermissionDenied};
  if (!problem && start.deadline <= env->now) {
    problem = Failure{.detail = "the timeout passed before the call was sent"};
  }
  if (!problem && !HasRoomFor(start, text.size(), *env)) {
    problem =
        Failure{.detail = absl::StrCat(
                    "this program has too many ",
                    polls() ? "different subscriptions" : "unanswered calls",
                    " (at most ", env->calls.messages_max,
                    polls() ? " and " : " calls and ",
                    env->calls.bytes_max >> 20, " MiB)")};
  }
  if (problem) {
    if (start.relayed.has_value() && start.relayed->repeat &&
        problem->error == Error::kUnavailable) {
      problem->error = Error::kOutcomeUnknown;
    }
    Meter({start.registry, start.key, method}, problem->error, problem->detail,
          /*threw=*/false, *env);
    Report({start.message, problem->error, problem->detail}, {}, env);
    return 0;
  }
  const RouteId id = RouteOf(start, env);
  const uint64_t number = ++last_number_;
  const bool nested = start.from != Pid();
  if (nested) ++routes_.at(id).nested;
  bytes_ += text.size();
  Call& call = spare_calls_.Append(
      &calls_, number,
      Call{start.message, id, std::move(method), std::move(start.text),
           env->now, start.deadline, nested, start.promised});
  call.shared_text = std::move(shared_text);
  call.crashes_max =
      start.host_crashes_max.value_or(env->options.host_crashes_max);
  if (start.relayed.has_value()) {
    call.relayed_for = start.relayed->session;
    call.slot = start.relayed->slot;
    call.sequence = start.relayed->sequence;
    call.in_doubt = start.relayed->repeat;
  }
  deadlines_.emplace_hint(deadlines_.end(), start.deadline, number);
  routes_.at(id).waiting.insert(number);
  return number;
}

void ActorCalls::Report(MessageDone done, Crashes crashes, Env* env) {
  if (!polls()) return env->Emit(std::move(done));
  poll_results_.push_back(
      {.done = std::move(done), .crashes = std::move(crashes)});
}

void ActorCalls::SetDeadline(uint64_t number, raft::Time deadline) {
  deadlines_.erase(
      {std::exchange(calls_.at(number).deadline, deadline), number});
  deadlines_.emplace(deadline, number);
}

// Takes the route's next step after a change of its calls or its connection.
void ActorCalls::Pump(RouteId id, Env* env) {
  Route* route = FindRoute(id);
  if (route == nullptr) return;
  while (polls() && route->phase == Phase::kDraining && !route->sent.empty()) {
    EndAttempt(*route->sent.begin(), /*in_doubt=*/false, *env);
  }
  if (route->sent.empty()) ShedWaiting(route, env);
  if (route->waiting.empty() && route->sent.empty()) {
    if (route->phase != Phase::kLocated) return EraseRoute(id);
    links_.Detach(route->at.address, id);
  } else if (route->phase == Phase::kLocated) {
    SendWaiting(id, route, /*has_turn=*/false, env);
  } else if (route->phase == Phase::kDraining && route->sent.empty()) {
    Relocate(id, route, env);
  } else if (route->phase == Phase::kActivating && route->activation == 0 &&
             links_.Attach(route->at.address, id, env)) {
    route->activation = ++last_number_;
    attempts_.emplace(route->activation, Attempt{id});
    ActorHeader header{.activate = route->key,
                       .method = calls_.at(*route->waiting.begin()).method,
                       .retry = route->all_hosts_refused && Insists(*route),
                       .founding = env->sessions.founding};
    // Asking all hosts of a large fleet could outlast the poll.
    const bool no_room = route->all_hosts_refused || route->full.size() >= 3;
    if (polls() && no_room) header.poll.emplace();
    env->Emit(SendActorRequest{
        route->at.address,
        {route->activation, route->at.process, "", std::move(header)},
        links_.channel()});
  }
}

// Routes take free slots in turn, so that busy keys do not starve the others.
void ActorCalls::SendWaiting(RouteId id, Route* route, bool has_turn,
                             Env* env) {
  if (route->waiting.empty() || !links_.Attach(route->at.address, id, env)) {
    return;
  }
  if (!RenewIfOld(id, route, env)) return;
  if (polls() && HandBack(*route, env)) return Pump(id, env);
  Type& type = types_.at(route->type);
  // A nested call ignores the window, whose calls may wait for its handler to
  // end.
  while (!route->waiting.empty() &&
         (route->nested > 0 || polls() ||
          (route->sent.size() < env->calls.window_messages &&
           route->sent_bytes < env->calls.window_bytes))) {
    const uint64_t number = *route->waiting.begin();
    Call& call = calls_.at(number);
    if (call.sequence == Sequence()) {
      const bool may_pass =
          has_turn || route->nested > 0 || type.blocked.empty();
      if (!may_pass || !HasSlotFor(*route, type, *env)) {
        if (env->sessions.ids[kCallerSession] == SessionId()) CheckSession(env);
        // Otherwise the end of one of its calls resumes the route.
        if (route->sent.empty() || route->nested > 0) Block(id, route, &type);
        return;
      }
      call.slot = type.slots.Take();
      call.founding = env->sessions.founding;
      call.sequence = ++last_sequence_;
    }
    Send(number, route, env);
  }
}

void ActorCalls::Send(uint64_t number, Route* route, Env* env) {
  Call& call = calls_.at(number);
  const bool relayed = call.relayed_for != SessionId();
  if (polls() || (relayed && call.founding == raft::FoundingId())) {
    call.founding = env->sessions.founding;
  }
  call.attempt = ++last_number_;
  // The address may lead to the restarted host, while its old session lives.
  if (!polls()) call.crashes.suspect = SessionId();
  attempts_.emplace_hint(attempts_.end(), call.attempt,
                         Attempt{call.route, number});
  route->sent.insert(route->waiting.extract(number));
  route->sent_bytes += call.request().size();
  ActorHeader header{
      .method = call.method,
      .retry = call.in_doubt || polls(),
      .timeout = call.deadline - env->now,
      .founding = call.founding,
      .session = relayed ? call.relayed_for : env->sessions.ids[kCallerSession],
      .slot = call.slot,
      .sequence = call.sequence,
      .round = route->round,
      .nested = route->nested > 0};
  if (polls()) header.poll = {.digest = call.digest};
  if (call.digest != 0) {
    // The next lookup checks the holder and the caller's permission again.
    header.poll->wait = ExpiryOf(call.route, *route, *env) - env->now;
    SetDeadline(number, call.deadline + header.poll->wait);
  }
  env->Emit(SendActorRequest{
      route->at.address,
      {call.attempt, route->at.process, call.request(), std::move(header)},
      links_.channel()});
}

void ActorCalls::OnLink(MessageAnswered&& event, Env* env) {
  if (polls()) {
    links_.OnBytes(event.address, event.message != MessageId(kProgressId),
                   env->now);
  }
  const bool resumed = links_.OnHeard(event.address, env->now);
  const auto found = attempts_.find(event.message.value());
  if (found != attempts_.end() &&
      routes_.at(found->second.route).at.address == event.address) {
    if (found->second.call == 0) {
      OnActivation(found->second.route, event, env);
    } else if (polls() && event.outcome != CallOutcome::kNoProcess &&
               event.outcome != CallOutcome::kRetry) {
      OnPollOutcome(found->second, event.outcome, std::move(event.text), env);
    } else {
      OnOutcome(found->second, event.outcome, std::move(event.text), env);
    }
  }
  if (!resumed) return;
  for (const RouteId id : links_.RoutesOf(event.address)) Pump(id, env);
}

void ActorCalls::OnOutcome(Attempt attempt, CallOutcome outcome,
                           std::string text, Env* env) {
  Route& route = routes_.at(attempt.route);
  EndAttempt(attempt.call, outcome == CallOutcome::kRetry, *env);
  if (outcome == CallOutcome::kNoProcess || outcome == CallOutcome::kRetry) {
    route.phase = Phase::kDraining;
    calls_.at(attempt.call).crashes.responder = {};
    if (polls()) {
      for (const uint64_t poll : route.sent) {
        calls_.at(poll).crashes.responder = {};
      }
    }
    NoteStop(&route, text);
    return Pump(attempt.route, env);
  }
  route.failures = 0;
  if (outcome == CallOutcome::kReplied) {
    Finish(attempt.call, Error::kOk, std::move(text), env);
  } else if (outcome == CallOutcome::kRejected) {
    const bool from_handler = IsHandlersOwnFailure(text);
    Finish(attempt.call, Error::kInvalid, std::move(text), env, from_handler);
  } else if (outcome == CallOutcome::kFull) {
    route.phase = Phase::kDraining;
    route.trouble = text;
    if (text == kActorOverloaded) {
      const Call& call = calls_.at(attempt.call);
      const Shedding shedding{env->now - call.started,
                              call.deadline - env->now};
      route.shedding = route.shedding.value_or(shedding);
    }
    const bool denied = text.starts_with(kDeniedAtCommit);
    if (denied) text.erase(0, kDeniedAtCommit.size());
    Fail(attempt.call, denied ? Error::kPermissionDenied : Error::kUnavailable,
         std::move(text), env);
  } else {
    if (text == kCallerSessionEnded &&
        calls_.at(attempt.call).relayed_for == SessionId()) {
      CheckSession(env);
    }
    calls_.at(attempt.call).threw = true;
    Finish(attempt.call, Error::kOutcomeUnknown, std::move(text), env);
  }
  Pump(attempt.route, env);
}

void ActorCalls::OnPollOutcome(Attempt attempt, CallOutcome outcome,
                               std::string text, Env* env) {
  if (calls_.at(attempt.call).renews) calls_.at(attempt.call).crashes = {};
  EndAttempt(attempt.call, /*in_doubt=*/false, *env);
  NoteResponse(attempt, outcome);
  const bool threw = outcome == CallOutcome::kRejected &&
                     text != kNotWatchable && IsHandlersOwnFailure(text);
  Error error =
      outcome == CallOutcome::kFull ? Error::kUnavailable : Error::kOk;
  if (outcome == CallOutcome::kFailed || outcome == CallOutcome::kRejected) {
    error = Error::kInvalid;
  }
  Finish(attempt.call, error, std::move(text), env, threw);
  poll_results_.back().unchanged = outcome == CallOutcome::kUnchanged;
  Pump(attempt.route, env);
}

// A poll's next attempt has no digest, so that the next host responds at once.
// Otherwise a few unrelated kills would count as consecutive crashes.
void ActorCalls::EndAttempt(uint64_t number, bool in_doubt, const Env& env) {
  Call& call = calls_.at(number);
  if (call.attempt == 0) return;
  attempts_.erase(std::exchange(call.attempt, 0));
  call.renews = false;
  call.in_doubt |= in_doubt && !polls();
  if (std::exchange(call.digest, 0) != 0) {
    SetDeadline(number,
                std::min(call.deadline, env.now + env.options.poll_timeout));
  }
  Route& route = routes_.at(call.route);
  route.waiting.insert(route.sent.extract(number));
  route.sent_bytes -= call.request().size();
}

void ActorCalls::Finish(uint64_t number, Error error, std::string text,
                        Env* env, bool from_handler) {
  auto node = calls_.extract(number);
  const Call& call = node.mapped();
  Route& route = routes_.at(call.route);
  route.waiting.erase(number);
  if (call.nested) --route.nested;
  if (call.sequence != Sequence() && call.relayed_for == SessionId()) {
    types_.at(route.type).slots.Free(call.slot);
  }
  deadlines_.erase({call.deadline, number});
  bytes_ -= call.request().size();
  Meter(TargetOf(route, call), error, text, call.threw, *env);
  Report({call.message, error, std::move(text), from_handler}, call.crashes,
         env);
  spare_calls_.Keep(std::move(node));
}

void ActorCalls::Fail(uint64_t number, Error error, std::string text,
                      Env* env) {
  EndAttempt(number, /*in_doubt=*/true, *env);
  if (calls_.at(number).in_doubt) error = Error::kOutcomeUnknown;
  Finish(number, error, std::move(text), env);
}

void ActorCalls::FailWaiting(RouteId id, const Failure& why, Env* env) {
  const Route& route = routes_.at(id);
  while (!route.waiting.empty()) {
    Fail(*route.waiting.begin(), why.error, why.detail, env);
  }
  Pump(id, env);
}

void ActorCalls::ShedWaiting(Route* route, Env* env) {
  const auto shedding = std::exchange(route->shedding, std::nullopt);
  if (!shedding.has_value()) return;
  for (auto next = route->waiting.begin(); next != route->waiting.end();) {
    const uint64_t number = *next++;
    const Call& call = calls_.at(number);
    // A call in doubt may still get its result from a receipt.
    if (!call.in_doubt &&
        shedding->Covers(call.started, call.deadline, env->now)) {
      Fail(number, Error::kUnavailable, std::string(kActorOverloaded), env);
    }
  }
}

void ActorCalls::FailAll(bool promised_too, Env* env) {
  std::set<RouteId> changed;
  for (auto next = calls_.begin(); next != calls_.end();) {
    auto& [number, call] = *next++;
    call.delays_exit = true;
    if (call.promised && !promised_too) continue;
    changed.insert(call.route);
    Fail(number, Error::kUnavailable, std::string(kProgramEnds), env);
  }
  for (const RouteId id : changed) Pump(id, env);
}

// Program replaces an empty cause with the state of its connection to the
// cluster.
void ActorCalls::Expire(uint64_t number, Env* env) {
  const Call& call = calls_.at(number);
  Route& route = routes_.at(call.route);
  std::string cause = route.trouble;
  if (!route.at.address.empty() && !links_.Responds(route.at.address)) {
    cause = std::string(kHostUnreachable) + route.at.address;
  } else if (call.attempt != 0) {
    cause = "the actor did not respond before the timeout";
  } else if (route.phase == Phase::kActivating) {
    cause = "the actor was not activated before the timeout";
  } else if ((route.phase == Phase::kLocated ||
              (route.phase == Phase::kDraining && cause.empty())) &&
             (polls() || env->HasLease(kCallerSession))) {
    cause = "the call waited behind earlier calls until the timeout";
  }
  // An operator may have removed the name of an actor whose handler hangs.
  if (call.attempt != 0) {
    route.phase = Phase::kDraining;
    route.trouble = cause;
  }
  // A denial that is only suspected must not end a subscription.
  const bool suspected = polls() && route.error == Error::kPermissionDenied;
  Fail(number, suspected ? Error::kUnavailable : route.error, std::move(cause),
       env);
}

void ActorCalls::OnTick(Env* env) {
  std::vector<RouteId> changed;
  const raft::Time before = std::exchange(last_tick_, env->now);
  std::pair<raft::Time, uint64_t> due;
  for (auto next = deadlines_.begin();
       next != deadlines_.end() && next->first <= env->now;
       next = deadlines_.upper_bound(due)) {
    due = *next;
    const auto [deadline, number] = due;
    // A program that was suspended first reads the responses in its sockets.
    const bool overslept =
        deadline > before && env->now - deadline >= kOverslept;
    if (overslept && calls_.at(number).attempt != 0) continue;
    // The response to a poll or its activation may wait behind other bytes.
    const Call& call = calls_.at(number);
    const auto advanced = links_.AdvancedAt(routes_.at(call.route).at.address);
    if (advanced.has_value() &&
        env->now < *advanced + env->options.poll_timeout) {
      SetDeadline(number, *advanced + env->options.poll_timeout);
      continue;
    }
    changed.push_back(call.route);
    Expire(number, env);
  }
  for (const RouteId id : changed) Pump(id, env);
  while (!pauses_.empty() && pauses_.begin()->first <= env->now) {
    to_look_up_.emplace_back(pauses_.begin()->second);
    pauses_.erase(pauses_.begin());
  }
  // The response to a ping may wait in a socket too.
  const raft::Time at = links_.NextDeadline();
  if (at > before && at <= env->now && env->now - at >= kOverslept) return;
  const HostLinks::Findings findings = links_.OnTick(env);
  for (const std::string& address : findings.to_check) CheckLink(address, env);
  for (const std::string& address : findings.lost) {
    OnLinkLost(address, /*in_doubt=*/true, env);
  }
}

// The receipts have ended with the session, so a retry could be applied twice.
void ActorCalls::OnSession(SessionId before, Env* env) {
  if (before == env->sessions.ids[kCallerSession]) return;
  std::vector<RouteId> changed;
  for (auto next = calls_.begin(); next != calls_.end();) {
    auto& [number, call] = *next++;
    if (call.relayed_for != SessionId()) continue;
    if (call.attempt != 0 || call.in_doubt) {
      changed.push_back(call.route);
      Fail(number, Error::kOutcomeUnknown, std::string(kCallerSessionEnded),
           env);
    } else if (std::exchange(call.sequence, Sequence()) != Sequence()) {
      types_.at(routes_.at(call.route).type).slots.Free(call.slot);
    }
  }
  for (const RouteId id : changed) Pump(id, env);
}

// A command without an effect opens the session, or shows why there is none.
void ActorCalls::CheckSession(Env* env) {
  if (std::exchange(checks_session_, true)) return;
  env->Write({Env::Purpose::kCheckSession}, kCallerSession,
             EndProcess{kFirstActorProcess});
}

void ActorCalls::OnSessionChecked(const CallResult& result, Env* env) {
  checks_session_ = false;
  Failure why = CauseOf(result);
  if (env->sessions.ids[kCallerSession] != SessionId() ||
      (why.error != Error::kNoSpace && why.error != Error::kPermissionDenied)) {
    return;
  }
  if (why.error == Error::kNoSpace) why.error = Error::kUnavailable;
  std::set<RouteId> changed;
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto& [number, call] = *next++;
    if (call.relayed_for != SessionId()) continue;
    changed.insert(call.route);
    Fail(number, why.error, why.detail, env);
  }
  for (const RouteId id : changed) Pump(id, env);
}

// A program that hosts actors reserves a quarter of the slots for nested calls.
// Otherwise its own calls could take all slots, and their handlers would
// deadlock. An eighth is reserved for keys without a call in flight, so that
// hung actors cannot take all slots.
bool ActorCalls::HasSlotFor(const Route& route, const Type& type,
                            const Env& env) {
  const bool reserves =
      env.last_process > kFirstActorProcess && route.nested == 0;
  const uint32_t slots = env.options.slots;
  return env.HasLease(kCallerSession) &&
         type.slots.used() <
             slots - (reserves ? slots / 4 : 0) -
                 (route.sent.empty() || route.nested > 0 ? 0 : slots / 8);
}

void ActorCalls::Block(RouteId id, Route* route, Type* type) {
  blocked_types_.insert(route->type);
  const bool queued = std::exchange(route->blocked, true);
  if (route->nested > 0) {
    if (queued) type->blocked.erase(std::ranges::find(type->blocked, id));
    type->blocked.push_front(id);
  } else if (!queued) {
    type->blocked.push_back(id);
  }
}

void ActorCalls::Unblock(Type* type, Env* env) {
  while (!type->blocked.empty()) {
    const RouteId id = type->blocked.front();
    Route* route = FindRoute(id);
    if (route != nullptr && (route->sent.empty() || route->nested > 0) &&
        !HasSlotFor(*route, *type, *env)) {
      return;
    }
    type->blocked.pop_front();
    if (route == nullptr) continue;
    route->blocked = false;
    if (route->phase == Phase::kLocated) {
      SendWaiting(id, route, /*has_turn=*/true, env);
    }
  }
}

void ActorCalls::Settle(Env* env) {
  for (auto next = blocked_types_.begin(); next != blocked_types_.end();) {
    const auto name = next++;
    const auto type = types_.find(*name);
    if (type != types_.end()) Unblock(&type->second, env);
    if (type == types_.end() || type->second.blocked.empty()) {
      blocked_types_.erase(name);
    }
  }
  while (!to_look_up_.empty() &&
         lookups_ < env->Batch(kLookupsMax) * env->sessions.pipeline) {
    const RouteId id = to_look_up_.front();
    to_look_up_.pop_front();
    if (const Route* route = FindRoute(id)) {
      ++lookups_;
      env->Read({Env::Purpose::kLocate, id.value()},
                Lookup{route->type, route->key});
    }
  }
}

raft::Time ActorCalls::NextDeadline() const {
  raft::Time next = links_.NextDeadline();
  if (!deadlines_.empty()) next = std::min(next, deadlines_.begin()->first);
  if (!pauses_.empty()) next = std::min(next, pauses_.begin()->first);
  return next;
}

}  // namespace raregistry::registry
